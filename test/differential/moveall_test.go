//go:build redis

package differential

import (
	_ "embed"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// eachServer runs a subtest for each Redis or Valkey binary in $MIGRATE_SERVERS, passing its path
// as program. dumpFor dumps VegaDB's data into a new directory in that program's snapshot format,
// startOld starts the program on a directory, and compareAll checks that two servers hold the same
// data and returns the number of keys.

var (
	moveKeys = flag.Int("keys", 20_000, "number of keys to move from each old server to VegaDB and back")
	moveFrom = flag.String("from", "", "address of a running server whose data is moved instead of "+
		"generated keys; its binary must be the only one in MIGRATE_SERVERS")

	//go:embed testdata/fill.lua
	fillScript string
)

func TestMain(m *testing.M) { os.Exit(clustertest.Main(m)) }

// TestMove_EveryKeyMovesInAndOut moves keys of every type through snapshot files: from a Redis or
// Valkey server to VegaDB with --import, and from VegaDB to a fresh server of the original kind. It
// then compares all keys on the first and last servers.
func TestMove_EveryKeyMovesInAndOut(t *testing.T) {
	eachServer(t, moveAll)
}

func moveAll(t *testing.T, program string) {
	began := time.Now()
	// logStage logs a completed stage and the time that it took.
	logStage := func(what string, args ...any) {
		t.Logf("%6.1f s  %s", time.Since(began).Seconds(), fmt.Sprintf(what, args...))
		began = time.Now()
	}
	from := *moveFrom
	if from == "" {
		from = "127.0.0.1:" + freePort(t)
		_, port, _ := strings.Cut(from, ":")
		realredis.StartProgram(t, program, "--port", port)
		const step = 5000 // small enough that each script finishes before the reply timeout
		// The script's arguments are the numbers of the first and last keys to create.
		for old, n := resptest.Dial(t, from), 0; n < *moveKeys; n += step {
			if reply := old.Do("EVAL", fillScript, "0", strconv.Itoa(n), strconv.Itoa(min(n+step, *moveKeys)-1)); reply != "$-1\r\n" {
				t.Fatalf("the fill script returned %q, want nil", reply)
			}
		}
		logStage("%d keys created", *moveKeys)
	}
	old := resptest.Dial(t, from)
	file := save(t, old)
	logStage("saved to a file")

	// Move the data in: VegaDB imports the snapshot at startup.
	data := filepath.Join(t.TempDir(), "data")
	node := vegadbtest.Start(t, func(cfg *vegadb.Config) { cfg.InMemory, cfg.DataDir, cfg.Import = false, data, file })
	// Delete the file, so that the disk does not have to hold three copies of the data.
	if *moveFrom == "" {
		removeAll(t, file)
	}
	size := old.Do("DBSIZE")
	if got := resptest.Dial(t, node.Addr()).Do("DBSIZE"); got != size {
		t.Errorf("VegaDB has %s keys, want %s", strings.TrimSpace(got), strings.TrimSpace(size))
	}
	logStage("imported by VegaDB")

	// Move the data out: a new server of the original kind loads VegaDB's dump.
	dir := dumpFor(t, program, node.Addr())
	logStage("dumped by VegaDB")
	if err := node.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	removeAll(t, data)

	back := startOld(t, program, dir)
	loaded := back.Do("DBSIZE")
	logStage("loaded by a new server")

	logStage("%d keys compared", compareAll(t, "after the round trip", from, back.address))
	if loaded != size {
		t.Errorf("the new server has %s keys, want %s", strings.TrimSpace(loaded), strings.TrimSpace(size))
	}
}

// removeAll deletes a file or directory that is no longer needed.
func removeAll(t *testing.T, path string) {
	if err := os.RemoveAll(path); err != nil {
		t.Error(err)
	}
}

// save makes a server write a snapshot, and returns the snapshot's path.
func save(t *testing.T, server *resptest.Client) string {
	if reply := server.Do("BGSAVE"); !strings.HasPrefix(reply, "+") {
		t.Fatalf("BGSAVE = %q, want success", reply)
	}
	info := ""
	for !strings.Contains(info, "rdb_bgsave_in_progress:0") {
		time.Sleep(100 * time.Millisecond)
		info = server.Do("INFO", "persistence")
	}
	if !strings.Contains(info, "rdb_last_bgsave_status:ok") {
		t.Fatalf("BGSAVE failed (is the disk full?): %s", info)
	}
	setting := func(name string) string { return resptest.Strings(server.Do("CONFIG GET", name))[1] }
	return filepath.Join(setting("dir"), setting("dbfilename"))
}
