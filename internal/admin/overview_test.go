package admin

import (
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"millrace/internal/admin/status"
)

func TestOverviewHasRatesAndAForecast(t *testing.T) {
	f := sample()
	f.snap.Broker.DiskFree, f.snap.Broker.DiskTotal = 3600_000, 4000_000
	o := newObserver(Options{Source: f})
	for range historyPoints + 5 {
		_, _ = o.mark()
	}
	now := time.Now()
	o.recent = []*totals{totalsOf(now.Add(-1000*time.Second), f.snap.Cores)}
	o.disk = []diskMark{{now.Add(-10 * time.Second), 1 << 30, 0}, {now, 3600_000, 10_000}} // most was taken ahead
	f.snap.Cores[0].MessagesIn += 7000
	v, err := o.Overview()
	if err != nil || math.Round(v.Now.MessagesIn) != 7 || v.Now.Produce.P99 != 0 || len(v.History) != historyPoints || v.DiskGrowth != 1000 {
		t.Fatalf("%+v %v", v.Now, err)
	}
	if _, body := get(t, http.HandlerFunc(o.serve), "/"); !strings.Contains(body, "full in 1.0 hours") {
		t.Error(body)
	}
}

func TestAbandonedGroupsHideNoAlarm(t *testing.T) {
	f := sample()
	f.snap.Groups = nil
	for i, name := range []string{"live", "a", "b", "c"} {
		f.snap.Groups = append(f.snap.Groups, status.Group{Name: name, Members: max(1-i, 0),
			Offsets: []status.GroupOffset{{Topic: "t", Lag: 1, Age: float64(600 * (i + 1))}}})
	}
	f.snap.Groups = append(f.snap.Groups, status.Group{Name: "far", Offsets: []status.GroupOffset{{Topic: "t", Lag: -1}}})
	if _, body := get(t, http.HandlerFunc(newObserver(Options{Source: f}).serve), "/"); !strings.Contains(body, "10 minutes behind") {
		t.Error(body)
	}
	if _, body := get(t, Handler(Options{Source: f}), "/metrics"); strings.Contains(body, `lag_records{group="far"}`) {
		t.Error("a lag that is not known has a figure")
	}
}
