package workload

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/internal/typo"
)

// Option is one option: its name on the command line and in YAML, and how it is read and written.
type Option struct {
	Name  string
	Kind  string // of the value, for the help: "int", "duration", "bytes" …
	Modes []Mode // where it has a meaning; none: everywhere
	Usage string
	field any // of the load that the table was made for: a value, or a pointer that textOf and set know
}

// value is a field with a text form of its own.
type value interface {
	Set(text string) error
	String() string
}

// For says whether the option has a meaning in a mode.
func (o *Option) For(m Mode) bool { return len(o.Modes) == 0 || slices.Contains(o.Modes, m) }

// Bool says that it may stand without a value on the command line.
func (o *Option) Bool() bool { return o.Kind == "bool" }

// of is the option of a load.
func (o *Option) of(w *Workload) any {
	list := w.options()
	return list[slices.IndexFunc(list, func(x Option) bool { return x.Name == o.Name })].field
}

// Text is the option's value in w.
func (o *Option) Text(w *Workload) string { return textOf(o.of(w)) }

// Set gives the option of w a new value.
func (o *Option) Set(w *Workload, text string) error {
	if err := set(o.of(w), text); err != nil {
		return &Problem{Option: o.Name, Why: fmt.Sprintf("%q: %v", text, err)}
	}
	return nil
}

// Options is the table of all options, in the order of the help.
func Options() []Option { return new(Workload).options() }

// Find returns the option of a name.
func Find(name string) (Option, bool) {
	list := Options()
	i := slices.IndexFunc(list, func(o Option) bool { return o.Name == name })
	if i < 0 {
		return Option{}, false
	}
	return list[i], true
}

// Set gives the option of that name a new value.
func (w *Workload) Set(name, text string) error {
	o, ok := Find(name)
	if !ok {
		return &Problem{Option: name, Why: "there is no such option" + nearest(name)}
	}
	return o.Set(w, text)
}

// Map is every option that has a meaning in the mode, with its value as text, number or truth;
// secrets are hidden.
func (w *Workload) Map() map[string]any {
	out := map[string]any{"mode": string(w.Mode)}
	for _, o := range w.options() {
		if !o.For(w.Mode) {
			continue
		}
		switch v := o.field.(type) {
		case *int:
			out[o.Name] = int64(*v)
		case asked:
			out[o.Name] = int64(*v.to)
		case *int64:
			out[o.Name] = *v
		case *bool:
			out[o.Name] = *v
		case *float64:
			out[o.Name] = *v
		default:
			out[o.Name] = textOf(v)
		}
	}
	w.mapConnection(out)
	if len(w.Notes) > 0 {
		out["notes"] = slices.Clone(w.Notes)
	}
	return out
}

// nearest suggests an option that was meant; "" when none is near.
func nearest(name string) string {
	var known []string
	for _, o := range Options() {
		known = append(known, o.Name)
	}
	if meant := typo.Meant(name, known); meant != "" {
		return "; did you mean " + meant + "?"
	}
	return ""
}

// textOf is a field's value as it is written.
func textOf(field any) string {
	switch v := field.(type) {
	case value:
		return v.String()
	case *float64:
		return formatFloat(*v)
	case *[]string:
		return strings.Join(*v, ",")
	}
	return fmt.Sprint(reflect.ValueOf(field).Elem())
}

// set reads it.
func set(field any, text string) (err error) {
	switch v := field.(type) {
	case value:
		return v.Set(text)
	case *string:
		*v = text
	case *bool:
		if *v, err = strconv.ParseBool(text); err != nil {
			return errors.New("want true or false")
		}
	case *int:
		n, err := ParseCount(text)
		if err != nil || n != float64(int32(n)) || n < 0 {
			return errors.New("want a number, 0 or more")
		}
		*v = int(n)
	case *int64:
		n, err := ParseCount(text)
		if err != nil || n < 0 || n > 1e15 || n != float64(int64(n)) {
			return errors.New("want a number, 0 or more, as 1000000, 1000k or 1M")
		}
		*v = int64(n)
	case *uint64:
		if *v, err = strconv.ParseUint(text, 10, 64); err != nil {
			return errors.New("want a number")
		}
	case *float64:
		if *v, err = ParseCount(text); err != nil || *v < 0 {
			return errors.New("want a number, 0 or more")
		}
	case *time.Duration:
		if *v, err = time.ParseDuration(text); err != nil || *v < 0 || *v > 1000*time.Hour {
			return errors.New("want a time with its unit, as 500ms, 30s or 15m")
		}
	case *[]string:
		*v = nil
		for part := range strings.SplitSeq(text, ",") {
			if part = strings.TrimSpace(part); part != "" {
				*v = append(*v, part)
			}
		}
	}
	return nil
}

// asked is a number of which it matters whether it was asked for.
type asked struct {
	to    *int
	asked *bool
}

func (v asked) String() string { return textOf(v.to) }
func (v asked) Set(text string) error {
	*v.asked = true
	return set(v.to, text)
}

type (
	configValue map[string]string
	bytesValue  int
	hugeValue   int64
	acksValue   int16
)

func (v *configValue) String() string {
	parts := []string{}
	for _, k := range slices.Sorted(maps.Keys(*v)) {
		parts = append(parts, k+"="+(*v)[k])
	}
	return strings.Join(parts, ",")
}

// Set adds entries; a value with a comma in it is one whose next part has no "=".
func (v *configValue) Set(text string) error {
	if *v == nil {
		*v = configValue{}
	}
	last := ""
	for part := range strings.SplitSeq(text, ",") {
		k, val, ok := strings.Cut(part, "=")
		switch {
		case strings.TrimSpace(part) == "":
		case ok && strings.TrimSpace(k) != "":
			last = strings.TrimSpace(k)
			(*v)[last] = strings.TrimSpace(val)
		case last != "":
			(*v)[last] += "," + part
		default:
			return errors.New("want name=value, separated by commas")
		}
	}
	return nil
}

func (v *bytesValue) String() string { return formatBytes(int64(*v)) }
func (v *bytesValue) Set(text string) error {
	n, err := ParseBytes(text)
	if err != nil || n > 1<<31-1 {
		return errors.New("want bytes, as 100, 64KiB or 1MB, at most 2GiB")
	}
	*v = bytesValue(n)
	return nil
}

func (v *hugeValue) String() string { return formatBytes(int64(*v)) }
func (v *hugeValue) Set(text string) error {
	n, err := ParseBytes(text)
	*v = hugeValue(n)
	return err
}

// parsed is a field with a parser and a printer of its own.
type parsed[T fmt.Stringer] struct {
	to    *T
	parse func(string) (T, error)
}

func (p parsed[T]) String() string { return (*p.to).String() }
func (p parsed[T]) Set(text string) error {
	v, err := p.parse(text)
	if err == nil {
		*p.to = v
	}
	return err
}

// oneOf is a text of a fixed list.
type oneOf struct {
	to   *string
	list []string
}

func (o oneOf) String() string { return *o.to }
func (o oneOf) Set(text string) error {
	if !slices.Contains(o.list, text) {
		return errors.New("want one of " + strings.Join(o.list, ", "))
	}
	*o.to = text
	return nil
}

func (v *acksValue) String() string {
	if int16(*v) == AcksAll {
		return "all"
	}
	return strconv.Itoa(int(*v))
}

func (v *acksValue) Set(text string) error {
	switch text {
	case "1":
		*v = acksValue(AcksLeader)
	case "all", "-1":
		*v = acksValue(AcksAll)
	case "0":
		*v = acksValue(AcksNone)
	default:
		return errors.New("want 0, 1 or all")
	}
	return nil
}
