//go:build integration || long

package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/memscan"
	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover package memscan, which scans all keys page by page and reports how memory is
// divided among databases, types and key prefixes. A scan visits the partitions in the order of
// their hash slots, so splitting a partition or losing its leader must not make it skip or repeat
// keys.
//
// split(t, db, p) splits partition p in two, and a router is a proxy in front of the cluster.
// c.Want(want, command...) sends a command and checks its reply. must(v, err) returns v and panics
// on an error; must(0, err) checks a lone error. bubble.Test runs a test on a simulated clock and
// network, so sleeps and timeouts take no real time.

const scannedKeys = 3000

// fillForScan writes scannedKeys keys, divided evenly among the prefixes "shop:0:", "shop:1:" and
// "shop:2:". It returns the connection that it used.
func fillForScan(t *testing.T, addr string) *resptest.Client {
	c := resptest.Dial(t, addr)
	command := []any{"MSET"}
	for i := range scannedKeys {
		command = append(command, fmt.Sprintf("shop:%d:%d", i%3, i), "v")
	}
	c.Want("+OK", command...)
	return c
}

// startScan returns a scan that uses small pages.
func startScan(db *client.Client) *memscan.Scan {
	return memscan.New(db, keystats.Request{Separators: ":", Limit: 100})
}

func finishScan(ctx context.Context, scan *memscan.Scan) *memscan.Report {
	for scan.Next(ctx) {
	}
	return scan.Report(10)
}

func TestMemoryScan_ExplainsTheMemoryOfAFullNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addr := vegadbtest.Start(t).Addr()
		c := fillForScan(t, addr)
		// Add two large keys: a string with a long binary name and a TTL, and a hash of about 10 MB
		// in database 3, which exceeds the limit that is set next.
		c.Want("+OK", "SET", "\xff:"+strings.Repeat("k", 5000), strings.Repeat("v", 500_000), "EX", 1000)
		c.Want("+OK", "SELECT", 3)
		c.Want(1, "EVAL", "for i = 1, 10000 do redis.call('HSET', 'big', i, string.rep('x', i % 2000)) end return 1", 0)
		c.Want("+OK", "CONFIG", "SET", "maxmemory", "8mb")
		suite.Eventually(t, "the node is full", func() bool { return strings.HasPrefix(c.Do("HSET big 1 x"), "-OOM") })

		db := connect(t, addr)
		r := finishScan(t.Context(), startScan(db))
		data := must(memscan.Nodes(t.Context(), db))[0].Resident.Data
		if !r.Complete || r.Keys != scannedKeys+2 || r.WithExpiry.Keys != 1 || r.Bytes < data*9/10 || r.Bytes > data*11/10 {
			t.Fatalf("report = %+v, want all keys and about %d bytes", r, data)
		}
		if k := r.Biggest[0]; k.Text != "big" || k.Database != 3 || k.Type != "hash" || k.Bytes != r.Types[0].Bytes {
			t.Errorf("the biggest key is %+v, want the hash in database 3", k)
		}
		if k := r.Biggest[1]; !k.Truncated || k.Binary == nil {
			t.Errorf("the second biggest key is %+v, want a truncated binary name", k)
		}
		if p := r.Databases[1].Prefixes[1].Prefixes; len(p) != 3 || p[0].Keys != scannedKeys/3 || p[0].AtLeast {
			t.Errorf("prefixes under shop: = %+v, want three with exactly a third of the keys each", p)
		}
	})
}

func TestMemoryScan_CountsEachKeyOnceDuringSplitsAndFailovers(t *testing.T) {
	for _, port := range []string{"node", "router"} {
		t.Run(port, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx := t.Context()
				cluster := vegadbtest.StartCluster(t, 4, func(c *vegadb.Config) { c.Partitions = 2 })
				addrs := cluster.Addrs()
				fillForScan(t, addrs[0])
				admin := connect(t, addrs...)
				db := admin
				if port == "router" {
					db = connect(t, inprocess.StartRouter(t, addrs).Addr())
				}
				if nodes := must(memscan.Nodes(ctx, db)); len(nodes) != 4 {
					t.Errorf("Nodes() = %+v, want 4 nodes", nodes)
				}
				scan := startScan(db)
				// advance continues the scan until the given fraction of it is complete.
				advance := func(to float64) {
					for share := 0.0; share < to && scan.Next(ctx); {
						_, share = scan.Progress()
					}
				}
				stopLeader := func() {
					topology := must(admin.Topology(ctx))
					leader := topology.Nodes[topology.Partitions[1].Leader].Address
					if err := cluster.Stop(ctx, slices.Index(addrs, leader)); err != nil {
						t.Fatal(err)
					}
				}
				advance(0.2)
				split(t, admin, 0) // the partition being scanned
				advance(0.7)
				split(t, admin, 0) // a partition that has already been scanned
				stopLeader()
				if r := finishScan(ctx, scan); !r.Complete || r.Keys != scannedKeys {
					t.Fatalf("report = %+v, want all %d keys", r, scannedKeys)
				}

				scan = startScan(db)
				advance(0.7)
				stopLeader() // partition 1 loses its majority
				// The two splits affected only the first half of the slots, so the scan stops where
				// partition 1 begins.
				if r := finishScan(ctx, scan); r.Complete || r.Scanned != 0.5 || !strings.Contains(r.Problem, "partition 1") {
					t.Errorf("report = %+v, want it to be half complete with a problem that names partition 1", r)
				}
			})
		})
	}
}

func TestMemoryScan_CountsOnlyWhatTheUserMayRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		addrs := vegadbtest.StartCluster(t, 1).Addrs()
		c := fillForScan(t, addrs[0])
		c.Want("+OK", "SELECT 3")
		c.Want("+OK", "SET shop:1:elsewhere v")
		c.Want("+OK", "ACL SETUSER ann on >secret +@read %R~shop:1:* %W~shop:2:* db=0")
		c.Want("+OK", "ACL SETUSER bob on >secret +scan ~*")
		for _, addr := range []string{addrs[0], inprocess.StartRouter(t, addrs).Addr()} {
			as := func(user string) *client.Client {
				return inprocess.Open(t, client.Options{Addresses: []string{addr}, Username: user, Password: "secret"})
			}
			// ann may read shop:1: keys in database 0 only. Her access to shop:2: is write-only.
			if r := finishScan(t.Context(), startScan(as("ann"))); r.Keys != scannedKeys/3 || len(r.Databases) != 1 {
				t.Errorf("report for ann = %+v, want only shop:1: in database 0", r)
			}
			if nodes, err := memscan.Nodes(t.Context(), as("ann")); !errors.Is(err, client.ErrPermission) {
				t.Errorf("without permission for INFO, Nodes() = %v, %v; want ErrPermission", nodes, err)
			}
			if scan := startScan(as("bob")); scan.Next(t.Context()) || !errors.Is(scan.Err(), client.ErrPermission) {
				t.Errorf("without permission for MEMORY USAGE, Err() = %v, want ErrPermission", scan.Err())
			}
		}
	})
}
