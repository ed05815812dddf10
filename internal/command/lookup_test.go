package command

import (
	"bytes"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests Table.Lookup, which maps the first word of a request to the command's definition
// (its Spec). theTable is the table of all commands, which TestMain sets up. property.Check runs a
// function many times, with random inputs drawn by package rapid.

func TestLookup_IsCaseInsensitive(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		want := rapid.SampledFrom(theTable.All()).Draw(t, "command")
		name := []byte(want.Name)
		for i := range name {
			if rapid.Bool().Draw(t, "upper") {
				name[i] = bytes.ToUpper(name[i : i+1])[0]
			}
		}
		if got := theTable.Lookup(name); got != want {
			t.Fatalf("Lookup(%q) = %v, want %v", name, got, want)
		}
	})
}

// This test mutates command names at random, and checks that Lookup succeeds only if the result is
// still the name of a command.
func TestLookup_OnlyCommandsAreFound(t *testing.T) {
	names := map[string]bool{}
	for _, s := range theTable.All() {
		names[s.Name] = true
	}
	property.Check(t, func(t *rapid.T) {
		name := []byte(rapid.SampledFrom(theTable.All()).Draw(t, "command").Name)
		switch rapid.IntRange(0, 3).Draw(t, "damage") {
		case 0:
			name[rapid.IntRange(0, len(name)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
		case 1:
			name = append(name, rapid.Byte().Draw(t, "byte"))
		case 2:
			name = name[:len(name)-1]
		case 3:
			name = rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "name")
		}
		got := theTable.Lookup(name)
		// ToLower maps a few non-ASCII letters, such as the Kelvin sign, to ASCII. Lookup must not.
		if want := names[strings.ToLower(string(name))] && isASCII(name); want != (got != nil) {
			t.Fatalf("Lookup(%q) = %v, want found = %v", name, got, want)
		}
	})
}

func isASCII(b []byte) bool { return bytes.IndexFunc(b, func(r rune) bool { return r >= 0x80 }) < 0 }

// Every ID from 0 to MaxID must belong to a command or subcommand, so that IDs can index a slice.
func TestLookup_IDsAreDense(t *testing.T) {
	topLevel := 0
	for id := range theTable.MaxID() + 1 {
		s := theTable.ByID(uint16(id))
		if int(s.ID) != id {
			t.Fatalf("ByID(%[3]d) returned %[1]s, whose ID is %[2]d", s.FullName(), s.ID, id)
		}
		if s.Parent == nil {
			topLevel++
		}
	}
	if topLevel != len(theTable.All()) {
		t.Fatalf("ByID returned %d top-level commands, want %d, as returned by All", topLevel, len(theTable.All()))
	}
}

func TestLookup_DoesNotAllocate(t *testing.T) {
	names := [][]byte{[]byte("GET"), []byte("pExpireTime"), []byte("nosuch"), nil, []byte("averylongnamethatisnocommand")}
	if allocs := testing.AllocsPerRun(100, func() {
		for _, name := range names {
			theTable.Lookup(name)
		}
	}); allocs != 0 {
		t.Fatalf("Lookup made %v allocations per run, want 0", allocs)
	}
}

func BenchmarkLookup(b *testing.B) {
	for _, name := range []string{"GET", "set", "MGet", "PEXPIRETIME", "nosuch"} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			word := []byte(name)
			for b.Loop() {
				theTable.Lookup(word)
			}
		})
	}
}
