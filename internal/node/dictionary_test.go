//go:build integration || long

package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// A node can compress values in memory with a dictionary, which it reads from
// Options.DictionaryFile in the file system Options.SettingsFS. These tests restart a standalone
// node on an in-memory disk with different dictionary files. open starts the node and loads its
// data, and bubble.Test supplies a simulated clock.

const dictionaryCopyPath = "data/DICTIONARY"

// dictionaryOptions returns options whose settings file system contains two compression
// dictionaries, named "a" and "b", and a map from each name to the dictionary's ID.
func dictionaryOptions(t *testing.T, disk vfs.FS) (Options, map[string]string) {
	o := smallOptions(disk, wal.Always)
	o.SettingsFS = vfs.NewMem()
	ids := map[string]string{}
	for _, name := range []string{"a", "b"} {
		d, _ := compression.NewDictionary([]byte(strings.Repeat(name, 1000)))
		if err := vfs.ReplaceFile(o.SettingsFS, name, string(d.File())); err != nil {
			t.Fatal(err)
		}
		ids[name] = d.ID()
	}
	return o, ids
}

// The node keeps a copy of its compression dictionary in the data directory and uses it when the
// configured file is missing or corrupt. Each step restarts the node on the same disk.
func TestDictionary_FallsBackToItsCopy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		o, ids := dictionaryOptions(t, disk)
		// corrupt returns a function that replaces a file with a few bytes that are not a valid
		// dictionary.
		corrupt := func(fs vfs.FS, path string) func() {
			return func() { _ = vfs.ReplaceFile(fs, path, "VegaDict") }
		}
		// In each step, before corrupts a file, file is the configured dictionary, and problem is
		// part of the expected warning. An empty field means none.
		for i, step := range []struct {
			before      func()
			file        string
			uses, saved string // the dictionary in use, and the one in the saved copy
			problem     string
		}{
			{file: "missing", problem: "without a dictionary"},
			{file: "a", uses: "a", saved: "a"},
			// The configured file is missing, so the node uses the copy that the previous step
			// saved.
			{file: "missing", uses: "a", saved: "a", problem: "uses the copy"},
			{before: corrupt(o.SettingsFS, "c"), file: "c", uses: "a", saved: "a", problem: "corrupt"},
			{file: "b", uses: "b", saved: "b"},
			// Neither the configured file nor the copy is usable.
			{before: corrupt(disk, dictionaryCopyPath), file: "missing", problem: "without a dictionary"},
			{file: "b", uses: "b", saved: "b"},
			// With no dictionary configured, the node must remove the copy and any leftover
			// temporary file.
			{before: corrupt(disk, dictionaryCopyPath+".tmp")},
		} {
			if step.before != nil {
				step.before()
			}
			o.DictionaryFile = step.file
			n := open(t, o)
			closeNode(t, n)
			uses, _ := strings.CutPrefix(n.Compression(), "using dictionary ")
			if n.dictionary == nil {
				uses = ""
			}
			saved := ""
			if d, err := compression.ReadDictionary(disk, dictionaryCopyPath); err == nil {
				saved = d.ID()
			}
			if uses != ids[step.uses] || saved != ids[step.saved] || n.set.Memory.Compresses() != (step.file != "") {
				t.Errorf("step %d: compression is %s and the copy is %q, want %+v", i, n.Compression(), saved, step)
			}
			if got := n.dictionaryProblem; !strings.Contains(got, step.problem) || (got == "") != (step.problem == "") {
				t.Errorf("step %d: dictionaryProblem = %q, want it to contain %q", i, got, step.problem)
			}
		}
		if names, _ := disk.List("data"); strings.Contains(strings.Join(names, " "), "DICTIONARY") {
			t.Errorf("with no dictionary configured, the data directory contains %v, want no DICTIONARY file", names)
		}

		o.DictionaryFile = "a"
		closeNode(t, open(t, o))
		disk.SetLimit(disk.Used())
		// The disk is now full, so the copy cannot be updated. The outdated copy must not remain.
		o.DictionaryFile = "b"
		closeNode(t, open(t, o))
		if d, err := compression.ReadDictionary(disk, dictionaryCopyPath); err == nil && d.ID() == ids["a"] {
			t.Error("the copy still holds dictionary a after switching to b on a full disk, want it removed")
		}
	})
}

// If the operator removes the dictionary and the data then does not fit in memory, the error must
// point to the copy, and the node must be able to start with that copy.
func TestDictionary_IsKeptIfTheDataDoesNotFitWithoutIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, ids := dictionaryOptions(t, vfs.NewMem())
		o.Partitions = 2
		o.LogSegmentBytes = 1 << 20
		o.DictionaryFile = "a"
		n := open(t, o)
		// Create a list at the key firstBacklog that holds backlogBytes (12 MiB) in elements of
		// jobBytes each.
		pushBacklog(firstBacklog, submitTo(t, n))
		closeNode(t, n)

		// Restart without the dictionary, and with memory for only half of the uncompressed list.
		o.Budget = budgetWith(backlogBytes / 2)
		o.DictionaryFile = ""
		n, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		err = n.Load(t.Context())
		closeNode(t, n)
		if !errors.Is(err, ErrDataDoesNotFit) || !strings.Contains(err.Error(), dictionaryCopyPath) {
			t.Fatalf("Load() = %v, want ErrDataDoesNotFit with the path of the copy", err)
		}

		// Configure the copy as the dictionary. The whole list must now fit in the same budget.
		o.SettingsFS = o.FS
		o.DictionaryFile = dictionaryCopyPath
		n = open(t, o)
		defer closeNode(t, n)
		if got := lengths(n)[firstBacklog]; got != backlogBytes/jobBytes || n.dictionary.ID() != ids["a"] {
			t.Errorf("after restarting with the copy, compression is %s and the list has %d jobs; want "+
				"dictionary a and %d jobs",
				n.Compression(), got, backlogBytes/jobBytes)
		}
	})
}
