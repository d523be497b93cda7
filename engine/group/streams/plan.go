package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"millrace/engine/coord"
	"millrace/engine/group/record"
)

// Status says what keeps an application from running (StreamsGroupHeartbeatResponse.Status).
type Status int8

// The statuses there are.
const (
	StaleTopology Status = iota
	MissingSources
	WronglyPartitioned
	MissingInternal
	ShutDown
	Delayed
	ready Status = -1
)

// plan is what a topology comes to with the topics of the moment.
type plan struct {
	parts   []part // by id of the subtopology; none if it cannot run
	counts  map[string]int32
	missing []record.TopicInfo // internal topics to be created, by name
	status  Status
	detail  string
}

// part is a subtopology that can run.
type part struct {
	*record.Subtopology
	tasks int32
	reads []string // its source and repartition topics, each once and in order
}

func findPart(parts []part, id string) (int, bool) {
	return slices.BinarySearchFunc(parts, id, func(a part, id string) int { return strings.Compare(a.ID, id) })
}

// of finds a subtopology.
func (p *plan) of(id string) *part {
	i, ok := findPart(p.parts, id)
	if !ok {
		return nil
	}
	return &p.parts[i]
}

// planner works a plan out.
type planner struct {
	topics coord.Topics
	subs   []*record.Subtopology // by id
	counts map[string]int32      // of internal topics: as many partitions as they are to have
	fixed  map[string]bool       // the application said how many partitions they have
}

// wrong is a topology that cannot run with the topics that there are. They may change.
type wrong struct {
	status Status
	detail string
}

func badly(format string, a ...any) *wrong {
	return &wrong{WronglyPartitioned, fmt.Sprintf(format, a...)}
}

// planFor says what a topology comes to, or why it never can.
func planFor(t *record.Topology, topics coord.Topics) (p *plan, never string) {
	w := planner{topics: topics, counts: make(map[string]int32), fixed: make(map[string]bool)}
	for i := range t.Subtopologies {
		w.subs = append(w.subs, &t.Subtopologies[i])
	}
	slices.SortFunc(w.subs, func(a, b *record.Subtopology) int { return strings.Compare(a.ID, b.ID) })
	p = &plan{status: ready}
	if missing := w.missingSources(); len(missing) > 0 {
		p.status, p.detail = MissingSources, "Source topics "+summary(missing)+" are missing."
		return p, ""
	}
	if never = w.repartition(); never != "" {
		return nil, never
	}
	err := w.copartition()
	if err == nil {
		if never = w.changelogs(); never != "" {
			return nil, never
		}
		err = w.finish(p)
	}
	if err != nil {
		return &plan{status: err.status, detail: err.detail}, ""
	}
	return p, ""
}

// summary is the first names of a list.
func summary(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:most], ", "), len(names)-most)
}

