package cli

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	figures "millrace/internal/admin/status"
)

func groupExplain(a *App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "explain GROUP", Short: "Say why a group lags, rebalances or is stuck",
		Long: "Say why a group lags, rebalances or is stuck: who holds it up and for how long, what was\n" +
			"committed last, and which partition is furthest behind. The broker's admin server tells it.",
	}
	a.AdminFlags(cmd)
	return a.Verb(cmd, func(ctx context.Context, args []string) error {
		var s figures.GroupState
		if err := a.AdminCall(ctx, http.MethodGet, "/v1/groups/"+url.PathEscape(args[0]), nil, &s); err != nil {
			return err
		}
		if a.json {
			return a.Show(s)
		}
		for _, line := range Explained(args[0], &s) {
			fmt.Fprintln(a.out, line)
		}
		return nil
	})
}

// Explained is what there is to say of a group, the most important first.
func Explained(name string, s *figures.GroupState) []string {
	line := fmt.Sprintf("%s is a %s group with %s, in state %s", name, s.Type, count(s.Members, "member"), s.State)
	if s.Since > 0 {
		line += " for " + lasting(s.Since)
	}
	lines := []string{line + "."}
	if s.Obstacle != "" {
		lines = append(lines, "It cannot begin: "+s.Obstacle)
	}
	lines = append(lines, rebalancing(s)...)
	lines = append(lines, lagging(s)...)
	if c := s.Commit; c != nil {
		lines = append(lines, fmt.Sprintf("The last commit was %s ago: offset %d of %s/%d.", lasting(c.Ago), c.Offset,
			c.Topic, c.Partition))
	} else if s.Type != "share" { // those acknowledge
		lines = append(lines, "Nothing was ever committed.")
	}
	if s.Pending > 0 {
		lines = append(lines, fmt.Sprintf("Transactions without an end have offsets of %s: consumers wait for them. "+
			"See 'millrace txn'.", count(s.Pending, "partition")))
	}
	return lines
}

// rebalancing says who holds a rebalance up.
func rebalancing(s *figures.GroupState) []string {
	if len(s.Late) == 0 {
		if s.State == "Assigning" {
			return []string{"New assignments are being computed; they follow at most every assignment interval."}
		}
		return nil
	}
	lines := []string{"It waits for " + count(len(s.Late), "member") + ":"}
	for i, m := range s.Late {
		if i == 10 {
			return append(lines, fmt.Sprintf("  and %d more", len(s.Late)-i))
		}
		what := map[string]string{
			"join":       "has not joined again since the rebalance began",
			"first join": "was given an id and has not joined with it",
			"assign":     "leads the group and has not said who reads what",
			"revoke":     "has to give back " + count(m.Partitions, "partition") + " and has not",
			"wait":       "waits for partitions that others have to give back first",
			"heartbeat":  "has not taken its new assignment yet: it does so by its next heartbeat",
		}[m.Owes]
		line := "  " + who(m) + " " + what
		if m.Silent >= 1 {
			line += "; last heard of " + lasting(m.Silent) + " ago"
		}
		if m.Owes == "revoke" && m.Left >= 0 {
			line += "; removed in " + lasting(m.Left)
		}
		lines = append(lines, line)
	}
	if s.Ends > 0 {
		lines = append(lines, "In "+lasting(s.Ends)+" the group goes on without them.")
	}
	return lines
}

// slow is when a group that commits is one that does not keep up, and not one that hangs, in seconds.
const slow = 60

// lagging says how far the group is behind, and why as far as it shows.
func lagging(s *figures.GroupState) []string {
	var total int64
	worst, unknown := s.Furthest(), 0
	for i := range s.Offsets {
		if total += max(s.Offsets[i].Lag, 0); s.Offsets[i].Lag < 0 {
			unknown++
		}
	}
	if total == 0 && unknown > 0 {
		return []string{"The lag of " + count(unknown, "partition") + " is not known here; in others there is none."}
	}
	if total == 0 {
		return []string{"All that is committed is at the end: it does not lag."}
	}
	line := fmt.Sprintf("It lags by %s, the largest part in %s/%d (%d", count(int(total), "record"), worst.Topic,
		worst.Partition, worst.Lag)
	if worst.LagTime > 0 {
		line += ", the oldest written " + lasting(worst.LagTime) + " ago"
	}
	why := "It commits, but more slowly than records come."
	switch {
	case s.Members == 0:
		why = "Nobody is in the group, so nobody reads."
	case len(s.Late) > 0:
		why = "While it rebalances, some partitions are not read."
	case s.Type == "share":
		why = "Its members acknowledge records more slowly than they come."
	case s.Commit != nil && s.Commit.Ago > slow:
		why = "Its members are alive, but have committed nothing for " + lasting(s.Commit.Ago) +
			": what they do with a record hangs."
	}
	lines := []string{line + ")."}
	for _, m := range s.Behind[:min(len(s.Behind), 10)] {
		lines = append(lines, "That partition is read by "+who(m)+".")
	}
	if unknown > 0 {
		lines = append(lines, "The lag of "+count(unknown, "other partition")+" is not known here.")
	}
	return append(lines, why)
}

func who(m figures.GroupMember) string {
	return fmt.Sprintf("%s (client %s at %s)", m.ID, orDash(m.Client), orDash(strings.TrimPrefix(m.Host, "/")))
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// lasting is a time of so many seconds, as one says it.
func lasting(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d >= 48*time.Hour:
		return fmt.Sprintf("%d days", int(d.Hours()/24))
	case d >= time.Minute:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}
	return fmt.Sprintf("%.0f s", seconds)
}
