package arena

// Guarded runs what reads borrowed memory: the kernel may have taken a page back, and the disk may fail to give it
// again. False: read has ended at such a page. Other panics go on. The goroutine must have called
// debug.SetPanicOnFault, as a core's has.
func Guarded(read func()) (ok bool) {
	defer func() {
		v := recover()
		if _, fault := v.(interface{ Addr() uintptr }); v != nil && !fault {
			panic(v)
		}
	}()
	read()
	return true
}
