package profile

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Profiles are kept as NAME.properties in millrace/profiles of the user's configuration directory.
const (
	extension   = ".properties"
	currentFile = "current"
)

// ErrNoProfile says that no profile has a name.
var ErrNoProfile = errors.New("there is no profile")

var validName = regexp.MustCompile(`^\w[\w.-]{0,99}$`)

func directory() (string, error) {
	dir, err := os.UserConfigDir()
	return filepath.Join(dir, "millrace", "profiles"), err
}

func pathOf(name, extension string) (string, error) {
	if !validName.MatchString(name) {
		return "", fmt.Errorf("%q is no name for a profile: want letters, digits, dots, hyphens, underscores", name)
	}
	dir, err := directory()
	return filepath.Join(dir, name+extension), err
}

// List returns the names of the stored profiles.
func List() (names []string) {
	dir, err := directory()
	if err != nil {
		return nil
	}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if name, is := strings.CutSuffix(e.Name(), extension); is && validName.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

// Load reads a stored profile, or fails with ErrNoProfile.
func Load(name string) (Settings, error) {
	path, err := pathOf(name, extension)
	if err != nil {
		return nil, err
	}
	s, err := readFile(path)
	return s, missing(name, err)
}

func missing(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w %s: see 'millrace profile list'", ErrNoProfile, name)
	}
	return err
}

var escaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`, "\f", `\f`, " ", `\ `)

// Save stores a profile, with absolute paths so that it holds in any directory.
func Save(name string, s Settings) (err error) {
	var text strings.Builder
	for _, setting := range slices.Sorted(maps.Keys(s)) {
		value := s[setting]
		if find(setting).Kind == "file" {
			if value, err = filepath.Abs(value); err != nil {
				return err
			}
		}
		fmt.Fprintf(&text, "%s=%s\n", setting, escaper.Replace(value))
	}
	return replace(name, extension, text.String())
}

// replace writes a file of the store whole or not at all, for its owner alone (P4).
func replace(name, extension, text string) error {
	path, err := pathOf(name, extension)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(path), ".new-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// Delete removes a stored profile; if it was the current one, none is.
func Delete(name string) error {
	path, err := pathOf(name, extension)
	if err == nil && Current() == name {
		err = Use("")
	}
	if err != nil {
		return err
	}
	return missing(name, os.Remove(path))
}

// Use makes a profile the current one; "" is none.
func Use(name string) error {
	if name != "" {
		if _, err := Load(name); err != nil {
			return err
		}
	}
	return replace(currentFile, "", name+"\n")
}

// Current is the name of the current profile, or "".
func Current() string {
	path, err := pathOf(currentFile, "")
	if err != nil {
		return ""
	}
	name, _ := os.ReadFile(path)
	return strings.TrimSpace(string(name))
}
