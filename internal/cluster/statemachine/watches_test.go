package statemachine

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/types"
)

// watchReplica is a test replica, consisting of a group and its key-value table.
//
// A watch makes the group record the changes to a key or prefix, so that a client can fetch them
// from any replica with Changes(key, isPrefix, from, maxBytes). A position such as from consists of
// a log index and a count of changes within that entry. Times are log times, which come from the
// timestamps of the applied entries.
type watchReplica struct {
	g   *Group
	tab *store.Table
}

func (w *watchReplica) apply(t rapid.TB, index uint64, entry []byte) {
	t.Helper()
	if err := w.g.Apply(w.tab, index, 1, entry, nil); err != nil {
		t.Fatal(err)
	}
}

// sweep removes expired keys in the same way as the node's background sweeper. It skips and returns
// the watched ones. All replicas must see those expire at the same index, so the leader deletes
// them with a log entry instead.
func (w *watchReplica) sweep() [][]byte {
	limit := store.SweepLimit{Version: math.MaxUint64, Time: w.g.State().Timestamp, Keep: w.g.Watched()}
	return w.tab.SweepUntil(limit, w.g.State().Timestamp, 1000).Kept
}

// changesSince returns the decoded changes that the group has recorded for a watch, starting at
// from.
func (w *watchReplica) changesSince(
	t rapid.TB, key string, prefix bool, from wire.WatchPosition,
) (list []wire.Change, next wire.WatchPosition) {
	t.Helper()
	c, ok := w.g.Changes(key, prefix, from, 1<<30)
	if !ok {
		t.Fatalf("Changes(%q, from %v) reported that the changes are not available", key, from)
	}
	for _, body := range c.Bodies {
		var change wire.Change
		if rest, err := change.Decode(body); err != nil || len(rest) != 0 {
			t.Fatalf("Decode(%x) = %v with %d bytes left, want one whole change", body, err, len(rest))
		}
		list = append(list, change)
	}
	return list, c.Next
}

// watchEntry returns an entry that starts a watch, which lasts until the given log time.
func watchEntry(key string, prefix bool, until int64) []byte {
	return command.AppendWatch(command.Begin(nil), command.Watch{Key: key, Prefix: prefix, Until: until})
}

