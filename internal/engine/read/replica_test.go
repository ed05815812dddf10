package read

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// replica is a test fixture for a ReplicaReader, with the key "k" set to "old". Before it reads, a
// ReplicaReader requests a read barrier to confirm that its replica is up to date. The fixture
// implements dataset.Leadership, so that the test can complete or fail each barrier through
// waiters.
type replica struct {
	dataset.Leadership
	data   *dataset.Dataset
	client *enginetest.Client
	reader ReplicaReader

	waiters []partition.ReadWaiter // one per ReadIndex round
	endErr  error                  // returned by EndRead
	arg     uint64                 // argument of the latest BeginRead
}

func newReplica(t *testing.T) *replica {
	data := enginetest.Replicated(t)
	f := &replica{Leadership: data.Leadership, data: data, client: enginetest.NewClient(data)}
	data.Leadership = f
	f.reader = New(data).NewReplicaReader(f.client, f.client.Finish)
	// Input 0 never shares a barrier, so start at 1.
	f.client.State().Input = 1
	enginetest.Write(t, data, "SET k old")
	return f
}

// BeginRead makes a linearizable read wait for the test, and grants any other read immediately.
func (f *replica) BeginRead(
	_ *partition.Partition, level wire.Consistency, arg uint64, w partition.ReadWaiter,
) (partition.ReadGrant, error) {
	f.arg = arg
	if level != wire.Linearizable {
		return partition.ReadGrant{Level: level, Recheck: true}, nil
	}
	f.waiters = append(f.waiters, w)
	return partition.ReadGrant{Level: level, Wait: true}, nil
}

func (f *replica) EndRead(*partition.Partition, partition.ReadGrant) error { return f.endErr }

func (f *replica) get(level wire.Consistency) *request.Request {
	r := f.client.Request("GET k")
	r.Level = level
	return r
}

// startNative starts a linearizable native read. Unlike a RESP command, it cannot wait in the
// connection's input buffer, so it must be deferred.
func (f *replica) startNative(t *testing.T) {
	t.Helper()
	r := f.get(wire.Linearizable)
	r.Native = true
	if !f.reader.Read(r, f.client.Route(r), enginetest.NewReply()) {
		t.Fatal("Read replied before the barrier completed, want the read deferred")
	}
}

func TestReplicaReader_ReadsKeysOnlyAfterTheBarrier(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newReplica(t)
		f.startNative(t)
		enginetest.Write(t, f.data, "SET k new")
		if len(f.client.Delivered) > 0 {
			t.Fatal("the reply was delivered before the barrier completed")
		}
		f.waiters[0].Done()
		if got, want := replyText(f.client.Next()), "$3 new"; got != want {
			t.Errorf("GET k = %q, want the value written while the read was waiting, %q", got, want)
		}
	})
}

// An input is the group of requests that a connection received together. The first two reads belong
// to one input, so they share a barrier and fail together. The third needs a barrier of its own.
func TestReplicaReader_SharesABarrierOnlyWithinOneInput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newReplica(t)
		f.startNative(t)
		f.startNative(t)
		f.client.State().Input++
		f.startNative(t)
		if len(f.waiters) != 2 {
			t.Fatalf("got %d barriers for three reads in two inputs, want 2", len(f.waiters))
		}
		// Fail the shared barrier. Both reads of the first input must be redirected to the leader.
		f.waiters[0].Failed(&partition.NotLeaderError{Addr: "leader:1", RedisClusterAddr: "leader:1"})
		for range 2 {
			if _, moved := errors.AsType[*request.MovedError](f.client.Next().Err); !moved {
				t.Error("a read whose barrier failed did not return a MovedError")
			}
		}
		// The third read is unaffected and succeeds with its own barrier.
		f.waiters[1].Done()
		if got, want := replyText(f.client.Next()), "$3 old"; got != want || f.client.Finished != 3 {
			t.Errorf("got %q after %d calls of Finish, want %q after 3", got, f.client.Finished, want)
		}
	})
}

// A RESP command is not deferred. It fails with ErrReadBarrierPending, stays in the connection's
// input buffer, and is retried with the same barrier once that has completed.
func TestReplicaReader_LetsARESPCommandWaitInItsInput(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newReplica(t)
		r := f.get(wire.Linearizable)
		out := enginetest.NewReply()
		if f.reader.ReadOneKey(r, f.client.Route(r), out) || out.Err != request.ErrReadBarrierPending {
			t.Fatalf("ReadOneKey before the barrier = %q, want ErrReadBarrierPending", replyText(out))
		}
		// Wait as the connection would, with a placeholder reply that completes when the barrier
		// does.
		f.reader.AwaitBarriers(f.client.Defer())
		if len(f.client.Delivered) > 0 {
			t.Fatal("AwaitBarriers completed its reply before the barrier completed")
		}
		f.waiters[0].Done()
		f.client.Next()
		if got, want := do(f.client, f.reader.ReadOneKey, r), "$3 old"; got != want || len(f.waiters) != 1 {
			t.Errorf("retried GET = %q after %d barriers, want %q after 1", got, len(f.waiters), want)
		}
	})
}

// An error from EndRead means that the replica's data was replaced during the read, so the value
// must not reach the client.
func TestReplicaReader_DiscardsValuesFromAReplacedReplica(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newReplica(t)
		f.endErr = partition.ErrNotHere
		want := "error: " + dataset.ErrReadBarrierExpired.Error()
		for name, read := range map[string]readFunc{"Read": f.reader.Read, "ReadOneKey": f.reader.ReadOneKey} {
			if got := do(f.client, read, f.get(wire.Lease)); got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
	})
}

func TestReplicaReader_SessionReadsIncludeTheClientsOwnWrites(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newReplica(t)
		do(f.client, f.reader.Read, f.get(wire.SessionReads))
		enginetest.Write(t, f.data, "SET k new")
		f.reader.RecordSeen(f.data.Partition([]byte("k")))
		do(f.client, f.reader.Read, f.get(wire.SessionReads))
		// A key's version is the log index of its last write, and f.arg is the minimum index that
		// the second read required.
		if _, written := enginetest.Lookup(f.data, "k"); f.arg < written {
			t.Errorf("the read required log index %d, want at least %d", f.arg, written)
		}
	})
}
