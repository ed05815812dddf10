//go:build unix && (integration || long)

package faults

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how a server handles a corrupt log. The tests kill the server, edit a copy of its
// data directory in memory (see files), write it back, and start the server again.
//
// The write-ahead log consists of segment files. A segment has a 4 KiB header, then log batches
// (records written together and closed by a checksummed commit record), and then zeros. A crash can
// tear only the end of the log, which is safe to discard because it was never acknowledged.
// Corruption before that point may affect acknowledged writes, so the server must not start.
//
// A clustertest.Node is a real server process. Start waits until it is ready, whereas Launch does
// not.

// seededRand returns the test's source of random choices and logs its seed.
func seededRand(t *testing.T) *rand.Rand {
	t.Helper()
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0xda3a))
}

// files holds the contents of a directory tree, keyed by relative path.
type files map[string]string

// readFiles reads all files under dir into memory.
func readFiles(t *testing.T, dir string) files {
	t.Helper()
	all := files{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		// A running server may have renamed the file since the directory was listed.
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		rel, _ := filepath.Rel(dir, path)
		if filepath.Dir(rel) == "history" && filepath.Ext(rel) == ".open" {
			// Skip these files, because every startup rebuilds them from the log.
			return err
		}
		all[rel] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// write replaces the contents of dir with f.
func (f files) write(t *testing.T, dir string) {
	t.Helper()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for rel, text := range f {
		path := filepath.Join(dir, rel)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// with returns a copy of f in which the file at the given path contains text.
func (f files) with(path, text string) files {
	clone := files{path: text}
	for name, text := range f {
		if name != path {
			clone[name] = text
		}
	}
	return clone
}

// glob returns the paths that match a pattern, sorted.
func (f files) glob(pattern string) []string {
	var names []string
	for name := range f {
		if ok, _ := filepath.Match(pattern, name); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// differences lists the files that differ between f and other. It returns an empty string if there
// are none.
func (f files) differences(other files) string {
	var changed []string
	for name, text := range f {
		if now, ok := other[name]; !ok || now != text {
			changed = append(changed, name)
		}
	}
	for name := range other {
		if _, ok := f[name]; !ok {
			changed = append(changed, name+" is new")
		}
	}
	return strings.Join(changed, ", ")
}

// flipBit returns text with one bit inverted in the byte at offset at.
func flipBit(text string, at int, bit int) string {
	b := []byte(text)
	b[at] ^= 1 << bit
	return string(b)
}

// runCheck runs "vega-server check" on dir and returns whether it succeeded, along with its output.
func runCheck(t *testing.T, dir string) (ok bool, output string) {
	t.Helper()
	out, err := exec.Command(clustertest.Server(t), "check", dir).CombinedOutput()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		t.Fatal(err)
	}
	return err == nil, string(out)
}

// checkStartupFails launches a stopped server and checks that it exits with an error that mentions
// all of names, without modifying the data directory. It does this twice, to show that a second
// attempt fails in the same way.
func checkStartupFails(t *testing.T, n *clustertest.Node, names ...string) {
	t.Helper()
	before := readFiles(t, n.DataDir)
	for range 2 {
		if err := n.Launch(); err != nil {
			t.Fatal(err)
		}
		code, err := n.ExpectExit(waitCtx(t))
		if err != nil {
			t.Fatal(err)
		}
		output := n.Log(1)
		if code != 1 || !strings.HasPrefix(output, "vega-server: ") {
			t.Errorf("exit code %d, want 1 and an error message; output: %s", code, output)
		}
		for _, name := range names {
			if !strings.Contains(output, name) {
				t.Errorf("the startup error does not mention %q: %s", name, output)
			}
		}
		if changed := before.differences(readFiles(t, n.DataDir)); changed != "" {
			t.Errorf("the failed startup modified these files: %s", changed)
		}
	}
}

// checkValues reads each key from n with a linearizable read and compares its value. An empty value
// means that the key must not exist.
func checkValues(t *testing.T, n *clustertest.Node, want map[string]string) {
	t.Helper()
	for key, value := range want {
		r, err := n.Get(waitCtx(t), key, wire.Linearizable)
		switch {
		case err != nil:
			t.Fatal(err)
		case value == "" && r.Status != wire.NotFound, value != "" && (r.Status != wire.OK || string(r.Body) != value):
			t.Errorf("Get(%s) = %s %.20q, want %.20q", key, r.Status, r.Body, value)
		}
	}
}

// startOneNode starts a one-node cluster and returns its node.
func startOneNode(t *testing.T, o clustertest.Options) *clustertest.Node {
	t.Helper()
	o.Nodes = 1
	return clustertest.Start(t, o).Node(1)
}

// mustPutAt writes a key through n and fails the test on error.
func mustPutAt(t *testing.T, n *clustertest.Node, key, value string) {
	t.Helper()
	if r, err := n.Put(waitCtx(t), key, value); err != nil || r.Status != wire.OK {
		t.Fatalf("Put(%s) = %s %s, %v; want OK", key, r.Status, r.Body, err)
	}
}

const firstSegment = "log/0000000000000001.wal"

// findBatch returns the byte range of the log batch in segment that contains text. A node may write
// batches of its own at any time, so a test cannot locate a batch by comparing the file before and
// after a write. See package wal for the file format.
func findBatch(t *testing.T, segment, text string) (begin, end int) {
	t.Helper()
	const commitMarker, commitBytes = "\x70\x17\x44\xc0", 32
	at := strings.Index(segment, text)
	if at < 0 {
		t.Fatalf("the log does not contain %q", text)
	}
	// Scan forward to the batch's commit record, which is 8-byte aligned and stores the length of
	// the records before it.
	for at -= at % 8; !strings.HasPrefix(segment[at:], commitMarker); at += 8 {
	}
	recordBytes := binary.LittleEndian.Uint32([]byte(segment[at+4 : at+8]))
	return at - int(recordBytes), at + commitBytes
}

// The last log batch is cut short at various offsets, as a torn write would leave it. The server
// must discard that batch, keep the earlier ones, and accept new writes that survive another
// restart.
func TestCorruption_ServerTruncatesOnlyATornLastRecord(t *testing.T) {
	t.Parallel()
	rng := seededRand(t)
	n := startOneNode(t, clustertest.Options{})
	mustPutAt(t, n, "before", "stays")
	mustPutAt(t, n, "last", "torn")
	n.Kill()
	intact := readFiles(t, n.DataDir)
	log := intact[firstSegment]
	begin, end := findBatch(t, log, "torn")
	// Ignore trailing zeros in the checksum. The segment is zero-filled, so they are present even
	// if they were never written.
	end = len(strings.TrimRight(log[:end], "\x00"))
	// Keep none of the batch, one byte, a random part, all but one byte, and all of it. With
	// -lasting, try every offset.
	cuts := []int{begin, begin + 1, begin + 2 + rng.IntN(end-begin-3), end - 1, end}
	if *lasting > 0 {
		cuts = nil
		for k := begin; k <= end; k++ {
			cuts = append(cuts, k)
		}
	}
	for _, k := range cuts {
		intact.with(firstSegment, log[:k]+strings.Repeat("\x00", len(log)-k)).write(t, n.DataDir)
		if ok, output := runCheck(t, n.DataDir); !ok {
			t.Errorf("log cut at offset %d in the batch at %d to %d: vega-server check failed: %s",
				k, begin, end, output)
		}
		if err := n.Start(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		want := map[string]string{"before": "stays", "last": ""}
		// Only the complete batch may be recovered.
		if k == end {
			want["last"] = "torn"
		}
		checkValues(t, n, want)
		mustPutAt(t, n, "after", "taken")
		if err := n.Restart(waitCtx(t)); err != nil {
			t.Fatal(err)
		}
		want["after"] = "taken"
		checkValues(t, n, want)
		n.Kill()
	}
}

// fillLog writes 40 keys to n and kills it. It returns the node's files, the byte ranges of two log
// batches of equal length, and the values written.
func fillLog(t *testing.T, n *clustertest.Node) (all files, one, two [2]int, values map[string]string) {
	t.Helper()
	values = map[string]string{}
	for i := range 40 {
		key := fmt.Sprint("key-", 10+i)
		values[key] = strings.Repeat(fmt.Sprint(i%10), 100)
		mustPutAt(t, n, key, values[key])
	}
	n.Kill()
	all = readFiles(t, n.DataDir)
	one[0], one[1] = findBatch(t, all[firstSegment], "key-15")
	two[0], two[1] = findBatch(t, all[firstSegment], "key-19")
	return all, one, two, values
}

// Corruption in the middle of the log must not be mistaken for a torn tail. Both the server and
// "vega-server check" must fail and name the corrupt file.
func TestCorruption_ServerRejectsACorruptLogAndNamesTheFile(t *testing.T) {
	t.Parallel()
	rng := seededRand(t)
	n := startOneNode(t, clustertest.Options{})
	all, one, two, values := fillLog(t, n)
	log := all[firstSegment]
	end := len(bytes.TrimRight([]byte(log), "\x00"))
	length := min(one[1]-one[0], two[1]-two[0])
	corruptions := map[string]string{
		"a batch copied over another": log[:two[0]] + log[one[0]:one[0]+length] + log[two[0]+length:],
		// These two cases overwrite the 512 bytes at offset 8 KiB, with zeros or with the sector at
		// 5 KiB.
		"a zeroed sector":             log[:8<<10] + strings.Repeat("\x00", 512) + log[8<<10+512:],
		"a duplicated sector":         log[:8<<10] + log[5<<10:5<<10+512] + log[8<<10+512:],
		"a bit flipped in the header": flipBit(log, rng.IntN(4096), rng.IntN(8)),
	}
	for range 3 {
		// Skip the 4 KiB header, and the last 1000 bytes, where corruption could pass for a torn
		// write.
		at := 4096 + rng.IntN(end-1000-4096)
		corruptions[fmt.Sprint("a bit flipped at offset ", at)] = flipBit(log, at, rng.IntN(8))
	}
	for name, segment := range corruptions {
		t.Log(name)
		all.with(firstSegment, segment).write(t, n.DataDir)
		path := filepath.Join(n.DataDir, firstSegment)
		checkStartupFails(t, n, path, "vega-server check")
		if ok, output := runCheck(t, n.DataDir); ok || !strings.Contains(output, path) {
			t.Errorf("vega-server check: ok = %v, want a failure that names the segment; output: %s", ok, output)
		}
	}
	all.write(t, n.DataDir)
	if err := n.Start(waitCtx(t)); err != nil {
		t.Fatal(err)
	}
	checkValues(t, n, values)
}
