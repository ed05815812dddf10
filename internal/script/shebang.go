package script

import (
	"bytes"
	"errors"
	"slices"
	"strings"
)

// Flags are the restrictions and permissions that a script declares in its first line:
//
//	#!lua flags=no-writes,allow-stale
type Flags struct {
	Declared       bool // there is such a line
	NoWrites       bool // the script must not write
	AllowOOM       bool // it may run when memory is full
	AllowStale     bool // it may run on a replica with old data
	NoCluster      bool // it refuses to run in a cluster
	AllowCrossSlot bool // it may use keys of several slots
}

// FlagsOf returns the flags in the first line of a script, or none if that line is invalid.
func FlagsOf(source []byte) Flags {
	firstLine := source[:bytes.IndexByte(source, '\n')+1]
	flags, _, _ := parseShebang(string(firstLine))
	return flags
}

// parseShebang returns the flags, and the source with an empty first line in their place.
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

// flagNames are the names of the flags, in the order in which Redis lists them.
var flagNames = []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// fields returns the flags in the order of flagNames.
func (f *Flags) fields() []*bool {
	return []*bool{&f.NoWrites, &f.AllowOOM, &f.AllowStale, &f.NoCluster, &f.AllowCrossSlot}
}

// set sets a flag and reports whether there is one with that name.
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
