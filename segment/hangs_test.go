package segment

import (
	"slices"
	"testing"
	"time"

	"millrace/protocol"
)

// hang turns, with the effects that stuck chooses left in held.
func (r *rig) hang(held *[]effect, stuck func(s *Shard, e effect) bool) {
	r.turnsWithout(1, func(e effect) bool {
		if !stuck(r.shards[e.core], e) {
			return false
		}
		*held = append(*held, e)
		return true
	})
}

func stuckOp(kinds ...opKind) func(*Shard, effect) bool {
	return func(s *Shard, e effect) bool { return e.io != nil && slices.Contains(kinds, s.ops.At(e.io.ID).kind) }
}

func stuckJob(kind jobKind) func(*Shard, effect) bool {
	return func(s *Shard, e effect) bool { return e.job != nil && s.jobs.At(e.job.ID).kind == kind }
}

func TestSegmentsThatHangShowWhenProducersWait(t *testing.T) {
	for name, stuck := range map[string]func(*Shard, effect) bool{
		"write": stuckOp(opFlush), "open": stuckJob(jobPrepare), "checkpoint": stuckJob(jobCheckpoint),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 0)
			r.topic(1, 1, DefaultConfig())
			r.open()
			s, l, v := r.shards[0], r.log(firstTP), makeBatch(t, 1, 10_000, r.now.Wall, 0)
			var held []effect
			send := func() (room Admission) {
				if room = s.Admit(len(v)); room == Admitted {
					s.AppendLeader(l, v, 1, r.now.Wall)
				}
				r.hang(&held, stuck)
				return room
			}
			for len(held) == 0 {
				send()
			}
			r.now.Mono = r.now.Mono.Add(3 * time.Minute)
			if r.hang(&held, stuck); s.Hangs(r.now.Mono, time.Second) {
				t.Error("it hangs though nobody waits")
			}
			for range 500 {
				send()
			}
			room := Admitted
			for looks := range 3 {
				if _, err := s.Condition(); err != nil && looks < 2 {
					t.Errorf("it is told after %d looks", looks)
				}
				r.now.Mono = r.now.Mono.Add(retentionEvery)
				room = send()
			}
			if _, err := s.Condition(); room != Wait || !s.Hangs(r.now.Mono, time.Second) || err == nil {
				t.Fatalf("admission %d, condition %v", room, err)
			}
			r.waiting = append(r.waiting, held...)
			r.settle()
			r.elapse(retentionEvery)
			if _, err := s.Condition(); err != nil || s.Hangs(r.now.Mono, time.Second) {
				t.Errorf("the disk is back, condition %v", err)
			}
			r.stop()
		})
	}
}

// Producers wait for a checkpoint by design.
func TestSlowCheckpointDoesNotHang(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	s, v := r.shards[0], makeBatch(t, 1, 10_000, r.now.Wall, 0)
	var held []effect
	for range 600 { // a minute
		if s.Admit(len(v)) == Admitted {
			s.AppendLeader(r.log(firstTP), v, 1, r.now.Wall)
		}
		r.now.Mono = r.now.Mono.Add(100 * time.Millisecond)
		r.hang(&held, stuckJob(jobCheckpoint))
	}
	if s.Admit(len(v)) != Wait || s.Hangs(r.now.Mono, commitPatience) {
		t.Errorf("admission %d, hangs %t", s.Admit(len(v)), s.Hangs(r.now.Mono, commitPatience))
	}
	r.waiting = append(r.waiting, held...)
	r.stop()
}

func TestCommitsAndReadsThatHang(t *testing.T) {
	r := newRig(t, 0)
	r.topic(1, 1, DefaultConfig())
	r.open()
	r.fill(20, 3000)
	r.stop()
	r.open()
	s, l := r.shards[0], r.log(firstTP)
	shows := func(what string, after time.Duration, stuck func(*Shard, effect) bool) {
		var held []effect
		for len(held) == 0 {
			r.hang(&held, stuck)
		}
		if s.Hangs(r.now.Mono.Add(after), time.Second) || !s.Hangs(r.now.Mono.Add(after+1), time.Second) {
			t.Errorf("a %s does not show after %v", what, after)
		}
		r.waiting = append(r.waiting, held...)
	}
	id := s.Read(l, 0, 20, 1<<20, false)
	shows("read", slowLeast, func(s *Shard, e effect) bool { return stuckOp(opRead)(s, e) || stuckJob(jobFill)(s, e) })
	res := r.await(s, id)
	if r.take(s, res); res.Code != protocol.None {
		t.Error(res.Code)
	}
	r.put(l, makeBatch(t, 1, 10, r.now.Wall, 0))
	shows("commit", time.Second, stuckOp(opCommit))
	r.stop()
}

// Nothing else shows of a disk that is only read. Thousands of such jobs may queue, which is no fault.
func TestOpensForReadersThatHang(t *testing.T) {
	for name, kind := range map[string]jobKind{"file": jobPrepare, "index": jobIndex} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 0)
			r.topic(1, 1, DefaultConfig())
			r.open()
			r.fill(20, 3000)
			r.stop()
			r.open()
			s := r.shards[0]
			id := s.Read(r.log(firstTP), 10, 20, 1<<20, false)
			var held []effect
			hangsAfter := func(looks int) bool {
				for range looks {
					r.now.Mono = r.now.Mono.Add(retentionEvery)
					r.hang(&held, stuckJob(kind))
				}
				return s.Hangs(r.now.Mono, time.Second)
			}
			if hangsAfter(30) || len(held) != 1 {
				t.Fatalf("it hangs in the queue, or %d jobs do", len(held))
			}
			result := held[0].job.Run()
			if hangsAfter(4) || !hangsAfter(2) {
				t.Error("it does not show 40 s after it was seen to have begun")
			}
			held[0].job.Run = func() any { return result }
			r.waiting = append(r.waiting, held...)
			if r.take(s, r.await(s, id)); s.Hangs(r.now.Mono, time.Second) {
				t.Error("it still hangs")
			}
			r.stop()
		})
	}
}
