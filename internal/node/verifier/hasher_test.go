package verifier

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/standby"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// replica is a Hasher with a single partition, whose log is simulated by the test. The Hasher
// hashes a view of the table that is taken when a checksum marker, a special log entry, is applied.
type replica struct {
	*Hasher
	t *testing.T
	p *partition.Partition
}

func newReplica(t *testing.T, memoryLimit int64) replica {
	set := partition.NewSet(partition.Config{
		Memory: store.NewMemory(memoryLimit), Clock: &monoclock.Clock{Wall: time.Now}, Standby: new(standby.State),
		Founding: 1, MaxPartitions: 1,
	})
	t.Cleanup(set.CloseTables)
	spawn := func(task func(context.Context)) { go task(t.Context()) }
	return replica{&Hasher{Partitions: set, Go: spawn}, t, set.Partitions()[0]}
}

func (r replica) put(key, value []byte) {
	if err := r.p.Table.Load(&store.Entry{Key: key, Value: value}); err != nil {
		r.t.Fatal(err)
	}
}

// applyMarker simulates applying a checksum marker at the given log index.
func (r replica) applyMarker(index uint64) {
	view := r.Partitions.BackupViews()[0]
	view.Meta.Index = index
	r.AtMarker(view)
	r.p.Raft().SetApplied(index, 1)
}

// requestHash requests the hash for the marker at index, as the coordinator would.
func (r replica) requestHash(index uint64) (reply hashReply) {
	body, err := peers.HandleJSON(r.Handle)(r.t.Context(), fmt.Appendf(nil, `{"index":%d}`, index))
	if err == nil {
		err = json.Unmarshal(body, &reply)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return reply
}

func (r replica) wantSkipped(index uint64, why error) {
	r.t.Helper()
	if got := r.requestHash(index); got != skipped(why) {
		r.t.Errorf("reply for index %d = %+v, want it skipped with %q", index, got, why)
	}
}

// The hash must reflect the table at the moment when the marker was applied. It must ignore staging
// keys, and writes made after the marker.
func TestHasher_HashesTheTableAsOfTheMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 0)
		r.put([]byte("key"), []byte("first"))
		r.applyMarker(5)
		want := r.requestHash(5)

		// Add a staging key (an internal key that clients cannot see) before marker 6, and
		// overwrite "key" after it. Neither may change the hash.
		staged, _ := database.StagingKeys([]byte("key"))
		r.put(staged, []byte("invisible"))
		r.applyMarker(6)
		r.put([]byte("key"), []byte("second"))
		if got := r.requestHash(6); !got.Done || got.Hash != want.Hash {
			t.Errorf("reply = %+v, want hash %d from before the write", got, want.Hash)
		}
		// The next marker does see the overwrite.
		r.applyMarker(7)
		if got := r.requestHash(7); !got.Done || got.Hash == want.Hash {
			t.Errorf("reply = %+v, want a different hash after the write", got)
		}
	})
}

// A replica that has not reached the requested index reports that it is behind. One that has passed
// the index without seeing a marker reports that it missed the marker.
func TestHasher_SkipsIndexWithoutAMarker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 0)
		r.applyMarker(5)
		r.wantSkipped(6, errBehind)
		r.p.Raft().SetApplied(9, 1) // as if a snapshot had been installed
		r.wantSkipped(6, errMissed)
		if _, err := peers.HandleJSON(r.Handle)(t.Context(), []byte(`{"partition":1}`)); err == nil {
			t.Error("Handle accepted a request for an unknown partition, want an error")
		}
	})
}

func TestHasher_RetainsOnlyOneViewForALimitedTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 0)
		// Each marker cancels the previous one's view.
		for index := range uint64(10) {
			r.applyMarker(1 + index)
		}
		time.Sleep(time.Second)
		if views := r.p.Table.Stats().Views; views != 1 {
			t.Errorf("%d views are open after ten markers, want 1", views)
		}
		// The hash is never requested, so the last view times out, and a late request finds
		// nothing.
		time.Sleep(viewTimeout)
		if views := r.p.Table.Stats().Views; views != 0 {
			t.Errorf("%d views are open without a request, want none", views)
		}
		r.wantSkipped(10, errMissed)
	})
}

// Overwriting every value after the marker forces the view to retain the old values, which would
// double the memory use.
func TestHasher_GivesUpWhenItsViewTakesTooMuchMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 8 << 20
		r := newReplica(t, limit)
		fill := func() {
			for i := range 8 {
				r.put(fmt.Append(nil, i), make([]byte, limit/8))
			}
		}
		fill()
		r.applyMarker(5)
		fill()
		r.wantSkipped(5, errMemory)
		if r.Partitions.Limiter.Usage.NearPressure() {
			t.Error("NearPressure() = true after the hash was abandoned, want the view's memory to be freed")
		}
	})
}
