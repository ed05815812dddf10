//go:build integration || long

package tools

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check that deleted data can be erased permanently. A deleted value remains in the
// log, in snapshots and in the change log, which retains past writes for the duration of the
// History setting. Three features read the change log: watches of a key, the change feed (a stream
// of all writes), and undo, which restores a past state. Once the History period has passed, none
// of them may return the value, and BGREWRITEAOF must remove it from disk.
//
// bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
// time. must(v, err) returns v and panics on an error; must(0, err) checks a lone error.

// secret contains no repeated sequences, so it appears verbatim even in a compressed snapshot.
const secret = "q7Zp-please-erase-K3xw9"

// filesWithSecret returns the files under dir that contain secret.
func filesWithSecret(dir string) (found []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(secret)) {
			found = append(found, path)
		}
		return nil
	})
	return found
}

// rewriteAOF sends BGREWRITEAOF to a node and waits for it to finish.
func rewriteAOF(t *testing.T, node *vegadb.Node) {
	t.Helper()
	resptest.Dial(t, node.Addr(), "BGREWRITEAOF").Close()
	suite.Eventually(t, "the rewrite has finished", func() bool { return !node.Facts().Snapshot.Erasing })
	if s := node.Facts().Snapshot; s.EraseFailed {
		t.Fatalf("BGREWRITEAOF failed: %v", s.LastError)
	}
}

// startWithHistory starts nodes whose log segments are small enough to be searched.
func startWithHistory(t *testing.T, nodes int, history time.Duration) (*vegadb.DevCluster, *client.Client) {
	cluster := vegadbtest.StartCluster(t, nodes, inprocess.StandaloneIfAlone(nodes), func(c *vegadb.Config) {
		c.Partitions = 2
		c.History = history
		c.LogSegmentBytes = 1 << 20
		c.MaxValueBytes = 64 << 10
	})
	return cluster, connect(t, cluster.Addrs()...)
}

func TestBGRewriteAOF_ErasesADeletedValueFromEveryFile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes   int
		history time.Duration
	}{"single": {1, time.Minute}, "single without history": {1, 0}, "cluster without history": {3, 0}} {
		bubble.Run(t, name, func(t *testing.T) {
			cluster, db := startWithHistory(t, c.nodes, c.history)
			must(db.Watch(t.Context(), "person"))
			for range 3 {
				must(db.Do(t.Context(), "SET", "person", secret))
				for _, node := range cluster.Nodes() {
					must(0, node.Snapshot(t.Context()))
				}
			}
			must(db.Do(t.Context(), "GETDEL", "person")) // the reply is also stored, for retries
			<-time.After(c.history + time.Millisecond)
			must(db.Do(t.Context(), "SET", "other", "stays"))
			for _, node := range cluster.Nodes() {
				dir := node.Settings().DataDir
				if filesWithSecret(dir) == nil {
					t.Fatal("the value is not in any file before the rewrite, so the search proves nothing")
				}
				rewriteAOF(t, node)
				if found := filesWithSecret(dir); found != nil {
					t.Errorf("after BGREWRITEAOF, the value is still in %v", found)
				}
			}
			// The rewritten files must still be good enough to restart from.
			for i := range c.nodes {
				must(0, cluster.Stop(t.Context(), i))
				must(cluster.Restart(i))
			}
			if e, err := connect(t, cluster.Addrs()...).Get(t.Context(), "other"); err != nil {
				t.Errorf("Get(other) after a restart = %v, %v; want the value", e, err)
			}
		})
	}
}

func TestHistory_HidesChangesOlderThanTheSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		_, db := startWithHistory(t, 1, time.Minute)
		watch := must(db.Watch(t.Context(), "person"))
		source := changelog.OpenHistory(db, changelog.HistoryOptions{})
		start := must(source.Ends(t.Context()))
		must(db.Do(t.Context(), "MSET", "person", secret, "other", "old", "b", "old"))
		written := time.Now()
		<-time.After(time.Second)
		must(db.Do(t.Context(), "DEL", "person"))
		<-time.After(61 * time.Second)

		// All writes are now older than the one-minute history. The change feed, the watch and undo
		// must each reject them.
		for _, at := range start {
			if page, err := source.Read(t.Context(), at.Partition, at.Index); !errors.Is(err, client.ErrCompacted) {
				t.Errorf("change feed Read = %v, %v; want ErrCompacted", page, err)
			}
		}
		for change, err := range watch.Changes(t.Context()) {
			if !errors.Is(err, client.ErrCompacted) {
				t.Errorf("watcher received %v, %v; want ErrCompacted", change, err)
			}
			break
		}
		if must(undo.Open(t.Context(), db)).Allows(undo.At(written)) {
			t.Error("undo allows a target that is older than the history setting")
		}
	})
}

// Undo rebuilds a past state from a base snapshot and the changes after it. A recent FLUSHALL must
// be undoable even if the base and the flushed values are older than the History setting.
func TestUndo_BeginsAtABaseThatIsOlderThanTheSetting(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, db := startWithHistory(t, 1, time.Minute)
		must(db.Do(t.Context(), "MSET", "a", "old", "other", "old", "b", "old"))
		<-time.After(61 * time.Second)
		must(db.Do(t.Context(), "FLUSHALL"))
		// The second pass checks that BGREWRITEAOF keeps the base, which contains no value that was
		// deleted long ago.
		for range 2 {
			past := must(undo.Open(t.Context(), db))
			state := must(checker.Restored(t.Context(), past, must(past.Events(t.Context()))[0].Before()))
			if strings.Join(state["other"], "") != "old" {
				t.Errorf("state before the flush = %v, want other = old", state)
			}
			rewriteAOF(t, cluster.Nodes()[0])
		}
	})
}
