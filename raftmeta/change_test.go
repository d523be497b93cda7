package raftmeta

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"millrace/protocol"
)

// story is a cluster with one partition on brokers 1, 2, 3, of which two have to be in sync.
type story struct {
	t      *testing.T
	m      *Image
	starts uint64
}

var theOne = protocol.TopicPartition{Topic: protocol.TopicID{1}}

func newStory(t *testing.T) *story { return newStoryAt(t, EmptyRules) }

func newStoryAt(t *testing.T, level int16) *story {
	s := &story{t: t, m: Empty()}
	s.do(SetFeatures{[]Feature{{Rules, level}}})
	for step := range strings.FieldsSeq("start1 start2 start3 start4 up1 up2 up3 up4") {
		s.step(step)
	}
	s.do(CreateTopics{[]NewTopic{{theOne.Topic, "t", [][]protocol.NodeID{{1, 2, 3}}, []Config{{MinInSync, "2"}}}}})
	return s
}

func (s *story) do(c Command) protocol.Code {
	var out Outcome
	s.m, out = Suppose(s.m, c)
	return out.Code()
}

func (s *story) member(id protocol.NodeID) Member {
	if b := s.m.Broker(id); b != nil {
		return Member{id, b.Epoch}
	}
	return Member{id, -1}
}

func (s *story) register(id protocol.NodeID) Register {
	s.starts++
	k := Broker{ID: id, Identity: Identity{Directory: [16]byte{1}, Starts: s.starts}, Supports: []FeatureRange{{Rules, 0, EmptyRules}}}
	binary.BigEndian.PutUint64(k.Incarnation[:], s.starts)
	return Register{Broker: k, Lossless: true}
}

// step does what a word says to the brokers whose digits follow it.
func (s *story) step(text string) protocol.Code {
	verb := strings.TrimRight(text, "1234")
	var ids []protocol.NodeID
	var who []Member
	for _, r := range text[len(verb):] {
		ids, who = append(ids, r-'0'), append(who, s.member(r-'0'))
	}
	switch p := s.m.Partition(theOne); verb {
	case "start", "lossy", "empty":
		return s.do(Register{s.register(ids[0]).Broker, verb == "start", verb == "empty"})
	case "other": // a directory with records
		c := s.register(ids[0])
		c.Broker.Directory[1]++
		return s.do(c)
	case "up", "down", "leave":
		return s.do(BrokerState{map[string]State{"down": Fenced, "leave": ShuttingDown}[verb], who})
	case "isr":
		return s.do(AlterPartition{s.member(p.Leader), []InSync{{theOne, p.LeaderEpoch, p.PartitionEpoch, who}}})
	case "to":
		return s.do(Reassign{Partitions: []Target{{theOne, ids}}})
	case "damaged":
		return s.do(Resign{who[0], theOne, true})
	case "forget":
		return s.do(Unregister{ids[0]})
	case "min":
		return s.do(SetConfigs{[]ResourceEdits{{Resource: Resource{ResourceTopic, "t"},
			Edits: []ConfigEdit{{Name: MinInSync, Value: fmt.Sprint(ids[0])}}}}})
	}
	return s.do(ElectLeaders{verb == "unclean", []protocol.TopicPartition{theOne}})
}

func TestStories(t *testing.T) {
	for steps, want := range map[string]string{ // leader@epoch, replicas, ISR, ELR, last known, unclean, the last code
		"down2":                           "1@0 [1 2 3] [1 3] [] [] 0 0",
		"down1 up1 isr123 prefer":         "1@2 [1 2 3] [1 2 3] [] [] 0 0",
		"down1 isr123":                    "2@1 [1 2 3] [2 3] [] [] 0 107",
		"down3 down2 down1 up3":           "-1@1 [1 2 3] [] [1 2] [] 0 0",
		"down3 down2 lossy1 up1":          "-1@1 [1 2 3] [] [2] [1] 0 0",
		"down3 down2 lossy1 up1 up2":      "2@2 [1 2 3] [2] [] [1] 0 0",
		"down1 down2 lossy3 up13 unclean": "3@4 [1 2 3] [3] [] [] 4 0",
		"down123 start2 up2":              "2@2 [1 2 3] [2] [1 3] [] 0 0",
		"isr1 min1":                       "1@0 [1 2 3] [1] [] [] 0 0",
		"leave1":                          "2@1 [1 2 3] [2 3] [] [] 0 0",
		"isr1 leave1":                     "1@0 [1 2 3] [1] [2 3] [] 0 0",
		"isr1 leave1 isr12":               "2@1 [1 2 3] [2] [1 3] [] 0 0",
		"isr12 damaged1":                  "2@1 [1 2 3] [2] [] [1] 0 0",
		"isr1 damaged1":                   "1@0 [1 2 3] [1] [2 3] [] 0 83",
		"to423":                           "1@0 [4 2 3 1] [1 2 3] [] [] 0 0",
		"to423 isr1234":                   "4@1 [4 2 3] [4 2 3] [] [] 0 0",
		"to24 isr14 down1 to":             "4@1 [2 4 1 3] [4] [1] [] 0 39",
		"to423 to":                        "1@1 [2 3 1] [1 2 3] [] [] 0 0",
	} {
		s, code := newStory(t), protocol.None
		for step := range strings.FieldsSeq(steps) {
			code = s.step(step)
		}
		p := s.m.Partition(theOne)
		got := fmt.Sprintf("%d@%d %v %v %v %v %d %d", p.Leader, p.LeaderEpoch, p.Replicas, p.ISR, p.ELR, p.LastKnownELR, p.Unclean, code)
		if got != want {
			t.Errorf("%s: %s, want %s", steps, got, want)
		}
	}
}

