//go:build integration || long

package tools

import (
	"archive/zip"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	vnode "github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file checks that the current build can read the files that earlier releases wrote.
//
// The fixture w (an archiveEnv) holds a client and an archive, the continuous backup that nodes
// upload. w.start(dir) starts a node on a data directory, w.do returns a command's raw RESP reply,
// and w.write(v) sets the keys "a" and "b" to v. must(v, err) returns v and panics on an error;
// must(0, err) checks a lone error.

// releasedFiles is a directory with one zip file for each release up to 0.5.0, recorded by a build
// from shortly before that release. Each zip file contains the data directories of a single node and
// of a cluster, a backup, and an archive. Later releases are recorded only in test/formats.
const releasedFiles = "testdata/releases"

// releasedValues are written twice, once before a snapshot and once after it, so that both the
// snapshot and the log contain them. KEY is replaced by the key.
var releasedValues = []struct{ key, write, read, reply string }{
	{"string", "SET KEY text", "GET KEY", "$4 text"},
	// The reply is RESP with each line break replaced by a space, so "$1 7" is the string "7".
	{"counter", "INCRBY KEY 7", "GET KEY", "$1 7"},
	{"expiring", "SET KEY text EXAT 4000000000", "EXPIRETIME KEY", ":4000000000"},
	{"hash", "HSET KEY a 1 b 2", "HMGET KEY a b", "*2 $1 1 $1 2"},
	{"field", "HSETEX KEY EXAT 4000000000 FIELDS 1 a 1", "HEXPIRETIME KEY FIELDS 1 a", "*1 :4000000000"},
	{"list", "RPUSH KEY a b", "LRANGE KEY 0 -1", "*2 $1 a $1 b"},
	{"set", "SADD KEY a b", "SMISMEMBER KEY a b c", "*3 :1 :1 :0"},
	{"zset", "ZADD KEY 2 a 1.5 b", "ZRANGE KEY 0 -1 WITHSCORES", "*4 $1 b $3 1.5 $1 a $1 2"},
	{"stream", "XADD KEY 5-1 a 1", "XRANGE KEY - +", "*1 *2 $3 5-1 *2 $1 a $1 1"},
	{"json", `JSON.SET KEY $ {"a":[1,true]}`, "JSON.GET KEY", `$14 {"a":[1,true]}`},
	{"bloom", "BF.ADD KEY a", "BF.MEXISTS KEY a b", "*2 :1 :0"},
	{"hyperloglog", "PFADD KEY a b c", "PFCOUNT KEY", ":3"},
}

// The test starts this build from each release's recorded files, in every way that they can be
// read, and checks that all of releasedValues are there.
func TestFormats_FilesOfEachReleaseAreRead(t *testing.T) {
	t.Parallel()
	releases := must(filepath.Glob(releasedFiles + "/*.zip"))
	if len(releases) == 0 {
		t.Fatal("no release is recorded in", releasedFiles)
	}
	for _, release := range releases {
		// read runs a subtest on its own copy of the files.
		read := func(name string, test func(w *archiveEnv, dir string)) {
			bubble.Run(t, filepath.Base(release)+" "+name, func(t *testing.T) {
				files := must(zip.OpenReader(release))
				defer files.Close()
				dir := t.TempDir()
				must(0, os.CopyFS(dir, files))
				// Every bubble (a test that runs on a simulated clock) starts at the same time, so
				// advance this one past the end of the recording.
				time.Sleep(10 * time.Minute)
				w := archiveEnvIn(t, dir)
				test(w, dir)
				w.expectReleasedValues()
				if filepath.Base(release) != "0.1.0.zip" { // 0.1.0 did not support search
					expectIndexes(t, w.db, "in the release's files", "[released]")
				}
			})
		}
		read("single node", func(w *archiveEnv, dir string) {
			w.expectReleasedNode(w.start(dir+"/single", smallLog).Addr())
		})
		read("cluster", func(w *archiveEnv, dir string) {
			w.expectReleasedNode(w.startClusterIn(dir + "/cluster").Addrs()[0])
			w.awaitUploads() // the archive setting is still in effect
		})
		read("recovered cluster", func(w *archiveEnv, dir string) {
			paths := vnode.LastCopyPaths{From: must(filepath.Glob(dir + "/cluster/node*")), To: dir + "/new"}
			must(vnode.RecoverLastCopy(w.Context(), vnode.Options{Commands: types.Table()}, paths))
			w.start(paths.To, smallLog)
		})
		for _, name := range []string{"backup", "archive"} {
			read(name, func(w *archiveEnv, dir string) {
				w.start(w.TempDir(), func(c *vegadb.Config) { c.Import = dir + "/" + name })
			})
		}
	}
}

// On a machine with more than eight CPUs, release 0.3.0 gave a standalone node 16 partitions by
// default. The zip file contains the data directory of such a node, which was killed after it had
// executed the writes of releasedValues. It must open without a partitions setting.
func TestFormats_StandaloneDirectoryWith16PartitionsIsRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		files := must(zip.OpenReader("testdata/partitions-16.zip"))
		defer files.Close()
		dir := t.TempDir()
		must(0, os.CopyFS(dir, files))
		// The server ran on a real clock, so set the node's clock to just after the recording.
		offset := time.Until(time.Date(2027, 1, 2, 4, 40, 0, 0, time.UTC))
		w := archiveEnvIn(t, dir)
		w.start(dir+"/single", smallLog, func(c *vegadb.Config) {
			c.Partitions = 0
			c.Machine = &vnode.Machine{Network: bubble.Network(t), Clock: func() time.Time {
				return time.Now().Add(offset)
			}}
		})
		w.expectReleasedValues()
		expectIndexes(t, w.db, "in the release's files", "[released]")
	})
}

