//go:build integration || long

package embedded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that listings miss no keys while keys are renamed or leaders move.

// fillKeys creates n keys that start with prefix.
func fillKeys(c *resptest.Client, prefix string, n int) {
	mset := []any{"MSET"}
	for i := range n {
		mset = append(mset, prefix+strconv.Itoa(i), "v")
	}
	c.Want("+OK", mset...)
}

// checkKeysBesideRenames checks that KEYS at each of the addresses names every job once, while a client
// of the first address renames random jobs. The name of a job is format, applied to its number and state.
func checkKeysBesideRenames(t *testing.T, format string, addrs ...string) {
	const jobs = 100
	writer := resptest.Dial(t, addrs[0])
	fillKeys(writer, "cache:", 10_000) // so that a partition takes several pages
	states := make([]int, jobs)
	var want []string
	for job := range jobs {
		// An expiry time makes KEYS wait for the writes in flight.
		writer.Want("+OK", "SET", fmt.Sprintf(format, job, 0), "v", "EX", "3600")
		want = append(want, strings.Split(fmt.Sprintf(format, job, 0), "/")[0])
	}
	slices.Sort(want)

	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	var stop atomic.Bool
	var rounds atomic.Int64
	var renaming sync.WaitGroup
	defer renaming.Wait()
	defer stop.Store(true)
	renaming.Go(func() {
		for !stop.Load() {
			var renames [][]string
			for _, job := range rng.Perm(jobs)[:1+rng.IntN(jobs)] {
				states[job]++
				from, to := fmt.Sprintf(format, job, states[job]-1), fmt.Sprintf(format, job, states[job])
				renames = append(renames, []string{"RENAME", from, to})
			}
			writer.Pipeline(renames)
			rounds.Add(1)
		}
	})
	for _, addr := range addrs {
		c := resptest.Dial(t, addr)
		for until := rounds.Load() + 30; rounds.Load() < until; {
			got := resptest.Strings(c.Do("KEYS *job*"))
			for i, key := range got {
				got[i], _, _ = strings.Cut(key, "/")
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("KEYS at %s returned the jobs %v, want each of the %d jobs once", addr, got, jobs)
			}
		}
	}
}

// The test uses the real clock, because on a simulated one no write would complete during a KEYS.
func TestKeys_NamesEachRenamedKeyOnce(t *testing.T) {
	t.Run("standalone", func(t *testing.T) {
		n := vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 4 })
		checkKeysBesideRenames(t, "job%d/%d", n.Addr(), inprocess.StartRouter(t, []string{n.Addr()}).Addr())
	})
	t.Run("cluster", func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		router := inprocess.StartRouter(t, cluster.Addrs())
		checkKeysBesideRenames(t, "{job%d}/%d", cluster.Addrs()[0], router.Addr())
	})
}

// listAll runs DBSIZE, KEYS or a whole SCAN. It returns the number of keys, or false after CLUSTERDOWN.
func listAll(c *resptest.Client, command string) (keys int, ok bool) {
	for cursor := "0"; ; {
		reply := c.Do(strings.Replace(command, "#", cursor, 1))
		fields := resptest.Strings(reply)
		switch {
		case strings.HasPrefix(reply, "-CLUSTERDOWN"):
			return 0, false
		case command == "DBSIZE":
			keys, _ = strconv.Atoi(fields[0])
			return keys, true
		}
		keys += strings.Count(reply, "key:")
		if !strings.HasPrefix(command, "SCAN") || fields[0] == "0" {
			return keys, true
		}
		cursor = fields[0]
	}
}

// A cluster client asks the masters that it knew before the leaders moved at random. It must either
// see every key or get an error, after which the current masters must list each key exactly once.
func TestClusterClients_MissNoKeysAfterLeadersMove(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const keys = 300
		cluster := startThreeNodes(t, 3)
		fillKeys(resptest.Dial(t, cluster.Addrs()[0]), "key:", keys)
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		connections := map[string]*resptest.Client{} // by node ID
		for _, n := range cluster.Nodes() {
			c := resptest.Dial(t, n.RedisClusterAddr())
			connections[c.Words("CLUSTER MYID")[:32]] = c
		}
		masters := func() (ids []string) {
			for _, p := range clusterStatus(t, db).Partitions {
				ids = append(ids, p.Leader)
			}
			slices.Sort(ids)
			return slices.Compact(ids)
		}
		sum := func(ids []string, command string) (total int, ok bool) {
			ok = true
			for _, id := range ids {
				n, listed := listAll(connections[id], command)
				total += n
				ok = ok && listed
			}
			return total, ok
		}
		rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
		for round := range 8 {
			known := masters()
			time.Sleep(time.Millisecond)
			moveLeaders(t, cluster, func(int) int { return rng.IntN(3) })
			time.Sleep(time.Second)
			for _, command := range []string{"SCAN # COUNT 20", "KEYS *", "DBSIZE"} {
				if got, ok := sum(known, command); ok && got < keys {
					t.Fatalf("round %d: %s on the former masters found %d keys, want %d or an error",
						round, command, got, keys)
				}
				sum(masters(), command) // a master may have lost a leadership in an earlier round
				if got, _ := sum(masters(), command); got != keys {
					t.Fatalf("round %d: %s on the current masters found %d keys, want %d", round, command, got, keys)
				}
			}
		}
	})
}

func TestClusterClients_GetAnErrorFromAMasterThatHasLostItsReplicas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 1, func(c *vegadb.Config) { c.Replicas = 1 })
		first := cluster.Nodes()[0]
		fillKeys(resptest.Dial(t, first.Addr()), "key:", 300)
		old := resptest.Dial(t, first.RedisClusterAddr())
		cursor := resptest.Strings(old.Do("SCAN 0"))[0]
		id := old.Words("CLUSTER MYID")[:32]
		if _, err := cluster.Add(); err != nil {
			t.Fatal(err)
		}
		db := inprocess.Open(t, client.Options{Addresses: cluster.Addrs()})
		drain := wire.AdminRequest{Op: wire.AdminDrain, Node: id}
		if _, err := db.Admin(t.Context(), drain.Append(nil)); err != nil {
			t.Fatal(err)
		}
		suite.Eventually(t, "the node has no replicas", func() bool {
			return slices.ContainsFunc(clusterStatus(t, db).Nodes, func(n wire.NodeStatus) bool {
				return n.ID == id && n.Replicas == 0
			})
		})
		const moved = "-CLUSTERDOWN Some slots have moved..."
		resptest.Dial(t, first.RedisClusterAddr()).Want(moved, "KEYS *")
		time.Sleep(2 * time.Minute)
		old.Want(moved, "DBSIZE")
		fresh := resptest.Dial(t, first.RedisClusterAddr())
		fresh.Want(moved, "SCAN", cursor)
		fresh.Want(0, "DBSIZE") // the node is now a master without slots
	})
}
