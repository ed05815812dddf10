//go:build integration || long

package node

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests backups of a single node. BeginAll starts a backup and returns a token. Its
// argument is the token of an earlier backup to close, or 0. Read(ctx, token, partition, offset,
// buf) returns part of one partition's snapshot file, or only its description if buf is nil. End
// closes that file.
//
// The helpers are in harness_test.go. open(t, smallOptions(disk, policy)) starts a standalone node
// with four partitions and the given fsync policy. put builds a write, and write submits it and
// waits for the acknowledgment. fill applies a number of random writes to both the node and a map
// of the expected data, and canonical formats such a map for comparison.

// readAll returns the whole file of an open backup. It reads in chunks of an odd size, so that
// reads are not aligned with the file's blocks.
func readAll(t testing.TB, n *Node, info nodeapi.BackupInfo) []byte {
	t.Helper()
	var all []byte
	for buf := make([]byte, 777); ; {
		got, read, err := n.backups.Read(t.Context(), info.Token, info.Partition, int64(len(all)), buf)
		if err != nil || got != info {
			t.Fatalf("Read() = %+v, %v; want %+v, nil", got, err, info)
		}
		if read == 0 {
			break
		}
		all = append(all, buf[:read]...)
	}
	if int64(len(all)) != info.Size {
		t.Fatalf("read %d bytes, want %d", len(all), info.Size)
	}
	return all
}

// entriesOf parses the contents of a snapshot file and returns its header and its keys and values.
func entriesOf(t testing.TB, file []byte) (snapshot.Meta, map[string]string) {
	t.Helper()
	fs := vfs.NewMem()
	f, err := fs.Create("/copy")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(file); err != nil {
		t.Fatal(err)
	}
	f.Close()
	all := map[string]string{}
	meta, err := snapshot.Load(fs, "/copy", func(snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(func(e *store.Entry) error { all[string(e.Key)] = string(e.Value); return nil }), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return meta, all
}

// beginBackupOf starts a backup on a single node and closes the files of all partitions except p.
func beginBackupOf(t testing.TB, n *Node, p *partition.Partition) (info nodeapi.BackupInfo, err error) {
	token, partitions, err := n.backups.BeginAll(t.Context(), 0)
	if err != nil {
		return info, err
	}
	for number := range partitions {
		if number != p.Number {
			n.backups.End(token, number)
		}
	}
	info, _, err = n.backups.Read(t.Context(), token, p.Number, 0, nil)
	return info, err
}

// backUp backs up every partition of n and returns all keys and values in the backup.
func backUp(t testing.TB, n *Node) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, p := range n.set.Present() {
		info, err := beginBackupOf(t, n, p)
		if err != nil {
			t.Fatal(err)
		}
		meta, entries := entriesOf(t, readAll(t, n, info))
		if meta.Group != partition.GroupID(p.Number) || meta.Index != info.Index || meta.Entries != info.Entries || int(meta.Partitions) != len(n.set.Present()) {
			t.Errorf("snapshot header %+v does not match the partition and its backup info %+v", meta, info)
		}
		for k, v := range entries {
			all[k] = v
		}
		n.backups.End(info.Token, info.Partition)
	}
	return all
}

func TestBackup_ContainsEveryAcknowledgedWrite(t *testing.T) {
	for name, o := range map[string]Options{
		"always": smallOptions(vfs.NewMem(), wal.Always), "never": smallOptions(vfs.NewMem(), wal.Never), "in memory": {Commands: types.Table(), Partitions: 4},
	} {
		t.Run(name, func(t *testing.T) {
			n := open(t, o)
			defer n.Close()
			if got := backUp(t, n); len(got) != 0 {
				t.Errorf("backup of an empty node = %v, want no keys", got)
			}
			model := fill(t, n, newRand(t), 500, map[string]string{})
			if got := canonical(backUp(t, n)); got != canonical(model) {
				t.Errorf("backup contains\n%s\nwant\n%s", got, canonical(model))
			}
			// This is more backups than may be open at the same time, so it fails unless End closes
			// each one.
			for range 10 {
				backUp(t, n)
			}
		})
	}
}

// A writer sets a = i and then b = i in one partition, for increasing i, while the test takes
// backups. In every backup, b must not be ahead of a, and both must include the writes that were
// acknowledged before the backup began.
func TestBackup_IsConsistentUnderConcurrentWrites(t *testing.T) {
	n := open(t, smallOptions(vfs.NewMem(), wal.Always))
	defer n.Close()
	p := n.set.Partition([]byte("{t}a"))
	// acknowledged holds the latest i for which both writes were acknowledged. The writer replaces
	// any value that has not been received.
	acknowledged := make(chan int, 1)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := 1; ; i++ {
			for _, key := range []string{"{t}a", "{t}b"} {
				if err := write(t, n, put(n, key, fmt.Sprintf("%09d", i), command.PutOp{})); err != nil {
					t.Error(err)
					return
				}
			}
			select {
			case <-acknowledged:
			default:
			}
			acknowledged <- i
			select {
			case <-stop:
				return
			default:
			}
		}
	})
	for range 20 {
		// The values are padded with zeros, so comparing them as strings compares the numbers.
		lastAcked := fmt.Sprintf("%09d", <-acknowledged)
		info, err := beginBackupOf(t, n, p)
		if err != nil {
			t.Fatal(err)
		}
		_, entries := entriesOf(t, readAll(t, n, info))
		n.backups.End(info.Token, info.Partition)
		if a, b := entries["{t}a"], entries["{t}b"]; a < lastAcked || b < lastAcked || b > a {
			t.Errorf("backup has a = %s and b = %s, want a >= b >= %s (the last acknowledged value)", a, b, lastAcked)
		}
	}
	close(stop)
	wg.Wait()
}

