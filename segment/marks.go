package segment

// Where says what Locate found.
type Where uint8

const (
	InMemory Where = iota // extents were appended to dst
	Cold                  // on disk only: use Read
	Below                 // from < Start: OFFSET_OUT_OF_RANGE
	Above                 // from > End: OFFSET_OUT_OF_RANGE
	AtEnd                 // nothing whole below limit yet
)

// Marks are the positions of one log, all exclusive ends but Start. Storage moves Written,
// Durable and End; High is what Publish was last told, and LastStable follows it.
type Marks struct {
	Start      int64 // first offset that may be read
	LastStable int64 // below it each transaction has ended, with a marker below High
	High       int64 // high watermark: readable by consumers
	Durable    int64 // what the acknowledgement level asks for is done
	Written    int64 // the journal write has completed
	End        int64 // next offset to be given
}
