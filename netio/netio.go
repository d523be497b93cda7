package netio

import "millrace/internal/clock"

// Tag comes back with the completion: kind:8 | generation:24 | slot:32. Never a
// pointer: the collector cannot see it. Kind 255 is reserved for netio itself.
// An op that holds no memory (OpWake, OpClose, OpCancel, OpShutdown) may have tag
// 0: then nobody hears of its end.
type Tag uint64

// MakeTag packs a tag.
func MakeTag(kind uint8, generation uint32, slot uint32) Tag {
	return Tag(kind)<<56 | Tag(generation&0xffffff)<<32 | Tag(slot)
}

// Kind, Generation (24 bits) and Slot unpack a tag.
func (t Tag) Kind() uint8        { return uint8(t >> 56) }
func (t Tag) Generation() uint32 { return uint32(t>>32) & 0xffffff }
func (t Tag) Slot() uint32       { return uint32(t) }

// Kind of an operation.
type Kind uint8

// The operations. Res is the completion's result: ≥ 0, or -errno.
const (
	OpNop Kind = iota

	// OpAccept: Fd listens; multishot. Res = the new socket, non-blocking, cloexec,
	// with TCP_NODELAY. An error (EMFILE) ends it; it is armed again by a new op.
	OpAccept
	// OpRecv receives into Mem. Res = bytes, 0 at end of stream. WaitAll: complete
	// only when Mem is full, or the stream ends or breaks (then Res is what came).
	// Drained says that there is likely nothing yet, so that it need not be tried at once.
	// Small says that this receive and the next ones will likely get SmallMost bytes at most. The ring may
	// then read a little ahead, and a later receive may end with those bytes alone, also with WaitAll.
	OpRecv
	// OpPoll waits until Fd is readable or closed; holds no memory. Res = poll mask.
	OpPoll
	// OpSend gathers Vec (or Mem when Vec is empty), without SIGPIPE. Res = bytes,
	// may be short; WaitAll as in OpRecv. With ZeroCopy the kernel may keep the memory
	// longer: then the result has More, and a completion with Freed follows.
	// With pieces that are Mapped, Res may be 0: the socket may have room now. And it is -ENODATA when the
	// first piece is not resident: OpPopulate mends that.
	OpSend
	// OpPopulate has those pieces of Vec made resident that are Mapped. Res = 0, or -EIO: the file does not give
	// what they had. It cannot be cancelled.
	OpPopulate
	// OpQueued asks how much a socket keeps that its peer has yet to acknowledge. Res = bytes, with the kernel's
	// overhead; 0 also after a reset.
	OpQueued
	// OpLimitUnsent has a socket take no more while Off bytes in it are yet to be sent (TCP_NOTSENT_LOWAT, tcp(7)); 0:
	// as many as the system allows. What is on its way does not count, so a long path stays full.
	OpLimitUnsent
	// OpLimitReceived gives a socket room for about Off received bytes (SO_RCVBUF, socket(7)); 0: it may grow again,
	// which fails before Linux 5.14 (SO_BUF_LOCK).
	OpLimitReceived

	// OpRead reads a file at Off into Mem. Res = bytes, may be short.
	OpRead
	// OpWrite writes Mem (or Vec) to a file at Off. Dsync: RWF_DSYNC. Res = bytes, may
	// be short.
	OpWrite
	// OpSync is fdatasync of Fd.
	OpSync

	// OpClose closes a socket or file; what is in flight on it ends with -ECANCELED
	// or its own result. The last close of a large deleted file takes long: that is
	// for a helper, not for a ring. Idle says that nothing is in flight: to look for it,
	// io_uring passes all ops that wait, so that N connections would end in N² steps.
	OpClose
	// OpShutdown shuts both directions of a socket down; ends its pending ops. Abort: the
	// peer gets a reset, and the kernel gives back what it has not acknowledged.
	OpShutdown
	// OpCancel cancels the op on Fd whose tag is Target; that op completes with -ECANCELED or
	// its own result. Res = 0, -ENOENT or -EALREADY. A send with ZeroCopy is not found: a
	// shutdown ends it.
	OpCancel
	// OpWake wakes ring Peer, which then returns from Reap, possibly without
	// completions.
	OpWake
)

