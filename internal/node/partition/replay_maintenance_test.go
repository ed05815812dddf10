package partition

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file tests that a partition keeps its memory use low while it replays the log at startup.
// Expiration during replay is based on log time, the timestamp stored in each entry, rather than on
// the wall clock.

// replayAt stamps entry with logTime and replays it as the partition's next entry.
func replayAt(t *testing.T, p *Partition, logTime int64, entry []byte) {
	command.SetTimestamp(entry, logTime)
	e := raftgroup.Entry{Type: raftgroup.RecordEntry, Index: p.State().Index + 1, Term: 1, Payload: entry}
	if err := p.Replay(e); err != nil {
		t.Errorf("Replay(entry %d): %v", e.Index, err)
	}
}

// putUntil returns an entry that stores a 20 kB value under key. The key expires at the log time
// expireAt, or never if expireAt is 0.
func putUntil(key string, expireAt int64) []byte {
	return command.AppendPut(command.Begin(nil), []byte(key), make([]byte, 20_000), command.PutOp{ExpireAt: expireAt})
}

// Each partition replays a log in which almost every value soon expires or is deleted. The memory
// must be freed during the replay, not only after it.
func TestReplay_FreesMemoryIncrementally(t *testing.T) {
	// The command pushes two 20 kB elements. The "deleted trees" case alternately creates and
	// deletes that list.
	push := command.AppendCall(nil, bytes.Fields(fmt.Appendf(nil, "rpush list %020000d %020000d", 1, 2)))
	for name, entryAt := range map[string]func(now int64) []byte{
		"expired keys": func(now int64) []byte { return putUntil(fmt.Sprint(now), now+5) },
		"deleted trees": func(now int64) []byte {
			if now%2 == 0 {
				return append(command.Begin(nil), push...)
			}
			return command.AppendDelete(command.Begin(nil), []byte("list"), command.DeleteOp{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			var replays sync.WaitGroup
			for _, p := range newSet(t).Present() {
				replays.Go(func() {
					for now := int64(1); now <= 800; now++ { // 16 MB in total
						replayAt(t, p, now, entryAt(now))
					}
					// Count both the memory that the table holds and freed memory that is still
					// resident.
					if s := p.Table.Stats(); s.Held+s.Dirty > 6<<20 {
						t.Errorf("partition %d holds %d resident bytes for almost no live data, want at most 6 MiB",
							p.Number, s.Held+s.Dirty)
					}
				})
			}
			replays.Wait()
		})
	}
}

// Replay removes expired keys according to each partition's own log time, even when another
// partition is far ahead. An expired key that is being watched must stay in the table.
func TestReplay_KeepsWatchedKeysAndUsesPartitionLogTime(t *testing.T) {
	all := newSet(t).Present()
	behind := all[0]
	replayAt(t, behind, 1, command.AppendWatch(command.Begin(nil), command.Watch{Key: "watched", Until: 60_000}))
	replayAt(t, behind, 1, putUntil("watched", 5))
	replayAt(t, behind, 1, putUntil("expired", 5))
	// At log time 10, the first two keys have expired, and this one has not.
	replayAt(t, behind, 10, putUntil("live", 20))
	// Write 4 MB to the other partition at log time 1000. That growth triggers a sweep of all
	// partitions.
	for i := range 200 {
		replayAt(t, all[1], 1000, putUntil(fmt.Sprint(i), 0))
	}
	for key, want := range map[string]bool{"watched": true, "expired": false, "live": true} {
		if stored := behind.Table.ValueBytes([]byte(key)) > 0; stored != want {
			t.Errorf("key %q in table = %v, want %v", key, stored, want)
		}
	}
}

// Release 0.3.0 created 16 partitions on machines with many CPUs. Each partition's table allocates
// memory in blocks called spans, which are often only partly filled. Even with 16 tables, the
// unused space must not consume much of a small memory limit.
func TestTables_WasteLittleMemoryUnderSmallLimit(t *testing.T) {
	const limit = 256 << 20
	value := make([]byte, 32<<10)
	for _, partitions := range []int{1, 16} {
		s := newSet(t, func(c *Config) {
			c.Memory = store.NewMemory(limit)
			c.Founding = partitions
			c.MaxPartitions = partitions
		})
		// Use many different sizes, so that many spans are only partly filled.
		for size := 1000; size < len(value); size += 20 {
			key := fmt.Append(nil, size)
			if err := s.Partition(key).Table.Load(&store.Entry{Key: key, Value: value[:size]}); err != nil {
				t.Fatal(err)
			}
		}
		var waste int64
		for _, table := range s.Tables() {
			stats := table.Stats()
			waste += stats.Held - stats.Bytes
		}
		if waste > limit/8 {
			t.Errorf("with %d partitions, %d bytes in spans are unused, want at most %d",
				partitions, waste, limit/8)
		}
	}
}
