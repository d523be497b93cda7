package cli

import (
	"strings"
	"testing"

	figures "millrace/internal/admin/status"
)

func TestExplained(t *testing.T) {
	behind := []figures.GroupOffset{{Topic: "t", Partition: 1, Lag: 7, LagTime: 90}, {Topic: "t", Partition: 0}}
	for _, c := range []struct {
		of   figures.GroupState
		want string
	}{
		{figures.GroupState{Type: "classic", State: "Empty", Since: 200_000, Offsets: behind},
			`g is a classic group with 0 members, in state Empty for 2 days.
It lags by 7 records, the largest part in t/1 (7, the oldest written 2m ago).
Nobody is in the group, so nobody reads.
Nothing was ever committed.`},
		{figures.GroupState{Type: "classic", State: "PreparingRebalance", Since: 12, Ends: 48, Members: 2, Offsets: behind,
			Late:   []figures.GroupMember{{ID: "m1", Client: "c", Host: "/1.2.3.4", Owes: "join", Silent: 11, Left: -1}},
			Commit: &figures.GroupCommit{Topic: "t", Partition: 1, Offset: 3, Ago: 13}},
			`g is a classic group with 2 members, in state PreparingRebalance for 12 s.
It waits for 1 member:
  m1 (client c at 1.2.3.4) has not joined again since the rebalance began; last heard of 11 s ago
In 48 s the group goes on without them.
It lags by 7 records, the largest part in t/1 (7, the oldest written 2m ago).
While it rebalances, some partitions are not read.
The last commit was 13 s ago: offset 3 of t/1.`},
		{figures.GroupState{Type: "consumer", State: "Stable", Members: 1, Offsets: behind[:1], Pending: 1,
			Commit: &figures.GroupCommit{Topic: "t", Partition: 1, Offset: 3, Ago: 600}},
			`g is a consumer group with 1 member, in state Stable.
It lags by 7 records, the largest part in t/1 (7, the oldest written 2m ago).
Its members are alive, but have committed nothing for 10m: what they do with a record hangs.
The last commit was 10m ago: offset 3 of t/1.
Transactions without an end have offsets of 1 partition: consumers wait for them. See 'millrace txn'.`},
	} {
		if got := strings.Join(Explained("g", &c.of), "\n"); got != c.want {
			t.Errorf("%s\nnot\n%s", got, c.want)
		}
	}
}
