package read

import (
	"errors"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
)

// The test plays a script whose commit extends a key, and is delayed beyond that key's expiry.
func TestExpiryHold_NobodySeesAKeyExpireThatTheCommitExtends(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		data := enginetest.Standalone(t)
		key := []byte("k")
		p := data.Partition(key)
		enginetest.Write(t, data, "SET k v PX 10")
		hold := data.Set.HoldExpiry([]*partition.Partition{p}, data.Node.Now()+9, partition.HoldsWrites)
		defer hold.Release()
		time.Sleep(20 * time.Millisecond)

		client := enginetest.NewClient(data)
		reader := New(data).NewReader(client, client.Finish)
		r := client.Request("GET k")
		if out := enginetest.NewReply(); !reader.Read(r, client.Route(r), out) {
			t.Fatalf("GET returned %q during the commit, want it to wait", out.W.Buf)
		}
		part := partition.Part{Partition: p, Entry: command.AppendPersist(command.Begin(nil), key, 0)}
		if _, err := data.Submitter.SubmitPart(data.Node.Now(), &part); !errors.Is(err, wal.ErrBusy) {
			t.Errorf("another write during the commit returned %v, want it to wait", err)
		}
		part.Hold = hold
		if _, err := data.Submitter.SubmitPart(data.Node.Now(), &part); err != nil {
			t.Fatal(err)
		}
		hold.Release()
		if got := string(client.Next().W.Buf); got != "$1\r\nv\r\n" {
			t.Errorf("GET returned %q after the commit, want v", got)
		}
	})
}
