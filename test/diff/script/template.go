package script

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// Draw makes the text of a scene from a template, which is a file of one scene with choices:
//
//	<a|b|c>, <0..9>   one of them; they may be nested, also in what a let is short for
//	<x:a|b>, <x>      the same, and what was chosen last under that name
//	<+x>              one more than <x>, from 1 on
//	?? step ; step    so many lines are drawn from those that begin so, each the more often the more marks it has
//
// All other lines come first, in their order.
func Draw(template string, lines int, rng *rand.Rand) string {
	var f File
	var scene, pool []string
	for l := range strings.Lines(template) {
		l = strings.TrimSpace(l)
		if strings.HasPrefix(l, "let %") {
			f.let(l)
			continue
		}
		step := strings.TrimLeft(l, "?")
		for range len(l) - len(step) {
			pool = append(pool, strings.TrimSpace(step))
		}
		if step == l {
			scene = append(scene, l)
		}
	}
	for i := 0; i < lines && len(pool) > 0; i++ {
		scene = append(scene, pool[rng.IntN(len(pool))])
	}
	c := chooser{rng, map[string]string{}}
	text := f.expand(strings.Join(scene, "\n"))
	for at := choice.FindStringIndex(text); at != nil; at = choice.FindStringIndex(text) {
		text = text[:at[0]] + c.choose(text[at[0]+1:at[1]-1]) + text[at[1]:]
	}
	return strings.ReplaceAll(text, " ; ", "\n")
}

var (
	choice = regexp.MustCompile(`<[^<>]*>`)
	naming = regexp.MustCompile(`^(\w+):(.*)`)
	span   = regexp.MustCompile(`^(-?\d+)\.\.(-?\d+)$`)
)

type chooser struct {
	rng   *rand.Rand
	named map[string]string
}

func (c chooser) choose(of string) string {
	if chosen, known := c.named[of]; known {
		return chosen
	}
	if name, counts := strings.CutPrefix(of, "+"); counts {
		n, _ := strconv.Atoi(c.named[name])
		c.named[name] = strconv.Itoa(n + 1)
		return c.named[name]
	}
	if m := naming.FindStringSubmatch(of); m != nil {
		c.named[m[1]] = c.choose(m[2])
		return c.named[m[1]]
	}
	if m := span.FindStringSubmatch(of); m != nil {
		from, _ := strconv.Atoi(m[1])
		to, _ := strconv.Atoi(m[2])
		return strconv.Itoa(from + c.rng.IntN(to-from+1))
	}
	all := strings.Split(of, "|")
	return all[c.rng.IntN(len(all))]
}
