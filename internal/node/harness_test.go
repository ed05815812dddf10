//go:build integration || long

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file contains the helpers for tests of a single node. Most tests run a node on an in-memory
// disk, apply the same writes to the node and to a model, and compare the two after a restart. The
// helpers for clusters are in peers_test.go.

// smallOptions returns the options for a standalone node with four partitions, whose log segments
// fill up after a few hundred writes.
func smallOptions(fs vfs.FS, policy wal.SyncPolicy) Options {
	return Options{
		Commands: types.Table(), Machine: Machine{FS: fs}, Dir: "data", Partitions: 4, Durability: policy,
		LogSegmentBytes: 32 << 10, MaxRecordBytes: 8 << 10, LogQueueBytes: 64 << 10, SnapshotKeep: 2,
	}
}

// open opens and loads a node, and fails the test if either step fails.
func open(t testing.TB, o Options) *Node {
	t.Helper()
	n, err := Open(o)
	if err != nil {
		t.Fatalf("Open failed: %v", err)
	}
	if err := n.Load(t.Context()); err != nil {
		n.Close()
		t.Fatalf("Load failed: %v", err)
	}
	return n
}

// A mutation is one atomic write in a test workload. It holds the log entries to submit to the
// node, and a function that applies the same change to the model, which is a map of the expected
// keys and values.
type mutation struct {
	text  string
	model func(map[string]string)
	ops   map[int][]byte // encoded entries, by partition number
	// counts holds the number of ops in each entry.
	counts map[int]int
}

// add appends an op on key to the mutation's entry for the partition that owns key.
func (m *mutation) add(n *Node, key string, encode func(dst []byte) []byte) {
	p := n.set.Partition([]byte(key)).Number
	if m.ops[p] == nil {
		m.ops[p] = command.Begin(nil)
	}
	m.ops[p] = encode(m.ops[p])
	m.counts[p]++
	command.SetCount(m.ops[p], m.counts[p])
}

// randomMutation returns a mutation that consists of one or more puts, deletes and increments on a
// small set of keys. It may span several partitions.
func randomMutation(rng *rand.Rand, n *Node) *mutation {
	m := &mutation{ops: map[int][]byte{}, counts: map[int]int{}}
	var steps []func(map[string]string)
	// More than half of the mutations have one op, and the rest have up to six.
	for range 1 + rng.IntN(2)*rng.IntN(6) {
		key := fmt.Sprintf("key-%d", rng.IntN(40))
		counter := fmt.Sprintf("counter-%d", rng.IntN(5))
		value := strings.Repeat(string(rune('a'+rng.IntN(26))), rng.IntN(300))
		switch rng.IntN(4) {
		case 0, 1:
			m.add(n, key, func(d []byte) []byte {
				return command.AppendPut(d, []byte(key), []byte(value), command.PutOp{})
			})
			steps = append(steps, func(s map[string]string) { s[key] = value })
			m.text += fmt.Sprintf("put %s (%d bytes) ", key, len(value))
		case 2:
			m.add(n, key, func(d []byte) []byte { return command.AppendDelete(d, []byte(key), command.DeleteOp{}) })
			steps = append(steps, func(s map[string]string) { delete(s, key) })
			m.text += "delete " + key + " "
		case 3:
			m.add(n, counter, func(d []byte) []byte { return command.AppendIncr(d, []byte(counter), 1, 0) })
			steps = append(steps, func(s map[string]string) {
				v, _ := strconv.Atoi(s[counter])
				s[counter] = strconv.Itoa(v + 1)
			})
			m.text += "increment " + counter + " "
		}
	}
	m.model = func(s map[string]string) {
		for _, step := range steps {
			step(s)
		}
	}
	return m
}

// waiter is a result callback that sends on its channel when a write is acknowledged.
type waiter chan struct{}

func (waiter) Result(int, *command.Result) {}
func (w waiter) Done()                     { w <- struct{}{} }
func (waiter) Failed(error)                {}

// write submits m and waits until it is acknowledged. It retries while the log is busy.
func write(t testing.TB, n *Node, m *mutation) error {
	t.Helper()
	return writeAt(t, n, n.Now(), m)
}

// writeAt is like write, but uses now as the write's timestamp.
func writeAt(t testing.TB, n *Node, now int64, m *mutation) error {
	t.Helper()
	w := make(waiter, len(m.ops))
	var parts []partition.Part
	for _, p := range slices.Sorted(maps.Keys(m.ops)) {
		parts = append(parts, partition.Part{Partition: n.set.Partitions()[p], Entry: m.ops[p], Sink: w})
	}
	pos, err := n.set.Writer.SubmitAll(now, parts)
	for deadline := time.Now().Add(time.Minute); errors.Is(err, wal.ErrBusy) && time.Now().Before(deadline); {
		if err := n.set.Log.FlushLog(n.log.AppendedPos()); err != nil {
			return err
		}
		runtime.Gosched()
		pos, err = n.set.Writer.SubmitAll(now, parts)
	}
	if err != nil {
		return err
	}
	// A standalone write is acknowledged once its log position is safe. A Raft write is
	// acknowledged through the waiter, once for each partition.
	if pos != 0 || !n.Clustered() {
		return n.set.Log.AwaitSafe(t.Context(), pos)
	}
	for range parts {
		select {
		case <-w:
		case <-time.After(time.Minute):
			t.Fatal("a write was not acknowledged within a minute")
		}
	}
	return nil
}