// All replicas must record the same changes to watched keys. The test applies random entries to
// three replicas: replica 0 acts as the leader, replica 1 sweeps expired keys at random times, and
// replica 2 is restored from a snapshot at random times. Finally, replaying the recorded changes
// into a map must reproduce the contents of the table.
func TestWatch_AllReplicasRecordTheSameChanges(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var replicas [3]*watchReplica
		for i := range replicas {
			tab := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
			defer tab.Close()
			replicas[i] = &watchReplica{NewGroup(types.Table(), 1, State{}), tab}
		}
		index := uint64(0)
		now := int64(1_000_000)
		apply := func(entry []byte) {
			command.SetTimestamp(entry, now)
			index++
			for _, w := range replicas {
				w.apply(t, index, entry)
			}
		}
		keys := rapid.SampledFrom([]string{"a", "a1", "a2", "b", "b1"})
		appendRandomOp := func(entry []byte) []byte {
			key := []byte(keys.Draw(t, "key"))
			expires := int64(0)
			if rapid.Bool().Draw(t, "expires") {
				expires = now + rapid.Int64Range(0, 30).Draw(t, "ttl")
			}
			switch rapid.IntRange(0, 6).Draw(t, "op") {
			case 0:
				return command.AppendDelete(entry, key, command.DeleteOp{})
			case 1:
				return command.AppendIncr(entry, key, 1, expires)
			case 2:
				return command.AppendAppend(entry, key, []byte("1"))
			case 3:
				return command.AppendExpire(entry, key, expires, 0)
			case 4:
				return command.AppendCall(entry, [][]byte{[]byte("SADD"), key, []byte("m")})
			case 5:
				return command.AppendGet(entry, key)
			}
			return command.AppendPut(entry, key, []byte(fmt.Sprint(index)), command.PutOp{ExpireAt: expires})
		}
		for range rapid.IntRange(0, 10).Draw(t, "before") {
			apply(appendRandomOp(command.Begin(nil)))
			now += rapid.Int64Range(0, 20).Draw(t, "passes")
			replicas[1].sweep()
		}
		// Watch the prefix "a", and initialize the model with the matching keys that are live now.
		apply(watchEntry("a", true, now+1_000_000))
		start := wire.WatchPosition{Index: index + 1}
		model := map[string]string{}
		_ = replicas[0].tab.Scan(0, 1000, func(e *store.Entry) {
			if strings.HasPrefix(string(e.Key), "a") && !command.Expired(e.ExpireAt, now) {
				model[string(e.Key)] = describe(e.Kind, e.Value)
			}
		})
		for range rapid.IntRange(1, 40).Draw(t, "after") {
			now += rapid.Int64Range(0, 20).Draw(t, "passes")
			switch rapid.IntRange(0, 12).Draw(t, "event") {
			case 0: // the leader deletes the expired watched keys
				// IfVersion with version 0 requires the key to be absent, which an expired key is,
				// so the deletion cannot remove a live key.
				if kept := replicas[0].sweep(); len(kept) > 0 {
					entry := command.Begin(nil)
					for _, key := range kept {
						entry = command.AppendDelete(entry, key, command.DeleteOp{Flags: command.IfVersion})
					}
					command.SetCount(entry, len(kept))
					apply(entry)
				}
			case 1:
				replicas[1].sweep()
			case 2:
				state := replicas[2].g.AppendState(nil)
				g, err := RestoreGroup(types.Table(), 1, replicas[2].g.State(), state)
				if err != nil {
					t.Fatal(err)
				}
				replicas[2].g = g
			case 3:
				apply(command.AppendFlush(command.Begin(nil), database.All))
			case 4:
				n := rapid.IntRange(2, 4).Draw(t, "ops")
				entry := command.Begin(nil)
				if rapid.Bool().Draw(t, "flushes") { // a flush among other ops, as in a script
					command.SetVersion(entry, clusterversion.V4)
					entry = appendRandomOp(command.AppendTime(entry, now))
					entry = appendRandomOp(command.AppendFlush(entry,
						rapid.IntRange(database.All, 0).Draw(t, "database")))
					command.SetCount(entry, 4)
					apply(entry)
					continue
				}
				for range n {
					entry = appendRandomOp(entry)
				}
				command.SetCount(entry, n)
				apply(entry)
			default:
				apply(appendRandomOp(command.Begin(nil)))
			}
		}
		for now += 100; ; { // run until every key with a TTL has been removed
			apply(clockEntry())
			kept := replicas[0].sweep()
			if len(kept) == 0 {
				break
			}
			for _, key := range kept {
				apply(command.AppendDelete(command.Begin(nil), key, command.DeleteOp{Flags: command.IfVersion}))
			}
		}
		want := replicas[0].g.AppendState(nil)
		for i, w := range replicas[1:] {
			// The failure message numbers the replicas from 1.
			if !bytes.Equal(w.g.AppendState(nil), want) {
				t.Errorf("replica %d has diverged from replica 1", i+2)
			}
		}
		// Replay the changes into the model. A change has a previous version if and only if its key
		// existed.
		changes, _ := replicas[2].changesSince(t, "a", true, start)
		last := wire.WatchPosition{}
		for _, c := range changes {
			if !last.Before(c.At) {
				t.Fatalf("change at %v follows change at %v, want increasing positions", c.At, last)
			}
			last = c.At
			_, exists := model[string(c.Key)]
			if c.Type != wire.ChangeClear && exists != (c.Previous != 0) {
				t.Fatalf("change %+v has a previous version that contradicts the model (key exists: %v)", c, exists)
			}
			switch c.Type {
			case wire.ChangePut:
				model[string(c.Key)] = describe(c.Kind, c.Value)
			case wire.ChangeClear:
				clear(model)
			default:
				delete(model, string(c.Key))
			}
		}
		found := 0
		_ = replicas[0].tab.Scan(0, 1000, func(e *store.Entry) {
			if strings.HasPrefix(string(e.Key), "a") {
				found++
				if got := model[string(e.Key)]; got != describe(e.Kind, e.Value) {
					t.Errorf("key %s is %q in the table, but %q after replaying the changes", e.Key, e.Value, got)
				}
			}
		})
		if found != len(model) {
			t.Errorf("the table has %d keys, but replaying the changes gives %d: %v", found, len(model), model)
		}
	})
}

