package workload

import (
	"errors"
	"strings"

	"millrace/internal/profile"
)

// repeated stands between several properties, whose values may hold commas and lines.
const repeated = "\x00"

// Separator stands between several values of the option in one text.
func (o *Option) Separator() string {
	if o.Name == profile.Property {
		return repeated
	}
	return ","
}

// connectionOptions are those of package profile, but for the addresses, which a load has as fields.
func (w *Workload) connectionOptions() (list []Option) {
	for _, o := range profile.Options() {
		if o.Name != "brokers" && o.Name != "admin" {
			list = append(list, Option{o.Name, o.Kind, all, o.Usage, connectionValue{w, o.Name}})
		}
	}
	return list
}

type connectionValue struct {
	w    *Workload
	name string
}

func (v connectionValue) String() string { return v.w.Connection.Text(v.name) }

func (v connectionValue) Set(text string) error {
	for one := range strings.SplitSeq(text, repeated) {
		if p, wrong := errors.AsType[*profile.Problem](v.w.Connection.Set(v.name, one)); wrong {
			return errors.New(p.Why)
		}
	}
	s, _ := v.w.Connection.Over(nil) // Check tells what is wrong
	if brokers := s.Brokers(); len(brokers) > 0 && !v.w.brokersGiven {
		v.w.Brokers = brokers
	}
	return nil
}

// brokersValue wins over the brokers of a profile, whichever is set first.
type brokersValue struct{ w *Workload }

func (v brokersValue) String() string { return textOf(&v.w.Brokers) }

func (v brokersValue) Set(text string) error {
	v.w.brokersGiven = true
	return set(&v.w.Brokers, text)
}

// mapConnection notes how a load connected, wherever that was said.
func (w *Workload) mapConnection(out map[string]any) {
	s, _ := w.Connection.Over(nil)
	out["tls"], out["tls-insecure"], out["sasl"] = s.Encrypted(), s["tls-insecure"] == "true", "none"
	if s["sasl"] != "" {
		out["sasl"] = s["sasl"]
	}
}

func (c *checker) security() {
	_, err := c.w.Connection.Open()
	if p, wrong := errors.AsType[*profile.Problem](err); wrong {
		if _, isOption := Find(p.Option); isOption {
			c.find(p.Option, "%s", p.Why)
		} else {
			c.find(profile.Property, "%v", p)
		}
	}
}