// contents returns the node's keys and values in the format of canonical.
func contents(n *Node) string {
	all := map[string]string{}
	visit(n, func(e *store.Entry) { all[string(e.Key)] = string(e.Value) })
	return canonical(all)
}

// visit calls f at least once for every entry, including expired entries.
func visit(n *Node, f func(*store.Entry)) {
	for _, p := range n.set.Present() {
		for cursor := p.Table.Scan(0, 100, f); cursor != 0; {
			cursor = p.Table.Scan(cursor, 100, f)
		}
	}
}

// canonical formats m as sorted key=value lines, so that data sets can be compared as strings.
func canonical(m map[string]string) string {
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(m)) {
		fmt.Fprintf(&b, "%s=%s\n", k, m[k])
	}
	return b.String()
}

// snapshotNow writes snapshots of n's partitions and waits for them to finish.
func snapshotNow(t testing.TB, n *Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := n.snapshots.Write(ctx); err != nil {
		t.Fatalf("writing snapshots failed: %v", err)
	}
}

// put returns a mutation that sets one key.
func put(n *Node, key, value string, o command.PutOp) *mutation {
	m := &mutation{ops: map[int][]byte{}, counts: map[int]int{}, text: "put " + key}
	m.add(n, key, func(d []byte) []byte { return command.AppendPut(d, []byte(key), []byte(value), o) })
	m.model = func(s map[string]string) { s[key] = value }
	return m
}

func mustPut(t testing.TB, n *Node, key, value string) {
	t.Helper()
	if err := write(t, n, put(n, key, value, command.PutOp{})); err != nil {
		t.Fatalf("put %s failed: %v", key, err)
	}
}

func closeNode(t testing.TB, n *Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatalf("Close failed: %v", err)
	}
}

// fill applies count random mutations to both the node and model, and returns model.
func fill(t testing.TB, n *Node, rng *rand.Rand, count int, model map[string]string) map[string]string {
	t.Helper()
	for range count {
		m := randomMutation(rng, n)
		m.model(model)
		if err := write(t, n, m); err != nil {
			t.Fatalf("mutation %s failed: %v", m.text, err)
		}
	}
	return model
}

// checkRecovers starts a node on disk and checks that its contents equal want.
func checkRecovers(t testing.TB, disk vfs.FS, policy wal.SyncPolicy, want string) {
	t.Helper()
	n := open(t, smallOptions(disk, policy))
	got := contents(n)
	closeNode(t, n)
	if got != want {
		t.Fatalf("node recovered\n%s\nwant\n%s", got, want)
	}
}

// files returns the paths of the files with the given suffix in dir, which is relative to the data
// directory.
func files(t testing.TB, fs vfs.FS, dir, suffix string) (paths []string) {
	t.Helper()
	names, err := fs.List("data/" + dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, "data/"+dir+"/"+name)
		}
	}
	return paths
}

func readFile(t testing.TB, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// overwrite writes b to the file at offset off and syncs the file.
func overwrite(t testing.TB, fs vfs.FS, path string, off int64, b []byte) {
	t.Helper()
	f, err := fs.OpenReadWrite(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(b, off); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
}

// corruptFile flips a bit in the middle of a file.
func corruptFile(t testing.TB, fs vfs.FS, path string) {
	t.Helper()
	b := readFile(t, fs, path)
	at := len(b) / 2
	overwrite(t, fs, path, int64(at), []byte{b[at] ^ 4})
}

// startupError starts a node on disk and returns the error with which startup fails. It fails the
// test if the node starts.
func startupError(t testing.TB, disk vfs.FS) error {
	t.Helper()
	n, err := Open(smallOptions(disk, wal.Always))
	if err != nil {
		return err
	}
	err = n.Load(t.Context())
	if err == nil {
		t.Fatalf("startup succeeded, want an error; the node contains\n%s", contents(n))
	}
	if n.Ready() {
		t.Fatal("Ready() = true after a failed Load, want false")
	}
	closeNode(t, n)
	return err
}

// Keys returns the number of keys, including expired keys that have not been deleted yet.
func (n *Node) Keys() (keys int64) {
	if !n.Ready() {
		return 0
	}
	for _, p := range n.set.Present() {
		keys += int64(p.Table.Len())
	}
	return keys
}

// syncIfOnDisk makes all accepted writes durable.
func (n *Node) syncIfOnDisk(ctx context.Context) error {
	if n.dir == nil {
		return nil
	}
	return n.syncLog(ctx)
}
