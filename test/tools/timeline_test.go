//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover resuming a change feed (a stream of all writes) or a watch (a stream of one
// key's changes) from a saved position. A position holds a log index for each partition and a
// timeline, which identifies one history of the log. When data directories are restored from an
// older copy, the same indexes are reused for different writes. A new timeline therefore begins,
// and positions in the lost part of the old one must be rejected.
//
// Feeds and watches read the change log, which is stored in the "history" subdirectory of a data
// directory. start(t, nodes, partitions) starts a cluster and returns it with a client, and
// startNode(t, partitions) starts a single node that can be restarted. run(t, db, words(...))
// executes commands that must succeed and returns the last reply. bubble.Test runs a test on a
// simulated clock and network, so sleeps and timeouts take no real time.

// A site is a single node or a cluster whose data directories a test can modify between restarts.
type site struct {
	*vegadb.DevCluster
	t    *testing.T
	dirs []string
	db   *client.Client
}

func startSite(t *testing.T, nodes, partitions int) *site {
	s := &site{t: t}
	s.DevCluster, s.db = start(t, nodes, partitions)
	for _, n := range s.Nodes() {
		s.dirs = append(s.dirs, n.Settings().DataDir)
	}
	return s
}

// restart stops all nodes, calls change for each data directory, and starts the nodes again.
func (s *site) restart(change func(i int, dir string) error) {
	s.t.Helper()
	var err error
	for i := range s.dirs {
		err = errors.Join(err, s.Stop(s.t.Context(), i))
	}
	for i, dir := range s.dirs {
		err = errors.Join(err, change(i, dir))
		_, restartErr := s.Restart(i)
		err = errors.Join(err, restartErr)
	}
	if err := errors.Join(err, s.WaitSettled(s.t.Context())); err != nil {
		s.t.Fatal(err)
	}
	s.db = connect(s.t, s.Addrs()...)
}

// backupPosition takes a backup, discards its data, and returns its change feed position.
func (s *site) backupPosition() string {
	s.t.Helper()
	m, err := backup.Scan(s.t.Context(), s.db, backup.Options{}, func(backup.Entry) error { return nil })
	if err != nil {
		s.t.Fatal(err)
	}
	return m.Position
}

// nextInFeed returns the first command after a position, and the position after its transaction.
func (s *site) nextInFeed(position string) (command, next string, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), waitLimit)
	defer cancel()
	feed, err := s.db.Feed(ctx, client.After(position))
	if err != nil {
		return "", "", err
	}
	for t, err := range feed.Transactions(ctx) {
		if err != nil {
			return "", "", err
		}
		command = fmt.Sprintf("%s", t.Commands[0].Args)
		break
	}
	return command, feed.Position(), nil
}

func (s *site) expectInFeed(position, want string) (next string) {
	s.t.Helper()
	got, next, err := s.nextInFeed(position)
	if got != want {
		s.t.Fatalf("%d nodes: first command after %s = %s, want %s (error: %v)",
			len(s.dirs), position, got, want, err)
	}
	return next
}

// nextInWatch is like nextInFeed, but watches the key k and returns its next value.
func (s *site) nextInWatch(position string) (value, next string, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), waitLimit)
	defer cancel()
	w, err := s.db.Watch(ctx, "k", client.After(position))
	if err != nil {
		return "", "", err
	}
	for change, err := range w.Changes(ctx) {
		return string(change.Value), w.Position(), err
	}
	return "", "", nil
}

// All nodes are restored from an older copy of their data. Feed and watch positions from the lost
// timeline must be rejected, while positions from before the copy must still work.
func TestPosition_IsRejectedOnlyIfItsWritesWereRolledBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			s := startSite(t, nodes, 1)
			copies := t.TempDir()
			copyOf := func(i int) string { return filepath.Join(copies, fmt.Sprint(i)) }
			w, err := s.db.Watch(t.Context(), "k")
			if err != nil {
				t.Fatal(err)
			}
			run(t, s.db, words("SET", "other", "in the backup"))
			// kept and w's position precede the copy of the data. lost and watched follow a write
			// that the rollback will discard.
			kept := s.backupPosition()
			s.restart(func(i int, dir string) error { return os.CopyFS(copyOf(i), os.DirFS(dir)) })
			run(t, s.db, words("SET", "k", "lost"))
			lost := s.expectInFeed(kept, "[SET k lost]")
			_, watched, err := s.nextInWatch(w.Position())
			if err != nil {
				t.Fatal(err)
			}

			s.restart(func(i int, dir string) error {
				return errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(copyOf(i))))
			})
			// The new log is at first shorter than the lost positions, and then grows past them.
			for i := range 6 {
				_, _, feedErr := s.nextInFeed(lost)
				_, _, watchErr := s.nextInWatch(watched)
				_, timeline, _ := strings.Cut(lost, "@")
				for _, err := range []error{feedErr, watchErr} {
					if !errors.Is(err, client.ErrOtherTimeline) || !strings.Contains(err.Error(), timeline) {
						t.Fatalf("%d nodes: resuming at %s after %d new writes = %v, want ErrOtherTimeline "+
							"with the timeline's ID", nodes, lost, i, err)
					}
				}
				run(t, s.db, words("SET", "k", i))
			}
			s.expectInFeed(kept, "[SET k 0]")
			if value, _, err := s.nextInWatch(w.Position()); value != "0" {
				t.Errorf(`%d nodes: the watch delivered %q, %v; want "0"`, nodes, value, err)
			}
		}
	})
}