// Flags of an op.
type Flags uint16

const (
	WaitAll    Flags = 1 << iota // see OpRecv, OpSend
	Dsync                        // see OpWrite
	ZeroCopy                     // a wish, for OpSend to TCP: the bytes may go out uncopied where that pays
	Abort                        // see OpShutdown
	Drained                      // see OpRecv
	Continued                    // for OpSend: another one follows at once, so a last packet that is not full may wait
	Small                        // see OpRecv
	Idle                         // see OpClose
	CopyMapped                   // for OpSend: the socket gets copies of what is Mapped, not the pages
)

// SmallMost is up to how many bytes a receive counts as Small.
const SmallMost = 1 << 10

// Vec is one piece of a gathered send or write: address (I2) and length,
// laid out as struct iovec.
type Vec struct {
	Base *byte
	Len  uint64
}

// Op is one wish to the kernel.
type Op struct {
	Kind   Kind
	Flags  Flags
	Fd     int32
	Peer   int32 // OpWake: index of the ring to wake
	Tag    Tag
	Target Tag // OpCancel
	Off    int64
	Mem    []byte
	Vec    []Vec // at most MaxVec pieces
}

// MaxVec is the most pieces of one gathered op (IOV_MAX is 1024).
const MaxVec = 1024

// MaxLen is the most bytes of one piece of memory: longer pieces are cut, which
// shows as a short result.
const MaxLen = 1 << 30

// Completion is the kernel's answer to one op.
type Completion struct {
	Tag    Tag
	Res    int32
	More   bool // OpAccept stays armed; OpSend: the kernel keeps the memory until Freed
	Freed  bool // an OpSend's memory is free; its result has come before
	Copied bool // ZeroCopy brought this OpSend nothing. With -EAGAIN the kernel refused it
}

// Ring is the border with the kernel of one core.
type Ring interface {
	// Submit takes all ops, or as many as there is room for and returns how many;
	// the rest is for after the next Reap, which must not wait meanwhile (until 0).
	// It never blocks. Ops of one call start in order, but may complete in any.
	Submit(ops []Op) int
	// Reap fills dst with completions and returns how many. With none at hand it
	// parks until one arrives, Wake is called or until passes (until in the past
	// polls).
	Reap(dst []Completion, until clock.Instant) int
	// Wake makes the present or the next Reap return. Any thread may call it.
	Wake()
	// Calls is how many system calls the ring has cost so far: its own, those of threads that did
	// blocking work for it, and those that woke it.
	Calls() uint64
	// Uncopied is how many bytes were sent without a copy.
	Uncopied() uint64
	// Close cancels what is in flight, waits for it and releases everything (I3).
	// After it, Wake and Close may still be called, without effect.
	Close() error
}

// Mapped is memory that lies in the page cache, which the kernel may take back. What it says of the first byte of a
// piece holds for all.
type Mapped interface {
	// File says which open file has the bytes at an address, and where in it.
	File(at uintptr) (fd int32, off int64, ok bool)
	// Resident says that to read them neither waits for the disk nor gives others than before. It does not wait.
	Resident(at uintptr) bool
	// Populate makes that true. It may wait, and is not called on the ring's thread.
	Populate(at uintptr) error
}

// Options of a ring.
type Options struct {
	Entries int // submission slots, a power of two; 0 = 1024
	// Peers resolves OpWake: the rings of all cores, by index. Filled before the
	// first OpWake; may be shorter than the index for a single core.
	Peers func(i int32) Ring
	// Mapped knows the memory that is files'. A send of it must be of pieces (Vec) and not WaitAll. Nil: there is none.
	Mapped Mapped
	// FileWorkers bounds the epoll engine's threads for reads of files, and those for writes; 0 = 4 each.
	FileWorkers int
}
