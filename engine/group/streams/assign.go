package streams

import (
	"container/heap"
	"slices"

	"millrace/engine/group/record"
)

// The assignor is sticky: a task goes to who processed it last, or else to who has a copy of its
// state, unless that one has its share already; the rest goes to where least is to do. Copies go
// by the same rules to processes that have not got the task.

// assigning is the state of an assignment. Tasks are numbered by subtopology and partition.
type assigning struct {
	parts     []part
	first     []int32 // task of each part
	stateful  []bool  // by part
	members   []worker
	processes []process
	holders   [][]int32 // task → processes that have it
	was       [2][][]int32
	standbys  int

	active, all quota
}

// worker is a member.
type worker struct {
	process int32
	tasks   int
	gets    [2][]int32 // active ones, and copies
}

// process has members, in their order.
type process struct {
	members []int32
	tasks   int
}

// quota is the share of a member that has not got it yet.
type quota struct{ tasks, members, each int }

func newQuota(tasks, members int) quota {
	q := quota{tasks: tasks, members: members}
	q.share()
	return q
}

func (q *quota) share() {
	if q.each = 0; q.members > 0 {
		q.each = (q.tasks + q.members - 1) / q.members
	}
}

// took notes that a member has so many tasks now. With its share it leaves the others to the rest.
func (q *quota) took(tasks int) {
	if tasks == q.each {
		q.members--
		q.tasks -= tasks
		q.share()
	}
}

// sticky gives tasks to members, who are in the order of their ids.
func sticky(parts []part, members []Member, standbys int) []record.Roles {
	a := newAssigning(parts, members, standbys)
	a.assignActive()
	if standbys > 0 {
		a.assignStandbys()
	}
	out := make([]record.Roles, len(members))
	for i := range a.members {
		for role, tasks := range a.members[i].gets {
			out[i][role] = a.tasks(tasks)
		}
	}
	return out
}

func newAssigning(parts []part, members []Member, standbys int) *assigning {
	a := &assigning{parts: parts, standbys: standbys, members: make([]worker, len(members))}
	tasks, copies := 0, 0
	for i := range parts {
		stateful := len(parts[i].Changelogs) > 0
		a.first, a.stateful = append(a.first, int32(tasks)), append(a.stateful, stateful)
		tasks += int(parts[i].tasks)
		if stateful {
			copies += int(parts[i].tasks) * standbys
		}
	}
	a.holders = make([][]int32, tasks)
	a.was[record.Active], a.was[record.Standby] = make([][]int32, tasks), make([][]int32, tasks)
	a.active, a.all = newQuota(tasks, len(members)), newQuota(tasks+copies, len(members))
	known := make(map[string]int32)
	for i := range members {
		m := &members[i]
		p, ok := known[m.Info.Process]
		if !ok {
			p = int32(len(a.processes))
			known[m.Info.Process] = p
			a.processes = append(a.processes, process{})
		}
		a.members[i].process = p
		a.processes[p].members = append(a.processes[p].members, int32(i))
		for role := range a.was {
			for _, t := range m.target()[role] {
				a.had(a.was[role], t, int32(i))
			}
		}
	}
	return a
}

// had notes who had tasks until now, of those that there still are.
func (a *assigning) had(was [][]int32, t record.Subtasks, member int32) {
	i, ok := findPart(a.parts, t.Subtopology)
	if !ok {
		return
	}
	for _, n := range t.Partitions {
		if n < a.parts[i].tasks {
			was[a.first[i]+n] = append(was[a.first[i]+n], member)
		}
	}
}

// byPartition are the tasks, those of the same partition together: tasks that read the same partitions
// of different topics have been beside each other.
func (a *assigning) byPartition(stateful bool) []int32 {
	var all []int32
	for n, more := int32(0), true; more; n++ {
		more = false
		for i := range a.parts {
			if n < a.parts[i].tasks && (a.stateful[i] || !stateful) {
				all, more = append(all, a.first[i]+n), true
			}
		}
	}
	return all
}

func (a *assigning) give(task, member int32, role int) {
	m := &a.members[member]
	m.tasks++
	m.gets[role] = append(m.gets[role], task)
	a.processes[m.process].tasks++
	a.holders[task] = append(a.holders[task], m.process)
	if role == record.Active {
		a.active.took(m.tasks)
	}
	a.all.took(m.tasks)
}

