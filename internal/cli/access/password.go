package access

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/signal"

	"millrace/internal/cli"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// readPassword takes a line of standard input; a terminal is asked twice, and shows nothing (A1).
func readPassword(cmd *cobra.Command) (string, error) {
	lines := bufio.NewScanner(cmd.InOrStdin())
	file, isFile := cmd.InOrStdin().(*os.File)
	if !isFile {
		return passwordLine(lines)
	}
	fd := int(file.Fd())
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return passwordLine(lines)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, unix.SIGTERM) // the echo must come back
	defer stop()
	silent := *before
	silent.Lflag = silent.Lflag&^unix.ECHO | unix.ECHONL
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &silent); err != nil {
		return "", err
	}
	defer func() { _ = unix.IoctlSetTermios(fd, unix.TCSETS, before) }()
	var password string
	typed := make(chan struct{})
	go func() {
		password, err = askTwice(lines, cmd.ErrOrStderr())
		close(typed)
	}()
	select {
	case <-typed:
		return password, err
	case <-ctx.Done():
		return "", cli.Failed("interrupted")
	}
}

func askTwice(lines *bufio.Scanner, prompt io.Writer) (string, error) {
	fmt.Fprint(prompt, "New password: ")
	password, err := passwordLine(lines)
	if err != nil {
		return "", err
	}
	fmt.Fprint(prompt, "Again: ")
	if again, _ := passwordLine(lines); again != password {
		return "", cli.Failed("the passwords differ")
	}
	return password, nil
}

func passwordLine(lines *bufio.Scanner) (string, error) {
	if !lines.Scan() || lines.Text() == "" {
		return "", cmp.Or(lines.Err(), cli.Usage("the new password is empty: it is read from standard input"))
	}
	return lines.Text(), nil
}
