//go:build integration || long

package clientcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// The slots in these tests are those that CLUSTER KEYSLOT returns in Redis: 11479 for "city", and 0
// for the empty key.

func TestLocate_ShowsOnlyALeaderThatStillLeads(t *testing.T) {
	// In the fake cluster, "city" belongs to partition 5, which is led by db3, the node at index 2.
	for name, tc := range map[string]struct {
		change func(*wire.ClusterStatus)
		want   string
	}{
		"healthy": {func(*wire.ClusterStatus) {}, "db3 db1 db2 db3 ok"},
		"follower down": {
			func(st *wire.ClusterStatus) { st.Nodes[0].State = wire.NodeDown },
			"db3 !db1 db2 db3 2 of 3 replicas",
		},
		"learner": {
			func(st *wire.ClusterStatus) { st.Partitions[5].Replicas[1].Role = wire.ReplicaLearner },
			"db3 +db1 db2 db3 2 of 3 replicas",
		},
		"leader down": {
			func(st *wire.ClusterStatus) { st.Nodes[2].State = wire.NodeDown },
			"none db1 db2 !db3 no leader",
		},
		"leader stepped down": {
			func(st *wire.ClusterStatus) { st.Partitions[5].Commit = 0 },
			"none db1 db2 db3 no leader",
		},
		"majority down": {
			func(st *wire.ClusterStatus) {
				st.Nodes[0].State = wire.NodeDown
				st.Nodes[1].State = wire.NodeDown
			},
			"none !db1 !db2 db3 no majority: 1 of 3",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, w := newFakeAdminServer(t)
			f.change(func(f *fakeAdminServer) { tc.change(&f.status) })
			r := w.run(t, "locate", "city")
			want := "key slot partition leader replicas state city 11479 5 " + tc.want
			if got := strings.Join(strings.Fields(r.out), " "); got != want {
				t.Errorf("locate city printed %q (stderr %q), want %q", got, r.err, want)
			}
		})
	}
}

func TestLocate_FollowsSplits(t *testing.T) {
	f, w := newFakeAdminServer(t)
	// Partition 8 has taken over half of partition 5's slots, and partition 9 has no slots yet.
	f.change(func(f *fakeAdminServer) {
		child := f.status.Partitions[5]
		child.Number = 8
		child.Slots[0] = 11264
		f.status.Partitions[5].Slots[1] = 11263
		f.status.Partitions = append(f.status.Partitions, child, wire.PartitionStatus{Number: 9})
	})
	for key, want := range map[string]int{"city": 8, "{city}:mayor": 8, "user:1": 5, "": 0} {
		if got := locateJSON(t, w, key); got.Partition != want {
			t.Errorf("locate %q returned partition %d, want %d", key, got.Partition, want)
		}
	}
	w.run(t, "--json", "locate", "\xff").want(t, exitOK, `~"key_base64":"/w=="`, "")
	w.run(t, "locate").want(t, exitUsage, "", "~KEY is missing")
}

func TestLocate_WorksOnAStandaloneNode(t *testing.T) {
	t.Parallel()
	for name, inMemory := range map[string]bool{"in memory": true, "durable": false} {
		t.Run(name, func(t *testing.T) {
			w := serve(t, func(c *vegadb.Config) {
				c.Name = "solo"
				c.Partitions = 4
				c.InMemory = inMemory
				if !inMemory {
					c.DataDir = t.TempDir()
				}
			})
			got := locateJSON(t, w, "city")
			if got.Slot != 11479 || got.Partition != 2 || got.Leader != "solo" || len(got.Replicas) != 1 {
				t.Errorf("locate city = %+v, want slot 11479 in partition 2, with solo as the only replica", got)
			}
			w.run(t, "acl", "setuser", "al", "on", "nopass", "~*", "+@read").want(t, exitOK, "OK\n", "")
			w.env["VEGA_PASSWORD"] = "any"
			w.run(t, "--user", "al", "locate", "city").want(t, exitDenied, "", "~only an administrator can locate keys")
		})
	}
}

func TestLocate_AsksForADirectConnectionToAnInMemoryNode(t *testing.T) {
	t.Parallel()
	w := serve(t, func(c *vegadb.Config) { c.InMemory = true })
	w.env["VEGA_ADDR"] = inprocess.StartRouter(t, []string{w.env["VEGA_ADDR"]}).Addr()
	const hint = "~connect directly to the standalone node behind this router"
	w.run(t, "locate", "city").want(t, exitError, "", hint)
	w.run(t, "cluster", "status").want(t, exitError, "", hint)
}

func TestLocate_IsTheSameOnEveryServerAndInEveryDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, w := serveCluster(t, 3)
		want := w.run(t, "locate", "city", "user:1")
		want.want(t, exitOK, "~11479", "")
		for _, addr := range append(c.Addrs(), inprocess.StartRouter(t, c.Addrs()).Addr()) {
			w.run(t, "--addr", addr, "-n", "3", "locate", "city", "user:1").want(t, exitOK, want.out, "")
		}
		for i := range 2 {
			if err := c.Crash(i); err != nil {
				t.Fatal(err)
			}
		}
		if got := locateJSON(t, w, "city"); got.Leader != "" || got.State != "no majority: 1 of 3" {
			t.Errorf("locate city with two nodes down = %+v, want no leader and no majority", got)
		}
	})
}

func locateJSON(t *testing.T, w testEnv, key string) (l status.Location) {
	t.Helper()
	r := w.run(t, "--json", "locate", key)
	if err := json.Unmarshal([]byte(r.out), &l); err != nil {
		t.Fatalf("locate %q printed %q (stderr %q), want JSON: %v", key, r.out, r.err, err)
	}
	return l
}
