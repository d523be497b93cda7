package profile

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
)

// Property is the flag that takes any setting as name=value; its short form is -X.
const Property = "property"

// sources are the flags that say where further settings are.
var sources = []Option{
	{Name: "profile", Kind: "name", Usage: "connect as this profile says; see 'millrace profile'"},
	{Name: "command-config", Kind: "file", Usage: "client.properties of Kafka's tools or of librdkafka"},
	{Name: Property, Kind: "name=value", Usage: "one such property of the connection (repeatable)"},
}

// Options are the flags, in the order of the help.
func Options() []Option {
	return slices.DeleteFunc(slices.Concat(sources, options), func(o Option) bool { return o.Usage == "" })
}

// Flags are what a command line says about connecting. A copy does not change with the original.
type Flags struct {
	name, path               string
	named, file, extra, flag Settings
	emptyHostCheck           bool  // in extra, which has it as "none"
	err                      error // told later: the error of a flag quotes its value (P1)
	open                     func() (*Profile, error)
}

// Set takes the value of one of Options. An error is a *Problem.
func (f *Flags) Set(name, text string) error {
	var err error
	switch {
	case name == "profile" && text != "":
		f.name = text
		f.named, err = Load(text)
	case name == "command-config" && text != "":
		f.path = text
		f.file, err = readFile(text)
	case name == Property && text != "":
		f.err = cmp.Or(f.err, f.setProperty(text))
	default:
		f.flag = f.flag.clone()
		if name == "brokers" && f.flag[name] != "" {
			text = f.flag[name] + "," + text
		}
		if _, err := f.flag.set(name, text); err != nil {
			return err
		}
	}
	if err != nil {
		f.err = problem(name, "%v", err)
	}
	f.open = sync.OnceValues((*f).openNow)
	return nil
}

func (s Settings) clone() Settings {
	c := Settings{}
	maps.Copy(c, s)
	return c
}

func (f *Flags) setProperty(text string) error {
	name, value, found := strings.Cut(text, "=")
	if !found {
		return problem(Property, "want name=value")
	}
	if f.extra = f.extra.clone(); name == hostCheck {
		f.emptyHostCheck = value == ""
	}
	known, err := f.extra.set(name, value)
	if !known {
		return problem(Property, "%q is no setting of a connection; 'millrace profile settings' lists them", name)
	}
	return err
}

// Text is the value that a flag was given, without secrets.
func (f *Flags) Text(name string) string {
	switch name {
	case "profile":
		return f.name
	case "command-config":
		return f.path
	case Property:
		return f.extra.String()
	}
	return f.flag.Shown()[name]
}

// Over is base with the settings of the command line laid over it; the environment has no part. Here an empty
// value of -X always removes a setting: who wants the check of host names back must not get it turned off.
func (f *Flags) Over(base Settings) (Settings, error) {
	s := merge(base, f.named, f.file, f.extra, f.flag)
	if f.emptyHostCheck {
		delete(s, hostCheck)
	}
	return s, f.err
}

// Open is the profile of the command line, with secrets and nothing else from the environment: a load
// goes only where it was sent. Files are read once.
func (f *Flags) Open() (*Profile, error) {
	if f.open == nil {
		return f.openNow()
	}
	return f.open()
}

func (f Flags) openNow() (*Profile, error) {
	env, err := environment(func(o Option) bool { return o.Kind == "secret" })
	if err := cmp.Or(f.err, err); err != nil {
		return nil, err
	}
	if password := os.Getenv("LOADGEN_PASSWORD"); password != "" {
		env["password"] = password
	}
	return merge(f.named, f.file, env, f.extra, f.flag).Open()
}

// Ambient are the settings of the command line, of the whole environment and of the current profile.
func (f Flags) Ambient() (Settings, error) {
	for _, name := range []string{"profile", "command-config"} {
		if f.Text(name) == "" {
			_ = f.Set(name, os.Getenv(variable(name))) // fails by f.err
		}
	}
	env, err := environment(func(Option) bool { return true })
	if f.name == "" && f.path == "" && !merge(env, f.extra, f.flag).hasAny("brokers", "admin") { // P2
		_ = f.Set("profile", Current())
	}
	return merge(f.named, f.file, env, f.extra, f.flag), cmp.Or(f.err, err)
}

func variable(name string) string {
	return "MILLRACE_" + strings.ToUpper(strings.NewReplacer("-", "_", ".", "_").Replace(name))
}

func environment(wanted func(Option) bool) (Settings, error) {
	s := Settings{}
	for _, o := range options {
		if v := os.Getenv(variable(o.Name)); v != "" && wanted(o) {
			if _, err := s.set(o.Name, v); err != nil {
				return nil, problem(variable(o.Name), "%v", err)
			}
		}
	}
	return s, nil
}

// Name is a setting with the other ways to give it.
type Name struct {
	Name     string   `json:"name"`
	Variable string   `json:"variable"`
	Aliases  []string `json:"aliases"`
}

// Names are all settings.
func Names() (names []Name) {
	for _, o := range options {
		names = append(names, Name{o.Name, variable(o.Name), strings.Fields(o.aliases)})
	}
	return names
}
