//go:build integration || long

package app_test

import (
	"context"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// With fsync set to "never", WAITAOF must still force a write to disk on a single-node Raft
// cluster. The test verifies this by restarting from a copy of the disk that contains only synced
// data.
func TestWaitAOF_SingleRaftNodeWriteSurvivesPowerFailure(t *testing.T) {
	// start runs a node on the given in-memory disk and returns a Redis connection to it.
	start := func(disk *vfs.Mem) *redis.Conn {
		cfg := app.Config{Server: config.Default()}
		cfg.DataDir = "data"
		cfg.LogSegmentBytes = 1 << 20
		cfg.Fsync = config.FsyncNever
		cfg.Addr = "127.0.0.1:0"
		cfg.AdminAddr = ""
		cfg.RedisClusterAddr = "127.0.0.1:0"
		// With a peer port, the node forms a cluster of one that other nodes could join.
		cfg.PeerAddr = "127.0.0.1:0"
		cfg.Machine = &node.Machine{FS: disk, Network: network.OS()}
		n, err := app.Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.Close(context.Background()) })
		conn, err := (&redis.Server{Address: n.Addr(), Timeout: time.Minute}).Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	disk := vfs.NewMem()
	conn := start(disk)
	exchange(conn, []string{"SET", "k", "precious"})
	// The arguments ask for one local sync, no replicas and no timeout. The first element of the
	// reply counts the local syncs.
	if v, err := conn.Do("WAITAOF", "1", "0", "0"); err != nil || v.Elements[0].N != 1 {
		t.Fatalf("WAITAOF = %v, %v; want a local count of 1", v, err)
	}
	// CrashClone discards everything that was not synced, as a power failure would.
	if v, err := start(disk.CrashClone(nil)).Do("GET", "k"); err != nil || string(v.Bulk) != "precious" {
		t.Errorf(`GET after a power failure = %v, %v; want "precious"`, v, err)
	}
}
