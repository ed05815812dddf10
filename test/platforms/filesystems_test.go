//go:build platforms

package platforms

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// diskBytes is the size of a node's disk. XFS requires at least 300 MiB.
const diskBytes = 320 << 20

func TestFullDisk_RejectsWritesButServesReadsAndDeletions(t *testing.T) {
	installPackages(t, "e2fsprogs", "xfsprogs", "btrfs-progs")
	server := filepath.Join(build(t, "linux", "amd64", "./cmd/server"), "server")
	setups := map[string]clustertest.Options{
		"standalone": {},
		"everysec":   {Fsync: "everysec"},
		"cluster":    {Nodes: 3},
	}
	for _, kind := range []string{"ext4", "xfs", "btrfs"} {
		for name, o := range setups {
			t.Run(kind+"/"+name, func(t *testing.T) {
				o.Server, o.FileSystem = server, kind
				o.DiskBytes = diskBytes
				checkFullDisk(t, clustertest.Start(t, o))
			})
		}
		// A copy has holes instead of reserved blocks. On btrfs it is also copy-on-write, like the
		// files of release 0.4.0.
		t.Run(kind+"/copied", func(t *testing.T) {
			c := clustertest.Start(t, clustertest.Options{Server: server, FileSystem: kind, DiskBytes: diskBytes})
			n := c.Node(1)
			check(t, n.Terminate(t.Context()))
			command(t, "cp", "-r", "--reflink=never", "--sparse=always", n.DataDir, n.DataDir+".copy")
			check(t, errors.Join(os.RemoveAll(n.DataDir), os.Rename(n.DataDir+".copy", n.DataDir)))
			check(t, n.Start(t.Context()))
			checkFullDisk(t, c)
		})
	}
}

// checkFullDisk lets another program fill every node's disk. It checks that the cluster rejects
// writes but serves reads and deletions, also after the nodes have been killed, and that it accepts
// writes again when space has been freed.
func checkFullDisk(t *testing.T, c *clustertest.Cluster) {
	const restarts = 2
	fill := func() {
		for _, n := range c.Nodes() {
			// XFS and btrfs reserve more than a write needs, and release the rest afterward.
			for range 3 {
				check(t, n.FillDisk())
			}
		}
	}
	// Retry, because a cluster may be electing its leaders.
	await := func(want string, command ...any) {
		t.Helper()
		suite.EventuallySucceeds(t, func() error {
			conn := resptest.Dial(t, c.Node(1).Addr)
			defer conn.Close()
			if got := resptest.Format(conn.Do(command...)); !strings.HasPrefix(got, want) {
				return fmt.Errorf("%.40s returned %.200s, want %s", fmt.Sprintf("%v", command), got, want)
			}
			return nil
		})
	}
	for i := range restarts + 1 {
		await("OK", "MSET", i, "kept", fmt.Sprint("a", i), "", fmt.Sprint("b", i), "")
	}
	fill()
	// Use up the log's space with ever smaller writes.
	conn := resptest.Dial(t, c.Node(1).Addr)
	for size, writes := 100_000, 0; size > 0; writes++ {
		reply := resptest.Format(conn.Do("SET", "filler", strings.Repeat("v", size)))
		if strings.HasPrefix(reply, "-MISCONF") {
			size /= 10
		} else if writes > 5000 {
			t.Fatalf("SET returned %s after %d writes to a full disk, want MISCONF", reply, writes)
		}
	}
	value := strings.Repeat("v", 100_000)
	for i := range restarts + 1 {
		if i > 0 {
			for _, n := range c.Nodes() {
				n.Kill()
			}
			fill()
			for _, n := range c.Nodes() {
				check(t, n.Launch())
			}
			check(t, c.Node(1).WaitReady(t.Context()))
		}
		await("-MISCONF", "SET", "large", value)
		await("kept", "GET", i)
		await("1", "DEL", i)
		await("2", "DEL", fmt.Sprint("a", i), fmt.Sprint("b", i))
	}
	await("OK", "FLUSHALL")
	for _, n := range c.Nodes() {
		check(t, n.FreeDisk())
	}
	await("OK", "SET", "large", value)
	await("1", "DBSIZE")
}
