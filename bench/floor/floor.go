package floor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/arena"
	"millrace/internal/clock"
	"millrace/internal/sched"
	"millrace/internal/vfs"
	"millrace/loadgen/stub"
	"millrace/netio"
	"millrace/protocol/hot"
)

const (
	fileBytes   = 256 << 20
	commitBytes = 16 << 20
)

// Kinds of tags.
const (
	accepted uint8 = iota + 1
	received
	sent
	written
)

// Server is one thread with its ring.
type Server struct {
	Addr string // that it listens on

	listener int32
	cpu      int
	cold     *stub.Responder
	conns    map[uint32]*conn // by descriptor
	ops      []netio.Op
	changed  []*conn // in this turn

	file           vfs.File // nil: nothing is stored
	off            int64
	gather, flying commit
	writes         uint64 // that were begun
	apart          time.Duration
	next           clock.Instant // none begins before

	header  hot.Header
	request hot.ProduceRequest
	answer  hot.ProduceWriter
}

// commit is what one write carries, and whose that is.
type commit struct {
	mem   []byte
	conns []*conn
}

// Listen opens the address, and makes the file unless its name is empty. Writes begin at least so far apart.
func Listen(addr, file string, apart time.Duration) (s *Server, err error) {
	s = &Server{conns: map[uint32]*conn{}, apart: apart}
	if file != "" {
		if s.file, err = prewritten(file); err != nil {
			return nil, fmt.Errorf("floor: %w", err)
		}
		s.gather.mem, s.flying.mem = hugeMemory(), hugeMemory()
	}
	if s.listener, s.Addr, err = netio.Listen(addr, 1024); err != nil {
		return nil, err
	}
	at := netip.MustParseAddrPort(s.Addr)
	s.cold, s.cpu = stub.NewResponder(at), sched.Server{Cores: 1, Port: int(at.Port()), Dir: file}.Processors()[0]
	return s, nil
}

func prewritten(name string) (vfs.File, error) {
	f, err := vfs.OS().Open(name, vfs.Create, true)
	for at := int64(0); at < fileBytes && err == nil; at += int64(len(arena.Zeros())) {
		_, err = f.WriteAt(arena.Zeros(), at)
	}
	if err != nil {
		return nil, err
	}
	return f, f.Sync()
}

// hugeMemory is empty, and has room for a commit. A virtual disk copies each piece of physical memory by itself.
func hugeMemory() []byte {
	mem, _ := arena.Alone(commitBytes)
	clear(mem)
	arena.Collapse([][]byte{mem})
	return mem[:0]
}

// Run serves until ctx ends or a write fails. It keeps its thread; what it has taken goes with the process.
func (s *Server) Run(ctx context.Context) error {
	runtime.LockOSThread()
	sched.Pin(s.cpu)
	sched.Urgent()
	open := netio.NewEpoll
	if uring, _ := netio.Probe(); uring {
		open = netio.NewUring
	}
	ring, err := open(netio.Options{})
	if err != nil {
		return err
	}
	defer ring.Close()
	defer context.AfterFunc(ctx, ring.Wake)()
	s.ops = append(s.ops, netio.Op{Kind: netio.OpAccept, Fd: s.listener, Tag: netio.MakeTag(accepted, 0, 0)})
	done := make([]netio.Completion, 512)
	for yielded := clock.Mono(); ctx.Err() == nil; {
		until, rests := s.due(), len(s.flying.conns) == 0 && s.next > clock.Mono()
		if rests && len(s.ops) == 0 { // not in the ring, where each request would wake it
			left := unix.NsecToTimespec(int64(max(s.next.Sub(clock.Mono()), 0)))
			_ = unix.Nanosleep(&left, nil)
		}
		if s.ops = slices.Delete(s.ops, 0, ring.Submit(s.ops)); len(s.ops) > 0 || rests {
			until = 0
		}
		for _, c := range done[:ring.Reap(done, until)] {
			if err := s.completed(c); err != nil {
				return err
			}
		}
		now := clock.Mono()
		s.write(now)
		s.send()
		if now.Sub(yielded) > 9*time.Millisecond { // else Go's runtime would interrupt it
			yielded = now
			runtime.Gosched()
		}
	}
	return nil
}

func (s *Server) completed(c netio.Completion) error {
	switch c.Tag.Kind() {
	case accepted:
		if c.Res < 0 {
			return fmt.Errorf("floor: accept: %w", unix.Errno(-c.Res))
		}
		s.accept(c.Res)
	case received:
		s.received(s.conns[c.Tag.Slot()], int(c.Res))
	case sent:
		s.sent(s.conns[c.Tag.Slot()])
	case written:
		if int(c.Res) != len(s.flying.mem) {
			return errors.Join(errors.New("floor: a write failed"), unix.Errno(max(-c.Res, 0)))
		}
		for _, x := range s.flying.conns {
			x.ready = x.written
			s.change(x)
		}
		s.flying = commit{s.flying.mem[:0], s.flying.conns[:0]}
	}
	return nil
}

// store puts records into the next write. False: there is no room.
func (s *Server) store(x *conn, records []byte) bool {
	g := &s.gather
	if len(records) > cap(g.mem)-len(g.mem) {
		return false
	}
	if g.mem = append(g.mem, records...); x.write != s.writes+1 {
		x.write, g.conns = s.writes+1, append(g.conns, x)
	}
	return true
}

// due is when the next write begins, if nothing else happens (F3).
func (s *Server) due() clock.Instant {
	if len(s.gather.conns) == 0 || len(s.flying.conns) > 0 {
		return clock.Never
	}
	return s.next
}

// write sends off what has gathered, if it is due.
func (s *Server) write(now clock.Instant) {
	if now < s.due() {
		return
	}
	s.flying, s.gather, s.next = s.gather, s.flying, now.Add(s.apart)
	s.writes++
	f := &s.flying
	for _, x := range f.conns {
		x.written = len(x.out)
	}
	f.mem = f.mem[:(len(f.mem)+vfs.BlockSize-1)&^(vfs.BlockSize-1)]
	if s.off+int64(len(f.mem)) > fileBytes {
		s.off = 0
	}
	s.ops = append(s.ops, netio.Op{Kind: netio.OpWrite, Flags: netio.Dsync, Fd: s.file.Fd(), Off: s.off, Mem: f.mem,
		Tag: netio.MakeTag(written, 0, 0)})
	s.off += int64(len(f.mem))
}