func TestEmptiedReplicasAreElectedLast(t *testing.T) {
	for steps, want := range map[string]string{ // leader, emptied
		"min1 isr1 empty1 up1":                        "-1 [1]",
		"min1 isr1 empty1 up1 unclean":                "2 [1]",
		"min1 isr1 empty2 empty1 up12 unclean":        "3 [1 2]",
		"min1 isr1 empty1 start1 up1 unclean":         "2 [1]",
		"min1 isr1 empty1 up1 down23 unclean":         "1 []",
		"down3 down2 empty1 up13 unclean":             "3 [1]",
		"down3 down2 empty1 up12":                     "2 [1]",
		"down12 lossy2 empty1 lossy3 up1 up2 unclean": "2 [1]",
		"min1 isr1 empty1 other1 up1 unclean":         "1 []",
		"min1 isr1 down1 to423 unclean":               "2 []",
		"min1 isr1 down123 to423 unclean":             "4 []",
		"empty1 up1 isr123":                           "2 []",
		"empty1 to23":                                 "2 []",
	} {
		s := newStory(t)
		for step := range strings.FieldsSeq(steps) {
			s.step(step)
			s.m = restored(t, s.m)
		}
		if p := s.m.Partition(theOne); fmt.Sprint(p.Leader, p.Emptied) != want {
			t.Errorf("%s: %+v, want %s", steps, p, want)
		}
	}
}

func TestRegistrationsRefused(t *testing.T) {
	for code, change := range map[protocol.Code]func(*Broker){
		protocol.DuplicateBrokerRegistration: func(k *Broker) { k.Directory[1]++ },
		protocol.StaleBrokerEpoch:            func(k *Broker) { k.Starts = 1 },
		protocol.UnsupportedVersion:          func(k *Broker) { k.Supports = nil },
	} {
		s := newStory(t)
		c := s.register(2)
		if change(&c.Broker); s.do(c) != code || !s.m.Broker(2).Active() {
			t.Errorf("not refused with %v", code)
		}
	}
	if code := newStory(t).do(SetFeatures{[]Feature{{Rules, EmptyRules + 1}}}); code != protocol.InvalidUpdateVersion {
		t.Errorf("a level that no broker has: %v", code)
	}
}

func randomStep(rng *rand.Rand, verbs []string) string {
	step, order := verbs[rng.IntN(len(verbs))], rng.Perm(4)
	if step == "to" && rng.IntN(3) == 0 {
		return step // cancels
	}
	for _, i := range order[:1+rng.IntN(3)] {
		step += string(rune('1' + i))
	}
	return step
}

// Brokers of two builds apply one log, and a new build applies an old log again: what a level does must never
// change. The sums of levels 1 and 2 are those of the last build without level 3. New behaviour takes a new level.
func TestLevelsKeepTheirRules(t *testing.T) {
	verbs := strings.Fields("start lossy up up up down down leave isr isr isr to to damaged forget min prefer unclean")
	for level, want := range map[int16]uint32{1: 0xf0279b4d, AccessRules: 0xf0279b4d, EmptyRules: 0x7c996cb5} {
		rng, sum, verbs := rand.New(rand.NewPCG(3, 4)), crc32.NewIEEE(), verbs
		if level >= EmptyRules {
			verbs = append(verbs, "empty")
		}
		for range 500 {
			s := newStoryAt(t, level)
			for range 100 {
				code := s.step(randomStep(rng, verbs))
				p := s.m.Partition(theOne)
				fmt.Fprintln(sum, int16(code), p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.Replicas, p.ISR, p.ELR,
					p.LastKnownELR, p.Adding, p.Removing)
			}
		}
		if sum.Sum32() != want {
			t.Errorf("level %d: the sum of all outcomes is %#x, not %#x", level, sum.Sum32(), want)
		}
	}
}

// A million commands, with a commit after each one that allows it: who may be elected has them all (I7).
func TestRandomCommands(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	verbs := strings.Fields("start lossy empty up up up down leave isr isr isr isr to to damaged forget min prefer unclean")
	for range 5000 {
		s, whole, steps := newStory(t), []protocol.NodeID{1, 2, 3}, ""
		for range 200 {
			step, was := randomStep(rng, verbs), *s.m.Partition(theOne)
			verb := strings.TrimRight(step, "1234")
			taken := s.step(step) == protocol.None
			p := s.m.Partition(theOne)
			switch steps += " " + step; {
			case p.Unclean != was.Unclean:
				whole = p.ISR
			case taken && verb == "isr":
				whole = slices.Concat(whole, p.ISR)
			case taken && (verb == "lossy" || verb == "empty" || verb == "damaged"):
				whole = without(whole, protocol.NodeID(step[len(verb)]-'0'))
			}
			whole = among(whole, p.Replicas)
			if len(without(slices.Concat(p.ISR, p.ELR), whole...)) > 0 || len(among(p.ISR, p.ELR)) > 0 ||
				slices.Contains(p.ISR, p.Leader) != (len(p.ISR) > 0) || p.Leader != was.Leader && p.LeaderEpoch == was.LeaderEpoch ||
				p.Unclean != was.Unclean && verb != "unclean" && len(p.Replicas) > 1 {
				t.Fatalf("after%s:\n%+v\n%+v, whole %v", steps, was, p, whole)
			}
			if len(p.ISR) >= s.m.Policy(s.m.Topic("t")).Min(p) {
				whole = p.ISR
			}
		}
		if m, err := DecodeImage(EncodeImage(s.m)); err != nil || fmt.Sprint(m.Partition(theOne), m.brokers) != fmt.Sprint(s.m.Partition(theOne), s.m.brokers) {
			t.Fatalf("a snapshot differs: %v", err)
		}
	}
}
