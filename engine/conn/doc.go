// Package conn is a core's connections: sockets ⇄ requests and responses in order.
//
// Not its job: what a request means (engine), moving bytes (netio: it wants operations done and
// is told of their end), threads, clocks.
//
// Data in: completions of accepts, receives and sends. Data out: operations, and requests, which
// the core takes: Received and Next name a connection, TakeFrame gives its requests one by one,
// Read has it read on when there is none. Responses are due in the order of requests; a handler
// fills in its own with Respond, now or later.
//
// Invariants:
//
//	I1  Requests of a connection are served in order and their responses sent in order. Only
//	    Produce and Fetch overlap, and OffsetCommits with each other; any other request waits until
//	    the earlier ones are answered, and holds up the later ones.
//	I2  A connection is read only while it has no reason to pause (pause.go).
//	I3  A request is answered exactly once, or its connection is closed.
//	I4  Memory that an operation names is held until that has ended.
//	I5  Receive buffers and responses have parts of the core's memory that they cannot exceed, and
//	    none can keep the others from finishing (memory.go, large.go, crowd.go).
//	I6  Until it has a principal, a connection takes a bounded time, and nothing of the others' receive
//	    buffers (guest.go); only the requests of a login are decoded (login.go).
//	I7  Wide requests of the cold APIs cannot take most of a core, however many they are: not to be received, nor to
//	    be served (wide.go).
//	I8  Long responses over TLS share a turn's encryption in the order of their coming; short ones do not wait
//	    (stage.go).
//	I9  Beside writers long responses take the core for one slice a turn, together (slices.go).
//	I10 What lies in the page cache is encrypted only right after netio.OpPopulate, however long it has waited.
//	I11 Clients that stop reading keep only a bounded part of the page cache from the kernel (pinned.go).
//	I12 Where sockets count against a limit of the process's memory, they hold a part of that, and beyond it about
//	    100 KiB each way (pinned.go, intake.go).
//	I13 Producers that send more than storage takes are read in turns, and what waits stays in their sockets
//	    (backlog.go).
//	I14 A request that only reads waits for room for its answer; an answer of a page never waits (deferred.go).
//	I15 Requests with many batches share a part of each turn, in the order of their coming (batches.go).
package conn