// expectReleasedValues checks the keys and the function library that every recording contains.
func (w *archiveEnv) expectReleasedValues() {
	for _, prefix := range []string{"snapshot:", "log:"} {
		for _, v := range releasedValues {
			reply := w.do(strings.Fields(strings.ReplaceAll(v.read, "KEY", prefix+v.key))...)
			if got := strings.Join(strings.Fields(reply), " "); got != v.reply {
				w.Errorf("reading %s%s returned %q, want %q", prefix, v.key, got, v.reply)
			}
		}
		if got := w.do("LINDEX", prefix+"large", "39"); got != "$1002\r\n"+strings.Repeat("x", 1000)+"40\r\n" {
			w.Errorf("last element of %slarge = %q, want 1000 x's followed by 40", prefix, got)
		}
	}
	// a and b hold the last prefix that was written, and "flushed" was deleted by FLUSHALL.
	got := w.do("MGET", "a", "b", "flushed") + w.do("FCALL", "hello", "0")
	if want := "*3\r\n$4\r\nlog:\r\n$4\r\nlog:\r\n$-1\r\n$5\r\nworld\r\n"; got != want {
		w.Errorf("MGET and FCALL returned %q, want %q", got, want)
	}
}

// expectReleasedNode checks the users and the change log, which exist only in a data directory.
func (w *archiveEnv) expectReleasedNode(address string) {
	if _, err := dial(w.T, address).Do("AUTH", "shop", "password"); err != nil {
		w.Errorf("AUTH as the recorded user failed: %v", err)
	}
	events := must(must(undo.Open(w.Context(), w.db)).Events(w.Context()))
	if len(events) != 1 || events[0].Command != "FLUSHALL" {
		w.Errorf("change log events = %+v, want one FLUSHALL", events)
	}
}

// archiveEnvIn returns a fixture whose archive is stored under dir.
func archiveEnvIn(t *testing.T, dir string) *archiveEnv {
	w := newArchiveEnv(t)
	w.dir = backup.Local(vfs.OS(), dir+"/archive")
	return w
}

func smallLog(c *vegadb.Config) { c.LogSegmentBytes, c.MaxValueBytes = 4<<20, 64<<10 }

// startClusterIn starts three nodes with their data in dir, which may be new or already contain a
// cluster, and connects to them.
func (w *archiveEnv) startClusterIn(dir string) *vegadb.DevCluster {
	c := vegadb.DefaultConfig()
	w.useStore(&c)
	smallLog(&c)
	c.AdminAddr = ""
	c.Machine = &vnode.Machine{Network: bubble.Network(w.T)}
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	cluster := must(vegadb.StartDevCluster(ctx, 3, vegadb.DevConfig{Node: c, Dir: dir}))
	w.Cleanup(func() { must(0, cluster.Close(context.Background())) })
	w.connect(cluster.Addrs()...)
	return cluster
}
