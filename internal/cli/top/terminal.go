package top

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// The alternate screen, without a cursor and without wrapping, which wide characters would cause.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	leaveScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

type terminal struct {
	*os.File
	found *unix.Termios
}

// terminalOf is nil unless out is a terminal that can move its cursor.
func terminalOf(out io.Writer) *terminal {
	if f, is := out.(*os.File); is && os.Getenv("TERM") != "dumb" {
		if modes, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS); err == nil {
			return &terminal{f, modes}
		}
	}
	return nil
}

// enter takes the screen, and keys as they are pressed.
func (t *terminal) enter() {
	modes := *t.found
	modes.Lflag &^= unix.ICANON | unix.ECHO
	modes.Cc[unix.VMIN], modes.Cc[unix.VTIME] = 1, 0
	modes.Cc[unix.VSUSP], modes.Cc[unix.VQUIT] = 0, 0 // T3: these keys would bypass leave
	_ = unix.IoctlSetTermios(int(t.Fd()), unix.TCSETS, &modes)
	fmt.Fprint(t, enterScreen)
}

func (t *terminal) leave() {
	_ = unix.IoctlSetTermios(int(t.Fd()), unix.TCSETS, t.found)
	fmt.Fprint(t, leaveScreen)
}

// draw replaces the screen in one write, so that it does not flicker.
func (t *terminal) draw(m *model) error {
	size, err := unix.IoctlGetWinsize(int(t.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return err
	}
	lines := make([]line, cmp.Or(size.Row, 24))
	copy(lines, m.render(int(cmp.Or(size.Col, 80)), len(lines)))
	var b strings.Builder
	for i, l := range lines {
		if os.Getenv("NO_COLOR") != "" {
			l.style = ""
		}
		fmt.Fprintf(&b, "\x1b[%dH\x1b[K\x1b[%sm%s\x1b[m", i+1, l.style, l.text)
	}
	_, err = t.WriteString(b.String())
	return err
}
