package journal

// What does not fit the gathering commit is durable no sooner for being appended now. But all that comes behind it is
// later, and to append it between two commits leaves the disk idle. So heavy producers have a share of each commit, and
// wait for the next outside (docs/decisions/0083-small-requests-go-ahead.md).

// lightPart of a commit is left to others.
const lightPart = 32

// TakeShare says whether so many bytes of a heavy producer may be appended before the next commit is sent, and counts
// them. Half a commit always may, however much others have appended.
func (j *Journal) TakeShare(bytes int64) bool {
	unsent, size := j.unsent(), int64(len(j.gather.mem))
	if min(j.shared, unsent) > size/2 && unsent+bytes > size-size/lightPart {
		return false
	}
	j.shared += bytes
	return true
}
