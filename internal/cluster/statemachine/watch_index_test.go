package statemachine

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/types"
)

// applyWatch applies op as the next entry, under the given cluster version.
func (w *watchReplica) applyWatch(t rapid.TB, op command.Watch, version clusterversion.Version) {
	t.Helper()
	entry := command.AppendWatch(command.Begin(nil), op)
	command.SetVersion(entry, version)
	w.apply(t, w.g.State().Index+1, entry)
}

// numberedWatch returns a watch that expires later for a higher n.
func numberedWatch(n int) command.Watch {
	return command.Watch{Key: fmt.Sprint("key:", n), Until: 1<<40 + int64(n)}
}

// isRead reads a watch as a client does, and reports whether the watch exists.
func (w *watchReplica) isRead(op command.Watch) bool {
	_, ok := w.g.Changes(op.Key, op.Prefix, wire.WatchPosition{Index: w.g.State().Index + 1}, 1)
	return ok
}

// Watches start, end and expire at random, while their changes compete for memory. The set must
// match a map. A replica that is often restored from a snapshot, and so has a different heap and no
// stale queue elements, must remain identical to one that is never restored.
func TestWatchIndex_MatchesAModelOnAllReplicas(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var replicas [2]*watchReplica
		for i := range replicas {
			tab := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
			defer tab.Close()
			replicas[i] = &watchReplica{NewGroup(types.Table(), 1, State{}), tab}
		}
		model := map[command.Watch]int64{} // expiry by key and kind
		keys := []string{"", "a", "b", "ab", "ba", "abc"}
		now := int64(1000)
		for index := range uint64(rapid.IntRange(1, 120).Draw(t, "entries")) {
			now += rapid.Int64Range(0, 3).Draw(t, "passes")
			name := command.Watch{Key: rapid.SampledFrom(keys).Draw(t, "key"), Prefix: rapid.Bool().Draw(t, "prefix")}
			op := name
			var entry []byte
			switch rapid.IntRange(0, 5).Draw(t, "event") {
			case 0, 1:
				op.Until = now + rapid.Int64Range(1, 60).Draw(t, "lasts")
				model[name] = max(model[name], op.Until)
				entry = command.AppendWatch(command.Begin(nil), op)
			case 2:
				op.Ends = true
				op.Until = model[name]
				if rapid.Bool().Draw(t, "renewed meanwhile") {
					op.Until--
				} else {
					delete(model, name)
				}
				entry = command.AppendWatch(command.Begin(nil), op)
			default:
				entry = command.AppendPut(command.Begin(nil), []byte(name.Key), nil, command.PutOp{})
				command.SetReplyBudget(entry, command.ReplyBudget{NoMoreChanges: rapid.Bool().Draw(t, "full")})
				maps.DeleteFunc(model, func(_ command.Watch, until int64) bool { return until <= now })
			}
			command.SetTimestamp(entry, now)
			command.SetVersion(entry, clusterversion.V5)
			for _, w := range replicas {
				w.apply(t, index+1, entry)
			}
			g := replicas[0].g
			state := g.AppendState(nil)
			if !bytes.Equal(replicas[1].g.AppendState(nil), state) {
				t.Fatal("the restored replica has diverged")
			}
			var err error
			if replicas[1].g, err = RestoreGroup(types.Table(), 1, g.State(), state); err != nil {
				t.Fatal(err)
			}
			if got, want := g.OldestCopy(), replicas[1].g.OldestCopy(); got != want {
				t.Fatalf("OldestCopy() = %d, but %d after a restore", got, want)
			}
			if count, _ := g.WatchStats(); count != len(model) {
				t.Fatalf("the group has %d watches, want %v", count, model)
			}
			for _, key := range keys {
				want := slices.ContainsFunc(slices.Collect(maps.Keys(model)), func(w command.Watch) bool {
					return w.Key == key || (w.Prefix && bytes.HasPrefix([]byte(key), []byte(w.Key)))
				})
				if got := g.Watches([]byte(key)); got != want {
					t.Fatalf("Watches(%q) = %v, want %v with the watches %v", key, got, want, model)
				}
			}
		}
	})
}

// Replicas of release 0.4.0 replace the watch that expires first, so their entries must still do so.
func TestWatchLimit_DependsOnTheEntrysVersion(t *testing.T) {
	for version, keepsFirst := range map[clusterversion.Version]bool{clusterversion.V4: false, clusterversion.V5: true} {
		w := &watchReplica{NewGroup(types.Table(), 1, State{}), newTable(t)}
		for n := oldMaxWatches; n >= 0; n-- {
			w.applyWatch(t, numberedWatch((n+7)%(oldMaxWatches+1)), version)
		}
		if first, second := w.isRead(numberedWatch(0)), w.isRead(numberedWatch(1)); first != keepsFirst || !second {
			t.Errorf("at version %d, the first two watches exist: %v and %v, want %v and true",
				version, first, second, keepsFirst)
		}
	}
}

// Each iteration starts a watch, writes its key, and lets the oldest watch expire.
func BenchmarkWatch_BesideOthers(b *testing.B) {
	for _, others := range []int64{1, 4000, 60_000} {
		b.Run(fmt.Sprint(others), func(b *testing.B) {
			tab := store.New(store.Options{Stripes: 1, Memory: store.NewMemory(0)})
			defer tab.Close()
			w := &watchReplica{NewGroup(types.Table(), 1, State{}), tab}
			now := int64(0)
			step := func() {
				now++
				key := fmt.Sprint("key:", now%100_000)
				w.applyWatch(b, command.Watch{Key: key, Until: now + others}, clusterversion.V5)
				put := command.AppendPut(command.Begin(nil), []byte(key), nil, command.PutOp{})
				command.SetTimestamp(put, now)
				w.apply(b, w.g.State().Index+1, put)
			}
			for range others {
				step()
			}
			b.ReportAllocs()
			for b.Loop() {
				step()
			}
		})
	}
}

// The time per key must not grow with the number of watched keys that one entry writes.
func BenchmarkWatch_LargeEntry(b *testing.B) {
	for _, keys := range []int{100, 30_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			tab := store.New(store.Options{Stripes: 1})
			defer tab.Close()
			w := &watchReplica{NewGroup(types.Table(), 1, State{}), tab}
			w.applyWatch(b, command.Watch{Key: "key:", Prefix: true, Until: 1}, clusterversion.Newest)
			entry := command.Begin(nil)
			for i := range keys {
				entry = command.AppendPut(entry, fmt.Append(nil, "key:", i), nil, command.PutOp{})
			}
			for b.Loop() {
				w.apply(b, w.g.State().Index+1, entry)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*keys), "ns/key")
		})
	}
}
