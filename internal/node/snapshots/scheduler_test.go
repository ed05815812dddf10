package snapshots

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// These tests use helpers from harness_test.go. startedStore returns a Store, which manages the
// snapshot files, with an empty log on an in-memory file system. put writes a key to partition 0 as
// one log entry, and indexesOnDisk lists the log indexes of that partition's snapshots, newest
// first.

// run starts a Scheduler that stops when the test finishes.
func run(t *testing.T, files *Store) *Scheduler {
	s := NewScheduler(files, SchedulerOptions{})
	var running sync.WaitGroup
	running.Go(func() { s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return s
}

// Each call to Write runs one round, which writes snapshots and then truncates the log. The store
// retains two snapshots and the log must reach back to the older one, so nothing can be truncated
// until the second round.
func TestScheduler_TruncatesTheLogUpToTheOldestKeptSnapshot(t *testing.T) {
	files := startedStore(t)
	s := run(t, files)
	first := files.log.FirstSegment()
	// Write about 100 KB, which spans several 32 KiB log segments.
	for range 100 {
		put(t, files.Partitions, "key", strings.Repeat("x", 1000))
	}
	check(t, s.Write(t.Context()))
	if files.log.FirstSegment() != first {
		t.Error("the log was truncated with only one snapshot on disk, want no truncation until there are two")
	}
	check(t, s.Write(t.Context()))
	// The low watermark, the index up to which the log is no longer needed, must be at the older
	// snapshot of partition 0 (Raft group 1).
	if got := files.Dir.LowWatermarks()[1]; got != 100 || files.log.FirstSegment() == first {
		t.Errorf("after two rounds: low watermark = %d, first segment = %d; want 100 and a segment after %d",
			got, files.log.FirstSegment(), first)
	}
	// The partition was idle in the second round, so the scheduler appended an empty entry in order
	// to write a second snapshot.
	if got := indexesOnDisk(t, files); !slices.Equal(got, []uint64{101, 100}) || s.Unsaved() != 0 {
		t.Errorf("snapshot indexes = %v, Unsaved() = %d; want [101 100] and 0", got, s.Unsaved())
	}
	if st := s.Status(); st.Written != 2 || st.Running {
		t.Errorf("Status() = %+v, want 2 written snapshots and no running round", st)
	}
}

// A request with the mode forNobody, as used by BGREWRITEAOF, must leave no trace of an overwritten
// value in any snapshot or log segment.
func TestScheduler_EraseRemovesAnOverwrittenValueFromAllFiles(t *testing.T) {
	files := startedStore(t)
	s := run(t, files)
	onDisk := func() (found bool) {
		for _, dir := range []string{files.path, files.Dir.LogDir()} {
			names, err := files.FS.List(dir)
			check(t, err)
			for _, name := range names {
				if f, err := files.FS.Open(filepath.Join(dir, name)); err == nil {
					content, err := io.ReadAll(f)
					check(t, errors.Join(err, f.Close()))
					found = found || bytes.Contains(content, []byte("secret"))
				}
			}
		}
		return found
	}
	put(t, files.Partitions, "key", "secret")
	check(t, s.Write(t.Context()))
	put(t, files.Partitions, "key", "public")
	if !onDisk() {
		t.Fatal("the value was not found on disk before the erase, so the test cannot detect its removal")
	}
	wait, err := s.request(forNobody)
	check(t, err)
	check(t, wait(t.Context()))
	if onDisk() {
		t.Error("the overwritten value is still on disk after the erase")
	}
}

// The Scheduler is never run, so requests stay queued until Cancel or Close fails them.
func TestScheduler_CancelAndCloseFailTheQueuedRequests(t *testing.T) {
	s := NewScheduler(startedStore(t), SchedulerOptions{})
	wait, err := s.request(forNobody)
	check(t, err)
	// The first Cancel fails the queued erase. The second finds nothing to cancel.
	if !s.Status().Erasing || !s.Cancel() || wait(t.Context()) != ErrCanceled || !s.Status().EraseFailed || s.Cancel() {
		t.Errorf("after Cancel: Status() = %+v, want the queued erase to have failed with ErrCanceled", s.Status())
	}
	wait, err = s.Start()
	check(t, err)
	s.Close()
	if _, err := s.Start(); err != nodeapi.ErrClosed || wait(t.Context()) != nodeapi.ErrClosed {
		t.Errorf("after Close: Start() error = %v, want ErrClosed for both the new and the queued request", err)
	}
}

// Before a truncation, recordStates asks the Raft loop, the goroutine that drives all groups, to
// append their hard states to the log again. If the loop has exited, recordStates must return
// ErrClosed instead of blocking.
func TestLocalGroups_DoNotWaitForAStoppedLoop(t *testing.T) {
	files := startedStore(t)
	loop := raftgroup.NewLoop(raftgroup.Options{})
	stop := make(chan struct{})
	close(stop)
	// Run returns immediately, because stop is already closed.
	loop.Run(stop, raftgroup.Environment{Log: files.log})
	g := localGroups{store: files, cluster: &ClusterParts{Loop: loop}}
	if _, err := g.recordStates(t.Context()); !errors.Is(err, nodeapi.ErrClosed) {
		t.Error(err)
	}
}
