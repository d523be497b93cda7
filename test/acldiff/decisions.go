package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"millrace/bench/kafka"
	"millrace/raftmeta/acl"
)

// dice draw from so few values that ACLs overlap, and that questions meet them.
type dice struct{ *rand.Rand }

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

// name has no character below *: with such names the search for wildcards of Kafka 4.3.1 may never end.
func (d dice) name() (s string) {
	for range pick(d, 1, 1, 2, 2, 3, 4) {
		s += pick(d, "a", "a", "a", "a", "b", "b", "*", "é", "è", "hard", "-")
	}
	return s
}

func (d dice) binding() (b acl.Binding) {
	b.Type = pick(d, acl.Topic, acl.Topic, acl.Topic, acl.Topic+acl.ResourceType(d.IntN(int(acl.User-acl.Topic)+1)))
	b.Name, b.Kind = d.name(), pick(d, acl.Literal, acl.Prefixed)
	b.Principal = pick(d, "User:a", "User:a", "User:a", "User:a", acl.Everyone,
		pick(d, "User:ab", "Group:a", "Group:*"))
	b.Host = pick(d, "*", "*", "*", "10.0.0.1", pick(d, "10.0.0.10", "0:0:0:0:0:0:0:1", "2001:db8:0:0:0:0:a:0"))
	some := acl.Read + acl.Operation(d.IntN(int(acl.TwoPhaseCommit-acl.Read)+1))
	b.Operation = pick(d, acl.All, acl.Write, acl.Describe, some, some)
	b.Permission = pick(d, acl.Allow, acl.Allow, acl.Deny)
	return b
}

func (d dice) filter(b acl.Binding) acl.Filter {
	b.Type, b.Kind = pick(d, b.Type, acl.AnyResource), pick(d, b.Kind, acl.AnyPattern, acl.Match)
	b.Operation, b.Permission = pick(d, b.Operation, acl.AnyOperation), pick(d, b.Permission, acl.AnyPermission)
	b.Name, b.Principal = pick(d, b.Name, b.Name, b.Name+"a", d.name(), "null"), pick(d, b.Principal, "null")
	b.Host = pick(d, b.Host, "null")
	return acl.Filter{Binding: b,
		AnyName: b.Name == "null", AnyPrincipal: b.Principal == "null", AnyHost: b.Host == "null"}
}

func text(b acl.Binding) string {
	return fmt.Sprintf("%d %s %d %s %s %d %d", b.Type, b.Name, b.Kind, b.Principal, b.Host, b.Operation, b.Permission)
}

// change adds an ACL, or deletes by a filter.
func (d dice) change(set *acl.Set, say func(line string, answer any)) *acl.Set {
	if set.Len() == 0 || d.IntN(6) > 0 {
		b := d.binding()
		set = set.With([]acl.Binding{b})
		say("add "+text(b), set.Len())
		return set
	}
	f := d.filter(pick(d, set.Select(acl.Everything())...))
	var gone []string
	for _, b := range set.Select(f) {
		gone = append(gone, text(b))
	}
	slices.Sort(gone)
	say("delete "+text(f.Binding), strings.Join(gone, ","))
	return set.Without(set.Select(f))
}

// starName is what Kafka must answer where it is known to differ: to it a name that begins with * and goes on has
// no wildcard ACLs.
type starName bool

func decide(set *acl.Set, name string, allowed func(*acl.Set) bool) any {
	ours, wildcards := allowed(set), acl.Everything()
	wildcards.Name, wildcards.AnyName, wildcards.Kind = acl.Wildcard, false, acl.Literal
	if len(name) > 1 && name[0] == '*' && allowed(set.Without(set.Select(wildcards))) != ours {
		return starName(!ours)
	}
	return ours
}

// story says the lines for Oracle.java, each with our answer.
func story(sets int, seed uint64, say func(line string, answer any)) {
	d := dice{rand.New(rand.NewPCG(seed, 0))}
	var set *acl.Set
	var open bool
	for range sets {
		if set == nil || d.IntN(40) == 0 {
			set, open = new(acl.Set), d.IntN(3) == 0
			say(fmt.Sprint("empty ", open), 0)
		}
		for was := set; set == was; {
			set = d.change(set, say)
		}
		for i := range 4 {
			q, host := d.binding(), pick(d, "10.0.0.1", "::ffff:10.0.0.1", "10.0.0.2", "::1", "2001:db8::a:0")
			if q.Principal == acl.Everyone {
				q.Principal = "User:c" // at a client of that name Kafka throws
			}
			op := max(q.Operation, acl.Read)
			who := fmt.Sprintf("%s %s %d %d", q.Principal, host, op, q.Type)
			if name := pick(d, q.Name, q.Name, q.Name, q.Name+"b", ""); i > 0 {
				say("may "+who+" "+name, decide(set, name,
					func(s *acl.Set) bool { return s.RightsOf(q.Principal, host, open).Allow(op, q.Type, name) }))
			} else {
				say("some "+who, set.RightsOf(q.Principal, host, open).AllowSome(op, q.Type))
			}
		}
	}
}

// decisions tells the story twice: to the JVM, and to compare.
func decisions(ctx context.Context, jars *kafka.Jars, oracle string, sets int, seed uint64) error {
	jvm := jars.Tool(ctx, oracle)
	jvm.Stderr = os.Stderr
	in, inErr := jvm.StdinPipe()
	out, outErr := jvm.StdoutPipe()
	if err := errors.Join(inErr, outErr, jvm.Start()); err != nil {
		return err
	}
	go func() { // a JVM that has ended shows in its answers
		w := bufio.NewWriter(in)
		story(sets, seed, func(line string, _ any) { fmt.Fprintln(w, line) })
		_, _ = w.Flush(), in.Close()
	}()
	answers, verdicts, differences := bufio.NewScanner(out), map[any]int{}, 0
	var since []string // the set was empty
	story(sets, seed, func(line string, ours any) {
		switch verb, _, _ := strings.Cut(line, " "); verb {
		case "empty":
			since = []string{line}
		case "add", "delete":
			since = append(since, line)
		default:
			verdicts[ours]++
		}
		if !answers.Scan() || answers.Text() != fmt.Sprint(ours) {
			if differences++; differences <= 3 {
				fmt.Printf("%s\n%s\n  Kafka:    %s\n  Millrace: %v\n",
					strings.Join(since, "\n"), line, answers.Text(), ours)
			}
		}
	})
	fmt.Printf("decisions: seed %d, %d sets, %d allowed, %d denied, %d star-name, %d other differences\n",
		seed, sets, verdicts[true], verdicts[false], verdicts[starName(true)]+verdicts[starName(false)], differences)
	if err := jvm.Wait(); err != nil || differences == 0 {
		return err
	}
	return errors.New("acldiff: decisions differ")
}
