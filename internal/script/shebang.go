package script

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// Flags holds the restrictions and permissions that a script declares in its shebang line:
//
//	#!lua flags=no-writes,allow-stale
type Flags struct {
	Declared       bool // the script has a shebang line
	NoWrites       bool // the script must not write
	AllowOOM       bool // may run when the memory limit has been reached
	AllowStale     bool // may run on a stale replica
	NoCluster      bool // must not run in a cluster
	AllowCrossSlot bool // may access keys in several slots
}

// FlagsOf returns the flags declared in a script's shebang line. It returns the zero value if the
// line is missing or invalid.
func FlagsOf(source []byte) Flags {
	firstLine := source[:bytes.IndexByte(source, '\n')+1]
	flags, _, _ := parseShebang(string(firstLine))
	return flags
}

// parseShebang returns a script's flags and its source with the shebang line blanked out, which
// preserves line numbers.
func parseShebang(source string) (Flags, string, error) {
	if !strings.HasPrefix(source, "#!") {
		return Flags{}, source, nil
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 {
		return Flags{}, "", errors.New("ERR Invalid script shebang")
	}
	words := strings.Fields(source[:end])
	if words[0] != "#!lua" {
		return Flags{}, "", errors.New("ERR Unexpected engine in script shebang: " + words[0])
	}
	f := Flags{Declared: true}
	for _, word := range words[1:] {
		names, ok := strings.CutPrefix(word, "flags=")
		if !ok {
			return Flags{}, "", errors.New("ERR Unknown lua shebang option: " + word)
		}
		for name := range strings.SplitSeq(names, ",") {
			if names != "" && !f.set(name) {
				return Flags{}, "", errors.New("ERR Unexpected flag in script shebang: " + name)
			}
		}
	}
	return f, source[end:], nil
}

// flagNames lists the flag names in the same order as Redis.
var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// fields returns pointers to the flags, in the order of flagNames.
func (f *Flags) fields() []*bool {
	return []*bool{&f.NoWrites, &f.AllowOOM, &f.AllowStale, &f.NoCluster, &f.AllowCrossSlot}
}

// set sets the named flag and reports whether the name is valid.
func (f *Flags) set(name string) bool {
	i := slices.Index(flagNames, name)
	if i >= 0 {
		*f.fields()[i] = true
	}
	return i >= 0
}

// Names returns the names of the flags that are set.
func (f *Flags) Names() (names []string) {
	for i, set := range f.fields() {
		if *set {
			names = append(names, flagNames[i])
		}
	}
	return names
}
