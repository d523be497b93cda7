package main

import (
	"os"
	"runtime"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// ownMemory says what this process may use: the machine's, or less by a cgroup or ulimit.
func ownMemory() memory {
	m, ok := host{os.DirFS("/")}.memory()
	if !ok {
		m.usable = 1 << 30
	}
	var l unix.Rlimit // ulimit -v: what is mapped counts, used or not
	if unix.Getrlimit(unix.RLIMIT_AS, &l) == nil && l.Cur < 1<<62 {
		m.usable = min(m.usable, max(int64(l.Cur)-m.mapped, 0))
	}
	return m
}

// Shares of the usable memory, and how much of it a core should have to take a few of the
// largest requests.
const (
	memoryShare   = 2         // 1/2 off-heap at most, while nobody else wants it
	floorShare    = 8         // 1/8 of it is not given up
	cacheShare    = 3         // 2/3 keeps written data for readers
	fullCore      = 256 << 20 // two requests of socket.request.max.bytes and room to work
	heapShare     = 4         // soft limit of the Go heap
	producerShare = 10        // with its checkpoints and garbage, the state of producers stays within that
	leastHeap     = 24 << 20
	ballastShare  = 128
	mostBallast   = 64 << 20
	// gcPercent of the ballast and of what lives may be garbage: thousands of partitions have a heap that counts.
	gcPercent = 50
)

// defaultMemory is how much off-heap memory the broker takes when nobody else wants it.
func defaultMemory(usable int64, cores int) int64 {
	return max(usable/memoryShare, memoryFloor(usable, cores))
}

// memoryFloor is what it keeps also when memory is short. On a host with many cores and
// little memory that is up to half of it, so that each core can take the largest request.
func memoryFloor(usable int64, cores int) int64 {
	return max(usable/floorShare, min(int64(cores)*fullCore, usable/memoryShare))
}

// defaultCores leaves one processor to the kernel's network work, raft and the collector, and
// takes no more than there is memory for. GOMAXPROCS knows a container's share of processors.
func defaultCores() int {
	return int(max(1, min(int64(runtime.GOMAXPROCS(0)-1), ownMemory().usable/(4*memoryShare*leastCore))))
}

// ballast is never touched, and lets so much more garbage gather between two collections: with a heap of a few
// megabytes, requests of groups would bring one about many times a second.
var ballast []byte

// tune prepares the Go runtime. Threads of cores keep a P each, and two more are needed:
// one for the collector, one for raft. The heap is small, for records live outside it;
// the limit is only there for storms of cold requests.
func tune(cores int) {
	if n := cores + 2; runtime.GOMAXPROCS(0) < n {
		runtime.GOMAXPROCS(n)
	}
	usable := ownMemory().usable
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(max(usable/heapShare, leastHeap))
	}
	if os.Getenv("GOGC") == "" {
		ballast = make([]byte, min(usable/ballastShare, mostBallast))
		debug.SetGCPercent(gcPercent)
	}
	raiseFiles()
	calmMonitor()
	emptyDumps()
}

// emptyDumps keeps the process's memory, with its keys and passwords, out of core dumps, unless one is asked for.
// RLIMIT_CORE does not bind dumps that are piped to a program; PR_SET_DUMPABLE would take /proc/self/pagemap from a
// broker that is not root.
func emptyDumps() {
	if os.Getenv("GOTRACEBACK") != "crash" {
		_ = os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0) // absent where the kernel writes no dumps
	}
}

// calmMonitor lets the sleeps of the Go runtime's monitor (sysmon) end up to 5 ms late. After each pause of a
// core it would wake sixty times before it is back at its usual 10 ms: half of what a broker with little to do
// costs (docs/decisions/0030-small-requests.md). It takes CAP_SYS_NICE; without that all stays as it is.
func calmMonitor() {
	dir, err := os.Open("/proc/self/task")
	if err != nil {
		return
	}
	defer dir.Close()
	// Threads are listed as they were made, and the monitor is the first that the runtime makes.
	if threads, _ := dir.Readdirnames(2); len(threads) == 2 {
		_ = os.WriteFile("/proc/"+threads[1]+"/timerslack_ns", []byte("5000000"), 0)
	}
}

// raiseFiles takes as many descriptors as the hard limit gives: a broker needs one for
// every connection and segment, and nobody wants fewer.
func raiseFiles() {
	var l unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &l) == nil && l.Cur < l.Max {
		l.Cur = l.Max
		_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &l)
	}
	go growFiles(int(min(l.Cur, filesAhead)))
}

// filesAhead descriptors take a megabyte of the kernel's memory.
const filesAhead = 1 << 17

// growFiles has the kernel make its table of descriptors large at once. Else it doubles it whenever it is full, and the
// core that accepts a connection then stands still for 10 to 60 ms (an RCU grace period).
func growFiles(n int) {
	if fd, err := unix.FcntlInt(uintptr(unix.Stderr), unix.F_DUPFD_CLOEXEC, n-1); err == nil {
		_ = unix.Close(fd)
	}
}
