package read

import (
	"bytes"
	"errors"
	"strings"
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

// The test plays a write that arrives before a deadline, and is submitted only after a read has seen that
// deadline pass.
func TestExpiry_ThatAReadHasSeenIsNotUndoneByAnEarlierWrite(t *testing.T) {
	for _, c := range []struct{ create, read, gone, extend string }{
		{"SET k v PX 10", "GET k", "$-1\r\n", "PERSIST k"},
		{"SET k v PX 10", "EXISTS" + strings.Repeat(" k", 2*command.CheckpointSteps), ":0\r\n", "SET k w XX"},
		{"HSETEX k PX 10 FIELDS 1 f v", "HEXISTS k f", ":0\r\n", "HPERSIST k FIELDS 1 f"},
	} {
		bubble.Test(t, func(t *testing.T) {
			data := enginetest.Standalone(t)
			enginetest.Write(t, data, c.create)
			arrived := data.Node.Now()
			time.Sleep(20 * time.Millisecond)

			client := enginetest.NewClient(data)
			reader := New(data).NewReader(client, client.Finish)
			wantGone := func(when string) {
				r := client.Request(c.read)
				out := enginetest.NewReply()
				if reader.Read(r, client.Route(r), out) {
					out = client.Next()
				}
				if got := string(out.W.Buf); got != c.gone {
					t.Errorf("%.20s returned %q %s %s, want %q", c.read, got, when, c.extend, c.gone)
				}
			}
			wantGone("before")
			args := bytes.Fields([]byte(c.extend))
			spec, _ := data.Commands.Resolve(args)
			entry, err := spec.Encode(command.Begin(nil), args, arrived)
			if err == nil {
				_, err = data.Submitter.SubmitPart(arrived, &partition.Part{Partition: data.Partition(args[1]), Entry: entry})
			}
			if err != nil {
				t.Fatal(err)
			}
			wantGone("after")
		})
	}
}

// The test plays a script that lists keys under a write lock, while an earlier write is waiting.
func TestExpiry_DuringAWriteLockIsNotUndoneByAWaitingWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		data := enginetest.Standalone(t)
		key := []byte("k")
		p := data.Partition(key)
		enginetest.Write(t, data, "SET k v PX 10")
		arrived := data.Node.Now()
		lock, err := data.Set.Writer.LockWrites(t.Context(), data.Present())
		if err != nil {
			t.Fatal(err)
		}
		hold := data.Set.HoldExpiry([]*partition.Partition{p}, arrived+9, partition.HoldsWrites)
		time.Sleep(20 * time.Millisecond)
		lock.Release()

		part := partition.Part{Partition: p, Entry: command.AppendPersist(command.Begin(nil), key, 0), Hold: hold}
		if _, err := data.Submitter.SubmitPart(arrived, &part); !errors.Is(err, partition.ErrCheckFailed) {
			t.Errorf("the commit of a job that saw the key alive returned %v, want ErrCheckFailed", err)
		}
		hold.Release()
		part.Hold = nil
		if _, err := data.Submitter.SubmitPart(arrived, &part); err != nil {
			t.Fatal(err)
		}
		if applied := p.Table.Time(); applied < arrived+10 {
			t.Errorf("PERSIST was applied %d ms after its arrival, want after the key's expiry", applied-arrived)
		}
	})
}
