package vfs

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"millrace/internal/clock"
)

// region is where a file is mapped.
type region struct {
	at, size uintptr
	pages    *osPages
}

// regionList is read by every core and written by helpers: it is replaced as a whole.
type regionList struct {
	mu  sync.Mutex
	all atomic.Pointer[[]region] // by address
}

var regions regionList

func (l *regionList) change(f func(all []region) []region) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []region
	if old := l.all.Load(); old != nil {
		all = slices.Clone(*old)
	}
	all = f(all)
	l.all.Store(&all)
}

func (l *regionList) add(r region) {
	l.change(func(all []region) []region { return slices.Insert(all, search(all, r.at), r) })
}

func (l *regionList) remove(at uintptr) {
	l.change(func(all []region) []region {
		i := search(all, at+1) - 1
		return slices.Delete(all, i, i+1)
	})
}

// search is the index of the first region that begins at or behind an address.
func search(all []region, at uintptr) int {
	return sort.Search(len(all), func(i int) bool { return all[i].at >= at })
}

// find is the Pages that an address lies in, and where in their file; nil if there are none.
func (l *regionList) find(at uintptr) (p *osPages, off int64) {
	all := l.all.Load()
	if all == nil {
		return nil, 0
	}
	i := search(*all, at+1) - 1
	if i < 0 || at-(*all)[i].at >= (*all)[i].size {
		return nil, 0
	}
	return (*all)[i].pages, int64(at - (*all)[i].at)
}

// Mapped is all Pages of the real file system, by address, for who sends what Fill gave: that may be long after, and on
// another thread. The Pages must stay open meanwhile.
type Mapped struct{}

// File says which open file has the byte at an address, and where: sendfile takes it from there without a copy.
func (Mapped) File(at uintptr) (fd int32, off int64, ok bool) {
	p, off := regions.find(at)
	if p == nil {
		return 0, 0, false
	}
	return int32(p.fd), off, true
}

// Resident says whether the window at an address can be read without the disk, and has what Fill gave. Other memory is.
// It does not wait.
func (Mapped) Resident(at uintptr) bool {
	p, off := regions.find(at)
	if p == nil {
		return true
	}
	w := p.windowAt(off)
	return w.version.Load() != 0 && clock.Mono().Sub(clock.Instant(w.looked.Load())) <= LookLasts || p.here(off)
}

// Populate makes it so, and waits for the disk. ErrNoPages: the file has other bytes there now, or none.
func (Mapped) Populate(at uintptr) error {
	p, off := regions.find(at)
	if p == nil {
		return nil
	}
	w := p.windowAt(off)
	w.mu.Lock()
	defer w.mu.Unlock()
	if p.here(off) { // for somebody else
		return nil
	}
	_, err := p.load(off-off%PageWindow, w.size.Load(), false)
	return err
}
