//go:build integration || long

package embedded

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests node.RecoverLastCopy, the last resort after a cluster has permanently lost its
// majority. It builds a new cluster from the data directories of the surviving nodes, which it must
// leave unchanged.
//
// bubble.Test runs a test on a simulated clock and network. onDisk(dir, "") starts a node on the
// data directory dir without joining another cluster. c.Want(reply, command) sends a command and
// checks its reply. In the expected reply, "+" marks a status, "-" an error, and a trailing "..." a
// prefix.

// contents returns the contents of every file under dir, keyed by path.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestLastCopy_RecoversANewClusterFromOneNodesData(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cfg := vegadb.DefaultConfig()
		cfg.AdminAddr = ""
		cfg.Partitions = 16
		cfg.LogSegmentBytes = 8 << 20
		cfg.MaxValueBytes = 1 << 20
		cfg.OnFatal = func(err error) { t.Errorf("vegadb: %v", err) }
		cfg.Machine = &node.Machine{Network: bubble.Network(t)}
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		lost, err := vegadb.StartDevCluster(ctx, 2, vegadb.DevConfig{Node: cfg, Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		oldClusterID := lost.Nodes()[0].Facts().Node.ClusterID
		facts := lost.Nodes()[0].Facts()
		name := facts.Cluster.NameOf(facts.Node.NodeID)
		db, err := client.Open(ctx, client.Options{Dial: bubble.Dialer(t), Addresses: lost.Addrs()})
		if err != nil {
			t.Fatal(err)
		}
		keys := strings.Fields("a b c d e f g h")
		versions := map[string]uint64{}
		for _, key := range keys {
			version, err := db.Put(ctx, key, []byte("value of "+key))
			if err != nil {
				t.Fatal(err)
			}
			versions[key] = version
		}
		db.Close()
		if err := lost.Close(ctx); err != nil {
			t.Fatal(err)
		}

		from := filepath.Join(dir, "node1")
		to := filepath.Join(dir, "recovered")
		before := contents(t, from)
		// A dry run must report all keys without creating anything.
		report, err := recoverLastCopy(t, "", from)
		if err != nil || report.Keys != int64(len(keys)) || len(report.Missing)+len(report.Behind) > 0 || report.NewCluster != "" {
			t.Fatalf("RecoverLastCopy = %+v, %v; want all keys, and nothing missing or behind", report, err)
		}
		if report.Sources[0].Node != name {
			t.Errorf("the report is about the node %s, want %s", report.Sources[0].Node, name)
		}
		if _, err := os.Stat(to); err == nil {
			t.Error("a dry run created the target directory")
		}
		if _, err := recoverLastCopy(t, to, from); err != nil {
			t.Fatal(err)
		}
		// The real recovery must leave its source untouched, and must not overwrite its own result
		// when it is run again.
		if !maps.Equal(before, contents(t, from)) {
			t.Error("RecoverLastCopy modified the source directory")
		}
		if _, err := recoverLastCopy(t, to, from); err == nil {
			t.Error("RecoverLastCopy into a directory that contains data succeeded, want an error")
		}

		for range 2 { // the second iteration checks a restart
			n := vegadbtest.Start(t, onDisk(to, ""))
			if n.Facts().Node.ClusterID == oldClusterID {
				t.Error("the recovered node has the old cluster ID, want a new one")
			}
			db, err := client.Open(ctx, client.Options{Dial: bubble.Dialer(t), Addresses: []string{n.Addr()}})
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range keys {
				if value, err := db.Get(ctx, key); err != nil || string(value) != "value of "+key {
					t.Errorf("Get(%s) = %q, %v; want the original value", key, value, err)
				}
			}
			// Versions must keep increasing, so that a version from the old cluster never matches a
			// new write.
			if version, err := db.Put(ctx, keys[0], []byte("value of "+keys[0])); err != nil || version <= versions[keys[0]] {
				t.Errorf("a new write has version %d, want more than %d (error: %v)", version, versions[keys[0]], err)
			}
			db.Close()
			vegadbtest.Stop(t, n)
		}
	})
}

// recoverLastCopy recovers the data directories in from into the directory to. If to is empty, it
// performs a dry run.
func recoverLastCopy(t *testing.T, to string, from ...string) (*node.LastCopy, error) {
	return node.RecoverLastCopy(t.Context(), node.Options{Commands: types.Table()}, node.LastCopyPaths{From: from, To: to})
}

// One node is stopped before the users, settings and functions change. Recovery from both a stale
// and a current directory must use the newer metadata.
//
// withUsersCluster starts three nodes on which the administrator "ops" has the password "old", and
// c.stop stops nodes by index. oneLibrary defines a function f that returns 1.
func TestLastCopy_HasTheNewestUsersSettingsAndFunctions(t *testing.T) {
	withUsersCluster(t, initialUsers, func(t *testing.T, c usersCluster) {
		stale := c.Nodes()[2].Settings().DataDir
		current := c.Nodes()[0].Settings().DataDir
		c.stop(2)
		time.Sleep(5 * time.Second) // allow simulated time for the elections
		admin := resptest.Dial(t, c.Nodes()[0].Addr(), "AUTH ops old", "FUNCTION LOAD "+oneLibrary)
		admin.Do("CONFIG SET notify-keyspace-events Kg") // the reply reports the stopped node
		admin.Do("ACL SETUSER ops resetpass >new")
		c.stop(1, 0)

		to := filepath.Join(t.TempDir(), "new")
		before := []map[string]string{contents(t, stale), contents(t, current)}
		report, err := recoverLastCopy(t, to, stale, current)
		if err != nil || report.MetaFrom != current || report.MetaBehind {
			t.Fatalf("RecoverLastCopy = %+v, %v; want the users of %s, with nothing lost", report, err, current)
		}
		if !maps.Equal(before[0], contents(t, stale)) || !maps.Equal(before[1], contents(t, current)) {
			t.Error("RecoverLastCopy modified a source directory")
		}
		recovered := resptest.Dial(t, vegadbtest.Start(t, onDisk(to, "")).Addr())
		recovered.Want("-WRONGPASS...", "AUTH ops old")
		recovered.Want("+OK", "AUTH ops new")
		recovered.Want(1, "FCALL f 0")
		recovered.Want([]any{"notify-keyspace-events", "gK"}, "CONFIG GET notify-keyspace-events")
	})
}

func TestLastCopy_ExplainsWrongPathsAndCountsLikeDBSize(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		wantError := func(text, to string, from ...string) {
			t.Helper()
			if _, err := recoverLastCopy(t, to, from...); err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("recovering %s to %q returned %v, want an error containing %q", from, to, err, text)
			}
		}
		parent := t.TempDir()
		dir := filepath.Join(parent, "node")
		n := vegadbtest.Start(t, onDisk(dir, ""))
		resptest.Dial(t, n.Addr(), "FT.CREATE books SCHEMA title TEXT", "HSET book title Emma").Close()
		wantError("stop all nodes", "", dir)
		vegadbtest.Stop(t, n)

		wantError("of each node", "", parent)
		if report, err := recoverLastCopy(t, "", dir); err != nil || report.Keys != 1 {
			t.Errorf("RecoverLastCopy = %+v, %v; want one key, without the index", report, err)
		}
		// A symbolic link must not disguise a duplicate source, or a target inside a source.
		link := filepath.Join(parent, "link")
		if err := os.Symlink(dir, link); err != nil {
			t.Skip("symbolic links are not supported:", err)
		}
		wantError("listed twice", "", dir, link)
		wantError("must not be modified", filepath.Join(link, "new"), dir)
	})
}