func (w *planner) missingSources() []string {
	missing := make(map[string]bool)
	for _, s := range w.subs {
		for _, name := range s.Sources {
			if _, _, ok := w.topics.ByName(name); !ok {
				missing[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(missing))
}

// partitions of a topic: as many as it has, or is to have.
func (w *planner) partitions(name string) int32 {
	if _, n, ok := w.topics.ByName(name); ok {
		return n
	}
	return w.counts[name]
}

// mostRounds bounds how often records may flow to a subtopology with a lesser id: each time all are gone through again.
const mostRounds = 64

// repartition decides on the partitions of the topics through which subtopologies feed others: as many
// as the application says, or else as the largest topic that what is written comes from.
func (w *planner) repartition() (never string) {
	for _, s := range w.subs {
		for i := range s.Repartitions {
			if t := &s.Repartitions[i]; t.Partitions != 0 {
				w.counts[t.Name], w.fixed[t.Name] = t.Partitions, true
			}
		}
	}
	for open, round := true, 1; open; round++ {
		progress := false
		open = false
		for _, s := range w.subs {
			n := w.written(s)
			for _, sink := range s.Sinks {
				if w.counts[sink] > 0 {
					continue
				}
				if n > 0 {
					w.counts[sink], progress = n, true
				} else {
					open = true
				}
			}
		}
		if open && (!progress || round == mostRounds) {
			return "Failed to compute number of partitions for all repartition topics. " +
				"There may be loops in the topology that cannot be resolved."
		}
	}
	for _, s := range w.subs {
		for i := range s.Repartitions {
			if w.counts[s.Repartitions[i].Name] == 0 {
				return "Failed to compute number of partitions for all repartition topics, " +
					"because a repartition source topic is never used as a sink topic."
			}
		}
	}
	return ""
}

// written is how many partitions a subtopology's repartition topics need, as far as that is known.
func (w *planner) written(s *record.Subtopology) (n int32) {
	for i := range s.Repartitions {
		n = max(n, w.counts[s.Repartitions[i].Name])
	}
	for _, name := range s.Sources {
		if _, have, ok := w.topics.ByName(name); ok {
			n = max(n, have)
		}
	}
	return n
}

// copartition has topics that are read together have as many partitions.
func (w *planner) copartition() *wrong {
	for _, s := range w.subs {
		for _, c := range s.Copartitioned {
			internal, given := make(map[string]int32), make(map[string]int32)
			for _, i := range c.Repartitions {
				internal[s.Repartitions[i].Name] = w.partitions(s.Repartitions[i].Name)
			}
			for _, i := range c.Sources {
				if name := s.Sources[i]; internal[name] == 0 {
					given[name] = w.partitions(name)
				}
			}
			if err := w.together(internal, given); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *planner) together(internal, given map[string]int32) *wrong {
	fixed := maps.Clone(internal)
	maps.DeleteFunc(fixed, func(name string, _ int32) bool { return !w.fixed[name] })
	n := int32(0)
	for _, names := range []map[string]int32{given, fixed} {
		if len(names) > 0 && n == 0 {
			all := slices.Sorted(maps.Values(names))
			if n = all[0]; n != all[len(all)-1] {
				return badly("Following topics do not have the same number of partitions: [%s]", javaMap(names))
			}
		}
	}
	if n == 0 {
		for _, have := range internal {
			n = max(n, have)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(internal)) {
		if w.fixed[name] && internal[name] != n {
			return badly("Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] "+
				"of the source topic.", internal[name], name, n)
		}
		w.counts[name] = n
	}
	return nil
}

// javaMap is numbers as Java prints a map of them.
func javaMap(names map[string]int32) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, fmt.Sprintf("%s=%d", name, names[name]))
	}
	return "{" + strings.Join(all, ", ") + "}"
}

// width is how many tasks a subtopology has: as many as its largest topic has partitions.
func (w *planner) width(s *record.Subtopology) (n int32) {
	for _, name := range s.Sources {
		n = max(n, w.partitions(name))
	}
	for i := range s.Repartitions {
		n = max(n, w.partitions(s.Repartitions[i].Name))
	}
	return n
}

func (w *planner) changelogs() (never string) {
	for _, s := range w.subs {
		n := w.width(s)
		if n == 0 {
			return "No source topics found for subtopology " + s.ID
		}
		for i := range s.Changelogs {
			w.counts[s.Changelogs[i].Name] = n
		}
	}
	return ""
}

// mostTasks bounds an assignment: a few bytes of a request name a subtopology with thousands.
const mostTasks = 100_000

// finish makes the plan, if the internal topics that are there already are as they have to be.
func (w *planner) finish(p *plan) *wrong {
	missing, tasks := make(map[string]record.TopicInfo), 0
	for _, s := range w.subs {
		n := w.width(s)
		if tasks += int(n); tasks > mostTasks {
			return badly("The topology has more than %d tasks.", mostTasks)
		}
		reads := slices.Clone(s.Sources)
		for i := range s.Repartitions {
			reads = append(reads, s.Repartitions[i].Name)
		}
		slices.Sort(reads)
		p.parts = append(p.parts, part{s, n, slices.Clone(slices.Compact(reads))})
		for _, t := range slices.Concat(s.Repartitions, s.Changelogs) {
			if t.Partitions == 0 {
				t.Partitions = w.counts[t.Name]
			}
			missing[t.Name] = t
		}
	}
	p.counts = w.counts
	for _, name := range slices.Sorted(maps.Keys(missing)) {
		t := missing[name]
		if _, n, ok := w.topics.ByName(name); !ok {
			p.missing = append(p.missing, t)
		} else if n != t.Partitions {
			return badly("Existing topic %s has different number of partitions: expected %d, found %d",
				name, t.Partitions, n)
		}
	}
	if len(p.missing) > 0 {
		names := make([]string, len(p.missing))
		for i := range names {
			names[i] = p.missing[i].Name
		}
		p.status, p.detail = MissingInternal, "Internal topics are missing: "+summary(names)
	}
	return nil
}

// topicsOf are the names of all topics that a topology needs, in order.
func topicsOf(t *record.Topology) []string {
	var all []string
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		all = append(all, s.Sources...)
		for _, infos := range [][]record.TopicInfo{s.Repartitions, s.Changelogs} {
			for j := range infos {
				all = append(all, infos[j].Name)
			}
		}
	}
	slices.SortFunc(all, cmp.Compare)
	return slices.Compact(all)
}
