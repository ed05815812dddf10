package engine_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A logModel applies a node's log to empty tables, one entry at a time and without runs. Whatever
// anybody has observed on the node must match it.
type logModel struct {
	*testing.T
	store.Observation
	groups      [2]*statemachine.Group
	tables      [2]*store.Table
	checkpoints []checkpoint // not reached yet
	results     []string     // of the current entry

	writes  []string              // signatures, in log order
	records [2][]changelog.Record // of each partition
	events  map[string][]string   // by key name
	watched []string
}

// A checkpoint is the checksum of a partition's keys, including their versions, at a log index.
type checkpoint struct {
	partition int
	index     uint64
	time      int64
	sum       uint64
}

// takeCheckpoints reads all partitions as a backup does.
func takeCheckpoints(h *harness.Harness) (all []checkpoint) {
	for _, view := range h.Node.PartitionSet().BackupViews() {
		sum, _ := store.Checksum(view.Next, view.Meta.Timestamp, func() error { return nil })
		view.Close()
		all = append(all, checkpoint{view.Partition, view.Meta.Index, view.Meta.Timestamp, sum})
	}
	return all
}

func keyName(db int, key string) string { return fmt.Sprintf("__keyspace@%d__:%s", db, key) }

func storedKeyName(stored []byte) string {
	db, key := database.Split(stored)
	return keyName(db, string(key))
}

// signature describes a write by the first key of each command and by their replies.
func signature(keys []string, replies string) string { return fmt.Sprintf("%s: %q", keys, replies) }

// check compares everything that was observed with the model.
func (x *traffic) check() {
	if x.runs.overlaps.Load() == 0 {
		x.Error("no runs overlapped")
	}
	events := map[string][]string{}
	if x.subscriber != nil {
		for _, m := range takeMessages(x.subscriber, x.h.Connect()) {
			events[m.channel] = append(events[m.channel], m.payload)
		}
	}
	m := checkNode(x.T, x.h, x.disk, x.backups, x.acknowledged)
	if !slices.Equal(x.watched, m.watched) {
		x.Errorf("the watch delivered %q, want %q", x.watched, m.watched)
	}
	if x.subscriber != nil {
		m.checkEvents(events)
	}
	allEvents := slices.Concat(slices.Collect(maps.Values(m.events))...)
	if !slices.Contains(allEvents, "expired") || slices.Contains(allEvents, "evicted") != x.evicts {
		x.Error("the traffic did not cause the intended expiry and eviction")
	}
	for i, c := range x.crashes {
		x.Run(fmt.Sprint("restart ", i), func(t *testing.T) {
			options := x.options
			options.FS = c.disk
			checkNode(t, harness.New(t, options), c.disk, nil, c.acknowledged)
		})
	}
}

// checkNode builds the model of an idle node, and compares it with the node's keys and change log, with
// earlier checkpoints, and with the clients' replies.
func checkNode(
	t *testing.T, h *harness.Harness, disk *vfs.Mem, earlier []checkpoint, acknowledged [trafficClients][]string,
) *logModel {
	set := h.Node.PartitionSet()
	last := takeCheckpoints(h)
	m := &logModel{T: t, checkpoints: slices.Concat(earlier, last), events: map[string][]string{}}
	m.Begin(m)
	m.Interest(1)
	for number, p := range set.Present() {
		m.groups[number] = statemachine.NewGroup(types.Table(), uint32(number+1), statemachine.State{})
		m.tables[number] = store.New(store.Options{Observation: &m.Observation})
		defer m.tables[number].Close()
		if err := set.Log.AwaitSafe(t.Context(), p.Latest()); err != nil {
			t.Fatal(err)
		}
	}
	log, err := wal.Open(wal.Options{FS: disk.CrashClone(nil), Dir: "data/log", SegmentBytes: 1 << 20,
		MaxRecordBytes: 1 << 10}, m.apply)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if missing := slices.DeleteFunc(m.checkpoints, func(c checkpoint) bool { return c.index == 0 }); len(missing) > 0 {
		t.Errorf("the log does not reach the checkpoints %v", missing)
	}
	m.checkReplies(acknowledged)
	for _, end := range last {
		m.checkChangeLog(h, end)
	}
	return m
}

