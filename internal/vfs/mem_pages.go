package vfs

import (
	"bytes"
	"slices"
	"time"
	"unsafe"

	"millrace/internal/bulk"
)

// memPages is the page cache of Mem. As a kernel that is short of memory does, it takes windows back
// by chance; who goes on using them sees what the disk has by then.
type memPages struct {
	m       *Mem
	name    string
	still   bool
	n       *node
	changes int // of the file, when it was opened
	windows []*memWindow
}

type memWindow struct {
	off  int64
	mem  []byte
	here bool
}

// PageCache is what kind of page cache a Mem has.
type PageCache uint8

// Kinds of page caches.
const (
	UsualPages PageCache = iota
	DearPages            // a fill is much work, as where a hypervisor gives memory lazily
	NoPages              // it cannot be used in place
)

// SetPages changes the kind of the page cache.
func (m *Mem) SetPages(kind PageCache) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pages = kind
}

// reclaimed: of so many looks at a window one finds that it is gone.
const reclaimed = 40

// Pages are a file's bytes as a page cache has them.
func (m *Mem) Pages(name string, _ int64, still bool) Pages {
	return &memPages{m: m, name: name, still: still}
}

// Uncache has nothing to free: plain reads are not cached here, and a kernel keeps the pages that are mapped.
func (m *Mem) Uncache(string) {}

// HasPages is part of FS.
func (m *Mem) HasPages(name string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	return slices.ContainsFunc(m.mapped, func(p *memPages) bool { return p.n == n })
}

// Fill reads.
func (p *memPages) Fill(off, n int64, _ bool) (Window, error) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if err := p.m.call("read", p.name); err != nil {
		return Window{}, err
	}
	if p.n == nil {
		if p.n = p.m.find(p.name); p.n == nil || p.n.dir {
			p.n = nil
			return Window{}, p.m.absent(p.name)
		}
		p.changes = p.n.changes
		p.m.mapped = append(p.m.mapped, p)
	}
	if p.m.pages == NoPages || p.touched() || off+n > p.n.size {
		return Window{}, ErrNoPages
	}
	w := p.window(off, n)
	p.n.read(w.mem, off)
	w.here = true
	cost := time.Duration(p.m.rng.Int64N(n/2 + 1)) // on either side of what O_DIRECT takes
	if p.m.pages == DearPages {
		cost += 20 * time.Millisecond
	}
	return Window{w.mem, bulk.SumsOf(w.mem), cost}, nil
}

func (p *memPages) touched() bool { return p.still && p.n.changes != p.changes }

// window is where the bytes lie: at the same place each time, as in a mapping.
func (p *memPages) window(off, n int64) *memWindow {
	for _, w := range p.windows {
		if w.off == off && int64(len(w.mem)) == n {
			return w
		}
	}
	w := &memWindow{off: off, mem: make([]byte, n)}
	p.windows = append(p.windows, w)
	return w
}

// Here says whether a window is as Fill left it.
func (p *memPages) Here(mem []byte) bool {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	for _, w := range p.windows {
		if &w.mem[0] != &mem[0] {
			continue
		}
		if p.touched() || p.m.rng.IntN(reclaimed) == 0 {
			w.here = false
			p.n.read(w.mem, w.off)
		}
		return w.here
	}
	return false
}

// Cold is part of Pages: chance takes what it likes.
func (p *memPages) Cold([]byte) {}

// Drop leaves rubbish to who goes on using the memory.
func (p *memPages) Drop(mem []byte) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	spoil(mem)
}

func spoil(mem []byte) { copy(mem, bytes.Repeat([]byte{0xDB}, len(mem))) }

// Close leaves rubbish to who kept a pointer too long.
func (p *memPages) Close() error {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.m.mapped = slices.DeleteFunc(p.m.mapped, func(q *memPages) bool { return q == p })
	for _, w := range p.windows {
		spoil(w.mem)
	}
	p.windows = nil
	return nil
}

// PageOf says whether memory is a file's, in windows of Pages. now tells what the page cache has there at a later
// moment, whatever became of the windows: a socket to which sendfile gave the pages sends that.
func (m *Mem) PageOf(mem []byte) (now func() []byte, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := uintptr(unsafe.Pointer(unsafe.SliceData(mem)))
	for _, p := range m.mapped {
		for _, w := range p.windows {
			from := at - uintptr(unsafe.Pointer(unsafe.SliceData(w.mem)))
			if from >= uintptr(len(w.mem)) {
				continue
			}
			n, off, size := p.n, w.off+int64(from), len(mem)
			return func() []byte {
				m.mu.Lock()
				defer m.mu.Unlock()
				b := make([]byte, size)
				return b[:n.read(b, off)]
			}, true
		}
	}
	return nil, false
}