func TestBackup_ReusesTheNewestSnapshotIfNothingHasChanged(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	defer n.Close()
	fill(t, n, newRand(t), 100, map[string]string{})
	snapshotNow(t, n)
	// Nothing is written after this snapshot, so the backup must not add a file.
	before, err := snapshot.List(disk, n.dir.SnapshotDir())
	if err != nil {
		t.Fatal(err)
	}
	backUp(t, n)
	after, err := snapshot.List(disk, n.dir.SnapshotDir())
	if err != nil || len(after) != len(before) {
		t.Errorf("after the backup, List() = %d snapshots, %v; want %d, nil", len(after), err, len(before))
	}
}

func TestBackup_OpenBackupSurvivesTheDeletionOfItsFile(t *testing.T) {
	disk := vfs.NewMem()
	o := smallOptions(disk, wal.Always)
	o.SnapshotKeep = 1
	n := open(t, o)
	defer n.Close()
	if err := write(t, n, put(n, "k", "old", command.PutOp{})); err != nil {
		t.Fatal(err)
	}
	p := n.set.Partition([]byte("k"))
	info, err := beginBackupOf(t, n, p)
	if err != nil {
		t.Fatal(err)
	}
	// With the backup still open, write newer snapshots until its file is pruned. The backup must
	// remain readable and hold the old value.
	for range 3 {
		if err := write(t, n, put(n, "k", "new", command.PutOp{})); err != nil {
			t.Fatal(err)
		}
		snapshotNow(t, n)
	}
	if _, err := disk.Stat(n.dir.SnapshotDir() + "/" + snapshot.FileName(partition.GroupID(p.Number), info.Index)); err == nil {
		t.Fatal("test setup: the backup's snapshot file was not pruned")
	}
	if _, entries := entriesOf(t, readAll(t, n, info)); entries["k"] != "old" {
		t.Errorf("the backup contains %v, want k=old", entries)
	}
}

func TestBackup_NodeClosesWithOpenBackups(t *testing.T) {
	n := open(t, smallOptions(vfs.NewMem(), wal.Always))
	info, err := beginBackupOf(t, n, n.set.Partitions()[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.backups.Read(t.Context(), info.Token, info.Partition, 0, make([]byte, 1)); !errors.Is(err, nodeapi.ErrBackupGone) {
		t.Errorf("Read after Close = %v, want ErrBackupGone", err)
	}
	if _, err := beginBackupOf(t, n, n.set.Partitions()[0]); !errors.Is(err, nodeapi.ErrClosed) {
		t.Errorf("starting a backup after Close returned %v, want ErrClosed", err)
	}
}

// If a backup's file cannot be written, the first Read returns the disk error and the next returns
// nodeapi.ErrBackupGone. A client that resumes the backup then starts over, whereas the same disk
// error would block it forever.
func TestBackup_IsDiscardedAfterAWriteError(t *testing.T) {
	disk := vfs.NewMem()
	n := open(t, smallOptions(disk, wal.Always))
	defer n.Close()
	mustPut(t, n, "key", "value")
	// Make the disk full, so that the backup's file cannot be written.
	disk.SetLimit(1)
	defer disk.SetLimit(1 << 30)
	token, _, err := n.backups.BeginAll(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, wantGone := range []bool{false, true} {
		_, _, err := n.backups.Read(t.Context(), token, n.set.Partition([]byte("key")).Number, 0, nil)
		if err == nil || errors.Is(err, nodeapi.ErrBackupGone) != wantGone {
			t.Fatalf("Read() = %v, want an error for which errors.Is(err, ErrBackupGone) is %v", err, wantGone)
		}
	}
}