// describe returns a string's value, or the kind of any other type, for comparison with the model.
func describe(kind uint8, value []byte) string {
	if kind != store.KindString {
		return fmt.Sprintf("kind %d", kind)
	}
	return string(value)
}

// The memory for changes is bounded, and a client that reads too slowly must receive an error
// rather than silently miss changes.
func TestWatches_DiscardTheOldestChanges(t *testing.T) {
	w := &watchReplica{NewGroup(types.Table(), 1, State{}), newTable(t)}
	w.apply(t, 1, watchEntry("k", false, 1))
	value := make([]byte, 100<<10)
	// Write twice as much as the group retains, at the indexes 2 to n+1.
	n := uint64(2 * watchBytes / len(value))
	for i := range n {
		w.apply(t, 2+i, command.AppendPut(command.Begin(nil), []byte("k"), value, command.PutOp{}))
	}
	if _, ok := w.g.Changes("k", false, wire.WatchPosition{Index: 2}, 1<<20); ok {
		t.Error("the first change is still available, want it discarded")
	}
	if _, size := w.g.WatchStats(); size > watchBytes {
		t.Errorf("changes use %d bytes, want at most %d", size, watchBytes)
	}
	// The last two changes are still available. Both are returned, because the first alone is below
	// 150 KiB.
	c, ok := w.g.Changes("k", false, wire.WatchPosition{Index: n}, 150<<10)
	if !ok || len(c.Bodies) != 2 || (c.Next != (wire.WatchPosition{Index: n + 2}) && c.Next.Index != n+2) {
		t.Fatalf("Changes() returned ok = %v, %d changes and next position %v; want true, 2 and index %d",
			ok, len(c.Bodies), c.Next, n+2)
	}
	// The new value exceeds maxWatchedValue and the old one exceeds maxOldValue, so the change
	// omits both.
	long := make([]byte, maxWatchedValue+1)
	w.apply(t, n+2, command.AppendPut(command.Begin(nil), []byte("k"), long, command.PutOp{}))
	changes, next := w.changesSince(t, "k", false, wire.WatchPosition{Index: n + 2})
	if len(changes) != 1 || !changes[0].ValueCut || !changes[0].OldCut || next.Index != n+3 {
		t.Errorf("after writing an oversized value, got %d changes and next position %v; want 1 change "+
			"with both values omitted, and index %d",
			len(changes), next, n+3)
	}
}

func TestWatch_Expires(t *testing.T) {
	w := &watchReplica{NewGroup(types.Table(), 1, State{}), newTable(t)}
	put := func(index uint64, at int64) {
		e := command.AppendPut(command.Begin(nil), []byte("k"), nil, command.PutOp{})
		command.SetTimestamp(e, at)
		w.apply(t, index, e)
	}
	// Watch the key k until log time 100, and the empty prefix until 200.
	w.apply(t, 1, watchEntry("k", false, 100))
	w.apply(t, 2, watchEntry("", true, 200))
	put(3, 99)
	c, ok := w.g.Changes("k", false, wire.WatchPosition{Index: 4}, 1)
	if !ok || c.Changed == nil || c.Until != 100 {
		t.Fatalf("Changes() = %+v, %v; want a Changed channel and Until = 100", c, ok)
	}
	// This write, at index 4 and time 100, ends the key watch and wakes its client.
	put(4, 100)
	<-c.Changed
	if _, ok := w.g.Changes("k", false, wire.WatchPosition{Index: 4}, 1); ok {
		t.Error("the key watch is still active at its expiration time")
	}
	if changes, _ := w.changesSince(t, "", true, wire.WatchPosition{Index: 3}); len(changes) != 2 {
		t.Errorf("the prefix watch has %d changes, want 2", len(changes))
	}
	put(5, 200)
	if n, size := w.g.WatchStats(); n != 0 || size != 0 || w.g.Watched() != nil {
		t.Errorf("after all watches expired, WatchStats() = %d, %d; want 0, 0", n, size)
	}
}
