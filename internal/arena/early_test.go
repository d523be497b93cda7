package arena

import "testing"

func TestEarlyMemoryIsToldOnceAndKeepsItsBytes(t *testing.T) {
	p := New(4 * aheadFrom)
	defer p.Abandon()
	first := p.Get(MaxSize)
	first.Mem[7] = 42
	if p.Early() != nil {
		t.Fatal("a small pool wants huge pages")
	}
	for p.Mapped() < 2*aheadFrom {
		p.Get(MaxSize)
	}
	early := p.Early()
	if len(early) != aheadFrom/slabSize || p.Early() != nil {
		t.Fatalf("%d slabs, or told twice", len(early))
	}
	if Collapse(early); first.Mem[7] != 42 {
		t.Fatal("a byte has changed")
	}
}
