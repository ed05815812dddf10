package undo

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests the replay, which rebuilds selected keys from a snapshot and the change log while
// loading as little else as possible. The tests execute real commands to produce a log, replay it,
// and compare the result with the data that the commands left behind.

// journal is a fake Source that executes commands and serves the resulting change log records. It
// has a single partition until split is called.
type journal struct {
	Source
	*commandtest.Executor
	t        *testing.T
	effects  command.Effects
	logs     [2][]changelog.Record
	base     changelog.BaseSnapshot
	snapshot bytes.Buffer
	splitAt  uint16
	lag      int64 // delay between a record's ops and its commit, in milliseconds
}

func newJournal(t *testing.T) *journal {
	j := &journal{Executor: commandtest.New(t, types.Table(), 2), t: t, splitAt: ring.Slots}
	j.Applier.SetEffects(&j.effects)
	return j
}

func (j *journal) partitionOf(key string) int { return int(ring.Slot([]byte(key)) / j.splitAt) }

// commit calls execute and appends its effects to the logs of the given partitions.
func (j *journal) commit(execute func(), partitions ...int) {
	j.effects = command.Effects{}
	j.effects.Reset(j.Now + j.lag)
	execute()
	for _, p := range partitions {
		r := changelog.Record{Index: j.Index, Time: j.Now + j.lag, Ops: j.effects.Ops, AllKeys: j.effects.AllKeys}
		if !r.Empty() {
			j.logs[p] = append(j.logs[p], r)
		}
	}
}

// do executes the commands as a single transaction in partition 0. An argument HUGE is replaced
// with an 8 MiB string.
func (j *journal) do(lines ...string) {
	j.commit(func() {
		for _, line := range lines {
			args := resp.Args(strings.Fields(line)...)
			if at := slices.Index(strings.Fields(line), "HUGE"); at >= 0 {
				args[at] = bytes.Repeat([]byte("x"), 8<<20)
			}
			if reply := j.Run(args); reply[0] == '-' {
				j.t.Fatalf("%s = %q, want no error", line, reply)
			}
		}
	}, 0)
}

// applyToAll commits a flush or swap op to every partition.
func (j *journal) applyToAll(op []byte) {
	// ring.Slots/j.splitAt is the number of partitions: 1 before the split and 2 after it.
	partitions := []int{0, 1}[:ring.Slots/j.splitAt]
	j.Entry = append(command.Begin(nil), op...)
	j.commit(func() { j.Apply(nil) }, partitions...)
}

// takeSnapshot captures the current data as the base snapshot for later replays.
func (j *journal) takeSnapshot() {
	view := j.Data.NewView()
	defer view.Close()
	j.Index++
	j.base = changelog.BaseSnapshot{Cursor: changelog.Cursor{Index: j.Index}, Time: j.Now}
	meta := snapshot.Meta{Group: 1, Index: j.Index, Timestamp: j.Now, Partitions: 1}
	if _, err := snapshot.Encode(j.t.Context(), &j.snapshot, meta, view); err != nil {
		j.t.Fatal(err)
	}
}

// split moves the upper half of the slots to a new partition 1.
func (j *journal) split() {
	j.Index++
	j.splitAt = ring.Slots / 2
	r := changelog.Record{Index: j.Index, Time: j.Now, Split: changelog.Split{Into: 1, At: j.splitAt}}
	j.logs[0] = append(j.logs[0], r)
}

// Read returns a page of up to three records. Large ops are decoded lazily.
func (j *journal) Read(_ context.Context, partition int, after uint64) (changelog.Page, error) {
	page := changelog.Page{After: after, Last: after}
	for _, r := range j.logs[partition] {
		if r.Index > after && len(page.Records) < 3 {
			page.Records = append(page.Records, r)
			page.Last = r.Index
		}
	}
	encoded := page.Append(nil)
	if len(encoded) <= changelog.LargeOpsBytes {
		return page, nil
	}
	return changelog.DecodePageLazily(bytes.NewReader(encoded), 0, int64(len(encoded)))
}

type snapshotFile struct{ *bytes.Reader }

func (f snapshotFile) Size() (int64, error) { return f.Reader.Size(), nil }
func (snapshotFile) Close() error           { return nil }
func (snapshotFile) Name() string           { return "base" }

func (j *journal) OpenBase(context.Context, changelog.BaseSnapshot) (snapshot.File, error) {
	return snapshotFile{bytes.NewReader(j.snapshot.Bytes())}, nil
}

// contents returns a comparable description of each selected, unexpired key in table.
func (j *journal) contents(table *store.Table, only Selection) map[string]string {
	all := map[string]string{}
	view := table.NewView()
	defer view.Close()
	for batch := view.Next(nil); len(batch) > 0; batch = view.Next(batch) {
		for _, e := range batch {
			if only.Has(e.Key) && !command.Expired(e.ExpireAt, max(j.Now+j.lag, only.ExpiredBy)) {
				all[string(e.Key)] += fmt.Sprintf("%d %d %.99q %d", e.Kind, e.ExpireAt, e.Value, len(e.Value))
			}
		}
	}
	return all
}

// replay replays the selected keys and returns an error if the result differs from the executor's
// data. free is used as Past.FreeMemory.
func (j *journal) replay(only Selection, free func() int64) error {
	j.t.Helper()
	past := &Past{Source: j, FreeMemory: free}
	past.Roots = 1
	past.Bases = []changelog.BaseSnapshot{j.base}
	past.Ends = changelog.Position{{Index: j.Index}, {Partition: 1, Index: j.Index}}[:ring.Slots/j.splitAt]
	plan, err := past.Plan(j.t.Context(), Latest())
	if err != nil {
		return err
	}
	table := store.New(store.Options{})
	defer table.Close()
	if err := plan.newWriter(sinkOutput{table.LoadAll}, only).fromBase(j.t.Context(), j.base); err != nil {
		return err
	}
	if got, want := j.contents(table, only), j.contents(j.Data, only); !maps.Equal(got, want) {
		return fmt.Errorf("replayed keys = %q, want %q", got, want)
	}
	return nil
}

// TestReplay_FreesKeysAsTheyExpire writes 400 keys of 10 KB, one per millisecond, and replays them
// without any free memory, which limits the replay to about 1 MiB. That is enough only if
// short-lived keys are freed along the way.
func TestReplay_FreesKeysAsTheyExpire(t *testing.T) {
	for _, ttl := range []string{"5", "5000"} {
		j := newJournal(t)
		for i := range 400 {
			j.Now++
			j.do(fmt.Sprint("SET ", i, " x"), fmt.Sprint("PEXPIRE ", i, " ", ttl))
			// A later write means that the expiry time is not final, so the replay has to load the
			// key.
			j.do(fmt.Sprint("APPEND ", i, " ", strings.Repeat("x", 10_000)))
		}
		// With a TTL of 5 ms, only about five keys exist at a time. With 5000 ms, all 400 do.
		fits := ttl == "5"
		if err := j.replay(Selection{}, func() int64 { return 0 }); (err == nil) != fits {
			t.Errorf("replay of 4 MB of keys with a TTL of %s ms and no free memory = %v, want success: %v",
				ttl, err, fits)
		}
	}
}
