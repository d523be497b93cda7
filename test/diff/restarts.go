package main

import (
	"math/rand/v2"
	"regexp"
	"strings"

	"millrace/protocol"
	"millrace/test/diff/script"
)

// Steps that only the side under test takes. A restart shows what is not stored; a change of leaders, what a broker
// has kept from the last time that it led.
var (
	restarting = &script.Step{Text: "# the broker that has answered last is killed, and started"}
	rotating   = &script.Step{Text: "# each partition gets its next replica as leader"}
)

// Means: a change of leaders is the quicker one.
const stepsPerRestart, stepsPerRotation = 12, 3

// withRestarts puts some between the steps of a scene, but not where Kafka's answers change, too: a classic group is
// not stored behind its JoinGroup, any Heartbeat is taken while groups load, and a share session is lost.
func (s *side) withRestarts(steps []*script.Step, seed uint64) (all []*script.Step) {
	rng := rand.New(rand.NewPCG(seed, 1))
	for i, step := range steps {
		changes := step.API == protocol.Heartbeat || strings.Contains(step.Text, "ShareSessionEpoch=")
		if i > 0 && steps[i-1].API != protocol.JoinGroup && !changes && !waits(step) {
			if rng.IntN(stepsPerRestart) == 0 {
				all = append(all, restarting)
			}
			if s.rotate != nil && rng.IntN(stepsPerRotation) == 0 {
				all = append(all, rotating)
			}
		}
		all = append(all, step)
	}
	return all
}

// take takes one of these steps.
func (s *side) take(step *script.Step, addr string) error {
	if step == rotating {
		return s.rotate()
	}
	return s.restart(addr)
}

// history is left by elections and moves. Kafka keeps replicas eligible that a partition no longer has.
var history = regexp.MustCompile(`\b(LeaderEpoch|CoordinatorEpoch)=\d+|EligibleLeaderReplicas=\[[^]]*\]`)

// gaps are left where a field was.
var gaps = strings.NewReplacer("{ ", "{", " }", "}")

// ofAnyBroker is an answer without what depends on which broker of a cluster gives it, and after how many elections.
func ofAnyBroker(s *script.Step, answer string) string {
	if s.API == protocol.ListGroups {
		return ""
	}
	return gaps.Replace(strings.Join(strings.Fields(history.ReplaceAllString(answer, "")), " "))
}
