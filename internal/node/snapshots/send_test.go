package snapshots

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// These tests use helpers from harness_test.go. startedStore returns one node's snapshot Store,
// with empty partitions on an in-memory file system. put writes a key and value to partition 0 as
// one log entry, and indexesOnDisk lists that partition's snapshot files.

// fakeTransport records the last snapshot that was sent.
type fakeTransport struct{ header, file []byte }

func (f *fakeTransport) SendSnapshot(
	_ context.Context, _ ring.NodeID, header []byte, _ int64, body io.Reader, _ func(int),
) (err error) {
	f.header = header
	f.file, err = io.ReadAll(body)
	return err
}

// stubSplitter is a Splitter for a node on which no partition has been split.
type stubSplitter struct{ Splitter }

// A snapshot goes from one store to another through a fake transport. The receiver must reject it
// while the cluster IDs differ. Once they match, the snapshot must replace the receiver's existing
// keys.
func TestSender_SnapshotReplacesReceiversTable(t *testing.T) {
	from := startedStore(t)
	to := startedStore(t)
	wire := new(fakeTransport)
	put(t, from.Partitions, "a", "1")
	put(t, from.Partitions, "b", "2")
	put(t, to.Partitions, "old", "3")
	sender := NewSender(from, SenderOptions{Transport: wire, Context: t.Context()})
	// Request a snapshot of partition 0 (group 1) at index First or later, on behalf of replica 3,
	// the leader in term 4, for replica 2. No file exists, so the sender writes a temporary one.
	check(t, sender.send(raftgroup.SendSnapshot{Group: 1, To: 2, From: 3, Term: 4, First: 2}))
	// The header consists of Group, To, From and Term in little-endian order.
	if want := "01000000" + "0200000000000000" + "0300000000000000" + "0400000000000000"; fmt.Sprintf("%x", wire.header) != want {
		t.Errorf("snapshot header = %x, want %s", wire.header, want)
	}
	if got := indexesOnDisk(t, from); len(got) > 0 {
		t.Errorf("sender's snapshots after the send = %v, want the temporary snapshot to be deleted", got)
	}

	receiver := NewReceiver(to, ReceiverOptions{
		Splitter: stubSplitter{}, Clock: &monoclock.Clock{Wall: time.Now, Start: time.Now()}, Context: t.Context(),
	})
	save := func() (snapshot.Info, error) {
		return receiver.save(t.Context(), 1, int64(len(wire.file)), bytes.NewReader(wire.file), nil)
	}
	// Each store was created with its own random cluster ID.
	if _, err := save(); err == nil {
		t.Fatal("save accepted a snapshot from another cluster, want an error")
	}
	to.Dir.Cluster = from.Dir.Cluster
	info, err := save()
	check(t, err)
	check(t, receiver.load(info, new(atomic.Int64)))
	if p := to.Partitions.OfGroup(1); p.Table.Len() != 2 || p.State().Index != 2 || to.Newest(1) != 2 {
		t.Errorf("after load: %d keys, state %+v, newest snapshot %d; want 2 keys, and index 2 for both",
			p.Table.Len(), p.State(), to.Newest(1))
	}
}

// A valid header is exactly 28 bytes long: a 4-byte group, and 8 bytes for each of the two replica
// IDs and the term.
func TestReceiver_RejectsHeaderOfWrongSize(t *testing.T) {
	for _, size := range []int{0, 27, 29} {
		if err := new(Receiver).Receive(t.Context(), ring.NodeID{}, make([]byte, size), 0, nil); err == nil {
			t.Errorf("Receive accepted a %d-byte header, want an error", size)
		}
	}
}