func (a *assigning) assignActive() {
	left := a.byPartition(false)
	for role := range a.was {
		left = slices.DeleteFunc(left, func(task int32) bool {
			m := a.leastOf(a.was[role][task], task)
			if m < 0 || a.members[m].tasks >= a.active.each {
				return false
			}
			a.give(task, m, record.Active)
			return true
		})
	}
	slices.Sort(left) // so that partitions of one subtopology are spread
	queue := a.queue()
	for _, task := range left {
		a.give(task, a.leastIn(queue.order[0]), record.Active)
		heap.Fix(queue, 0)
	}
}

func (a *assigning) assignStandbys() {
	type wanted struct {
		task   int32
		copies int
	}
	var left []wanted
	for _, task := range slices.Backward(a.byPartition(true)) {
		for i := range a.standbys {
			m := a.leastOf(a.was[record.Active][task], task)
			if m < 0 || a.members[m].tasks >= a.all.each {
				m = a.leastOf(a.was[record.Standby][task], task)
			}
			if m < 0 || a.members[m].tasks >= a.all.each {
				left = append(left, wanted{task, a.standbys - i})
				break
			}
			a.give(task, m, record.Standby)
		}
	}
	slices.SortFunc(left, func(x, y wanted) int { return int(y.task) - int(x.task) })
	queue := a.queue()
	for _, w := range left {
		for range w.copies {
			if !a.giveCopy(queue, w.task) {
				break // there are too few processes
			}
		}
	}
}

// giveCopy gives a copy to the process that has least to do, of those that have not got the task.
func (a *assigning) giveCopy(queue *byLoad, task int32) bool {
	var passed []int32
	for queue.Len() > 0 && slices.Contains(a.holders[task], queue.order[0]) {
		passed = append(passed, heap.Pop(queue).(int32))
	}
	found := queue.Len() > 0
	if found {
		a.give(task, a.leastIn(queue.order[0]), record.Standby)
		heap.Fix(queue, 0)
	}
	for _, p := range passed {
		heap.Push(queue, p)
	}
	return found
}

// leastOf is the member with the least to do, of those in whose process the task is not; -1: none.
func (a *assigning) leastOf(members []int32, task int32) int32 {
	best := int32(-1)
	for _, m := range members {
		if slices.Contains(a.holders[task], a.members[m].process) {
			continue
		}
		if best < 0 || a.less(a.members[m].process, a.members[best].process) {
			best = m
		}
	}
	return best
}

// leastIn is the member of a process with the least to do.
func (a *assigning) leastIn(process int32) int32 {
	members := a.processes[process].members
	best := members[0]
	for _, m := range members[1:] {
		if a.members[m].tasks < a.members[best].tasks {
			best = m
		}
	}
	return best
}

// less compares what processes have to do by member.
func (a *assigning) less(x, y int32) bool {
	p, q := &a.processes[x], &a.processes[y]
	return p.tasks*len(q.members) < q.tasks*len(p.members)
}

// byLoad is a heap of processes.
type byLoad struct {
	*assigning
	order []int32
}

func (a *assigning) queue() *byLoad {
	q := &byLoad{assigning: a}
	for i := range a.processes {
		q.order = append(q.order, int32(i))
	}
	heap.Init(q)
	return q
}

func (q *byLoad) Len() int      { return len(q.order) }
func (q *byLoad) Swap(i, j int) { q.order[i], q.order[j] = q.order[j], q.order[i] }
func (q *byLoad) Push(v any)    { q.order = append(q.order, v.(int32)) }

// Less has processes with as much to do in their order.
func (q *byLoad) Less(i, j int) bool {
	x, y := q.order[i], q.order[j]
	return q.less(x, y) || !q.less(y, x) && x < y
}

// Pop is heap.Pop's.
func (q *byLoad) Pop() any {
	last := q.order[len(q.order)-1]
	q.order = q.order[:len(q.order)-1]
	return last
}

// tasks are what numbers stand for.
func (a *assigning) tasks(numbers []int32) record.Tasks {
	slices.Sort(numbers)
	var out record.Tasks
	for _, n := range numbers {
		i, found := slices.BinarySearch(a.first, n)
		if !found {
			i--
		}
		id := a.parts[i].ID
		if len(out) == 0 || out[len(out)-1].Subtopology != id {
			out = append(out, record.Subtasks{Subtopology: id})
		}
		last := &out[len(out)-1]
		last.Partitions = append(last.Partitions, n-a.first[i])
	}
	return out
}