// After the change log's files are deleted, a feed can still resume if none of the deleted records
// changed any data. Otherwise it must fail with ErrCompacted.
func TestFeed_ResumesAfterCompactionUnlessItMissedAChange(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, nodes := range []int{1, 3} {
			s := startSite(t, nodes, 2)
			missed := s.backupPosition()
			run(t, s.db, words("MSET", "a", 1, "b", 1))
			position := s.backupPosition()

			// None of these commands changes any data, so a feed at position misses nothing if they
			// are deleted.
			run(t, s.db, words("SETNX", "a", 2), words("MSETNX", "a", 2, "b", 2), words("DEL", "absent"))
			s.backupPosition() // in a cluster, this logs a barrier in every partition
			if nodes > 1 {
				split := wire.AdminRequest{Op: wire.AdminSplit, Partition: new(0)}
				if _, err := s.db.Admin(t.Context(), split.Append(nil)); err != nil {
					t.Fatal(err)
				}
				suite.EventuallySucceeds(t, func() error {
					if topology, err := s.db.Topology(t.Context()); len(topology.Partitions) < 3 {
						return fmt.Errorf("the split has not happened yet (error: %v)", err)
					}
					return s.WaitSettled(t.Context())
				})
				s.backupPosition()
			}
			for _, n := range s.Nodes() {
				if err := n.Snapshot(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			s.restart(func(_ int, dir string) error { return os.RemoveAll(filepath.Join(dir, "history")) })

			if _, _, err := s.nextInFeed(missed); !errors.Is(err, client.ErrCompacted) {
				t.Errorf("%d nodes: resuming before a deleted change = %v, want ErrCompacted", nodes, err)
			}
			for _, key := range []string{"a", "b", "c", "d"} { // these keys cover all partitions
				run(t, s.db, words("SET", key, 3))
				position = s.expectInFeed(position, "[SET "+key+" 3]")
			}
		}
	})
}

func TestFeed_RejectsAPositionWithAMissingPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSite(t, 3, 2)
		before := s.backupPosition()
		split(t, s.db, 0)
		after := s.backupPosition()
		run(t, s.db, words("SET", "k", "new"))
		s.expectInFeed(before, "[SET k new]")
		// A position has one entry per partition. Leaving out any one of them must be rejected.
		cluster, complete, _ := changelog.ParsePosition(after)
		for i := range complete {
			position := slices.Delete(slices.Clone(complete), i, i+1).Text(cluster)
			if _, err := s.db.Feed(t.Context(), client.After(position)); !errors.Is(err, client.ErrInvalidArgument) {
				t.Errorf("Feed after %s returned %v, want ErrInvalidArgument", position, err)
			}
		}
	})
}

// The standby has writes that its source lost in a rollback. Its log indexes are therefore higher
// than the source's, even though it is missing the newest write.
func TestSwitch_RejectsAStandbyOnAnotherTimeline(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := startSite(t, 1, 1)
		saved := t.TempDir()
		_, target := start(t, 1, 1)
		s.restart(func(_ int, dir string) error { return os.CopyFS(saved, os.DirFS(dir)) })
		for i := range 20 {
			run(t, s.db, words("SET", "lost", i))
		}
		f := startFollower(t, &standby.Follower{Source: s.db, Target: target})
		f.awaitEqual()
		f.stop()
		position := s.backupPosition()
		s.restart(func(_ int, dir string) error { return errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(saved))) })
		run(t, s.db, words("SET", "k", "new"))

		if _, err := standby.Switch(t.Context(), s.db, target, waitLimit); !errors.Is(err, client.ErrOtherTimeline) {
			t.Errorf("Switch = %v, want ErrOtherTimeline", err)
		}
		if _, err := s.db.Feed(t.Context(), client.After(position)); !errors.Is(err, client.ErrOtherTimeline) {
			t.Errorf("opening a feed at a lost position = %v, want ErrOtherTimeline", err)
		}
		run(t, s.db, words("SET", "k", "the source takes writes"))
	})
}

func TestFeed_ContinuesAtAPositionWhenItsNodeIsBack(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		n := startNode(t, 1)
		position := must(n.db.Feed(t.Context())).Position()
		vegadbtest.Stop(t, n.Node)
		opened := make(chan error)
		go func() {
			_, err := n.db.Feed(t.Context(), client.After(position))
			opened <- err
		}()
		time.Sleep(3 * time.Minute) // longer than the client's timeout
		n.restart()
		if err := <-opened; err != nil {
			t.Error(err)
		}
	})
}