// apply applies the next record of the log.
func (m *logModel) apply(r wal.Record) error {
	if r.Group == 0 { // the meta group
		return nil
	}
	number := int(r.Group - 1)
	g, table := m.groups[number], m.tables[number]
	var effects command.Effects
	effects.Reset(command.Timestamp(r.Payload))
	g.SetEffects(&effects)
	m.results = nil
	if err := g.Apply(table, r.Index, r.Term, r.Payload, m); err != nil {
		return err
	}
	if len(effects.Ops) > 0 {
		record := changelog.Record{Index: r.Index, Time: command.Timestamp(r.Payload), Ops: effects.Ops}
		m.records[number] = append(m.records[number], record)
	}
	var keys []string
	for _, op := range types.Table().Summarize(r.Payload) {
		if len(op.Keys) > 0 {
			keys = append(keys, storedKeyName([]byte(op.Keys[0])))
		}
	}
	replies := strings.Join(m.results[:min(len(keys), len(m.results))], "")
	m.writes = append(m.writes, signature(keys, replies))
	if slices.Equal(keys, []string{keyName(0, watchedKey)}) && len(effects.Ops) > 0 {
		m.watched = append(m.watched, fmt.Sprintf("%s at %d", resptest.Words(replies), r.Index))
	}
	m.checkpoints = slices.DeleteFunc(m.checkpoints, func(c checkpoint) bool {
		reached := c.partition == number && c.index == r.Index
		if reached && commandtest.Fingerprint(table, c.time) != c.sum {
			m.Errorf("the keys of partition %d at index %d differ from the model", number, r.Index)
		}
		return reached
	})
	return nil
}

// Result implements command.Sink. It records the reply that a client should have received.
func (m *logModel) Result(_ int, r *command.Result) {
	reply := "$-1\r\n"
	switch {
	case r.Kind == command.ResultReply:
		reply = string(r.Bytes)
	case r.Kind == command.ResultInt:
		reply = fmt.Sprintf(":%d\r\n", r.Int)
	case r.Kind == command.ResultBytes:
		reply = resptest.Bulk(r.Bytes)
	case r.Kind == command.ResultNone && r.Status == wire.OK:
		reply = "+OK\r\n"
	}
	m.results = append(m.results, reply)
}

// KeyChanged and the following methods implement store.Observer.
func (m *logModel) KeyChanged(c *store.Change) {
	if c.Class != 0 && strings.IndexByte("g$lshzxet", c.Class) >= 0 {
		name := storedKeyName(c.Key)
		m.events[name] = append(m.events[name], c.Event)
	}
}

func (*logModel) Cleared()           {}
func (*logModel) Swapped()           {}
func (*logModel) SkippedChanges(int) {}

// checkReplies checks that the log has an entry of its own for each acknowledged write, which gives the
// same reply, and that it has each client's writes in order.
func (m *logModel) checkReplies(acknowledged [trafficClients][]string) {
	unclaimed := map[string]int{}
	for _, write := range m.writes {
		unclaimed[write]++
	}
	for client, writes := range acknowledged {
		rest := m.writes
		for i, write := range writes {
			at := slices.Index(rest, write)
			unclaimed[write]--
			if at < 0 || unclaimed[write] < 0 {
				m.Errorf("the log lacks write %d of client %d, or has it out of order: %s", i, client, write)
				break
			}
			rest = rest[at+1:]
		}
	}
}

// checkChangeLog reads a partition's change log up to end.
func (m *logModel) checkChangeLog(h *harness.Harness, end checkpoint) {
	p := h.Node.PartitionSet().Present()[end.partition]
	want := m.records[end.partition]
	for after := uint64(0); after < end.index; {
		page, _, err := p.ReadChangeLog(after, nil)
		if err != nil || page.Last <= after {
			m.Fatalf("the change log of partition %d ends after %d of %d: %v", p.Number, after, end.index, err)
		}
		after = page.Last
		for _, r := range page.Records {
			if len(r.Ops) == 0 || r.Index > end.index {
				continue
			}
			if len(want) == 0 || r.Index != want[0].Index || r.Time != want[0].Time || !bytes.Equal(r.Ops, want[0].Ops) {
				m.Fatalf("the change log of partition %d has %+v, want %+v", p.Number, r, want[:min(len(want), 1)])
			}
			want = want[1:]
		}
	}
	if len(want) > 0 && want[0].Index <= end.index {
		m.Errorf("the change log of partition %d lacks index %d", p.Number, want[0].Index)
	}
}

// checkEvents compares each key's keyspace events with the model.
func (m *logModel) checkEvents(published map[string][]string) {
	// The model has no sweeper, and so finds an expired key only at its next write. That may never come,
	// also because of a flush of the second database. The evictor may outlast the subscriber.
	settled := func(key string, events []string) []string {
		if strings.Contains(key, "account") { // the log has only the results of a script
			return nil
		}
		if !strings.HasPrefix(key, keyName(0, "")) {
			events = slices.DeleteFunc(slices.Clone(events), func(event string) bool { return event == "expired" })
		}
		if n := len(events) - 1; n >= 0 && (events[n] == "expired" || events[n] == "evicted") {
			return events[:n]
		}
		return events
	}
	for _, side := range []map[string][]string{published, m.events} {
		for key := range side {
			if got, want := settled(key, published[key]), settled(key, m.events[key]); !slices.Equal(got, want) {
				m.Fatalf("%s had the events\n%s\nwant\n%s", key, got, want)
			}
		}
	}
}
