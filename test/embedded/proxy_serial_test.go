//go:build integration || long

package embedded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests pipelines that mix different kinds of commands. The results must be the same as
// if the commands ran one at a time, but the proxy (the part of a node or router that forwards
// requests) must not wait for a round trip between them.
//
// The tests run on a simulated clock and network (package bubble). startThreeNodes(t, n) starts
// three nodes whose keys are divided into n partitions, each replicated by its own Raft group.
// spreadPartitions is 12. dialRESP3 connects and runs any setup commands that follow the address.
// wantSuccess sends a pipeline and rejects any error reply, and expectPipeline takes commands that
// alternate with their expected replies. The second result of countCommits is the number of log
// entries in all partitions. suite.Size(quick, long) selects a value according to whether the long
// test suite is running. oneScript is the script "return 1", oneDigest is its SHA-1, and
// createIndex creates the search index idx over the keys doc:*.

// These are the kinds of requests that the test pipelines alternate between. Semicolons separate
// the commands of one kind, and "#" stands for a number, which varies the partition.
var (
	readKinds = []string{
		"GET s#", "HGETALL h#", "GET medium", "MGET s# s#0 s1", "XREAD STREAMS x# 0", "SORT_RO l# BY s*",
		"MULTI;GET s#;HLEN h#;EXEC", `EVAL_RO "return redis.call('GET', KEYS[1])" 1 s#`, "EVAL_RO return(1) 0",
		"PING", "SELECT 0", "MULTI;DISCARD;CLIENT GETNAME", strings.Repeat("GET s1;", 39) + "GET s1",
		"MULTI;EXEC", "MULTI;PING;SELECT 2;GET s#;SELECT 0;EXEC", "CLIENT REPLY ON", "SCRIPT LOAD " + oneScript,
	}
	writeKinds = []string{
		"INCR s#", "HSET h# f #", "LPOP l#", "RPUSH l# #", "ZADD z# 1 #", "MSET s# 1 s#0 2", "DEL l# z#",
		"MULTI;INCR s#;RPUSH l# 1;EXEC", `EVAL "return redis.call('INCR', KEYS[1])" 1 s#`,
		`EVAL "return redis.call('INCR', 's#')" 0`, "PUBLISH news #",
	}
	allKinds = slices.Concat(readKinds, writeKinds)
)

// expandKind splits kind into its commands, with "#" replaced by number.
func expandKind(kind string, number int) []string {
	return strings.Split(strings.ReplaceAll(kind, "#", fmt.Sprint(number)), ";")
}

// For every pair of kinds, the test sends a pipeline that alternates between the two, and derives
// the number of round trips from the simulated time that it takes. Waiting at every switch of kind
// would take about 48 round trips. A pipeline of reads must also add no log entries.
func TestPipeline_TakesFewRoundTripsWhicheverCommandsAlternate(t *testing.T) {
	t.Parallel()
	const pairs, roundTrip, maxRoundTrips = 24, 2 * time.Millisecond, 30
	for _, partitions := range []int{1, spreadPartitions} {
		bubble.Run(t, fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			cluster := startThreeNodes(t, partitions)
			admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
			together := []byte(`{"op":"settings","key":"leaders","value":"together"}`)
			if _, err := admin.Admin(t.Context(), together); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // allow simulated time for the leaders to move
			var ports []*resptest.Client
			for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
				c := dialRESP3(t, addr, "SET medium "+strings.Repeat("m", 5000))
				// Many small writes widen the connection's window of in-flight requests.
				wantSuccess(t, c, slices.Repeat([]string{"SET s1 1"}, 1000)...)
				ports = append(ports, c)
			}
			for i, first := range allKinds {
				for j, second := range allKinds[:i+1] {
					if !suite.Size((partitions == 1) == ((i+j)%3 == 0), true) {
						continue // in the quick run, each pair is tested on only one of the two clusters
					}
					var lines []string
					for n := range pairs {
						lines = slices.Concat(lines, expandKind(first, n), expandKind(second, n))
					}
					// allKinds lists the reads first, and j <= i, so both kinds are reads.
					onlyReads := i < len(readKinds)
					var before int
					if onlyReads {
						_, before = countCommits(cluster, ports[0], partitions)
					}
					port := (i + j) % len(ports)
					began := time.Now()
					wantSuccess(t, ports[port], lines...)
					if took := time.Since(began) / roundTrip; took > maxRoundTrips {
						t.Errorf("port %d: %d times %.50q and %.50q took %d round trips, want at most %d",
							port, pairs, first, second, took, maxRoundTrips)
					}
					if !onlyReads {
						continue
					}
					// countCommits itself adds one entry per partition.
					if _, after := countCommits(cluster, ports[0], partitions); after > before+partitions {
						t.Errorf("port %d: %.50q and %.50q added %d log entries, want none",
							port, first, second, after-before-partitions)
					}
				}
			}
		})
	}
}

// Random pipelines must return the same replies as a model, which is a standalone node that
// receives one command at a time.
func TestPipeline_OfRandomRequestsRepliesAsIfOneByOneDuringTransfers(t *testing.T) {
	t.Parallel()
	kinds := append(slices.Clone(allKinds), "SELECT 1", "GET large", "GETSET large #", "SETRANGE large 300000 x",
		"LPUSH s# 1", "EVAL_RO error() 1 s#", `EVAL_RO "return redis.call('GET', 'hidden')" 1 s#`, "MOVE s# 1",
		"PUBLISH news #", "MULTI;SELECT 1;INCR s#;EXEC", "MULTI;CLIENT SETNAME n#;GET s#;EXEC", "MULTI;GET;EXEC",
		"SCRIPT FLUSH", "SCRIPT EXISTS "+oneDigest, "EVALSHA "+oneDigest+" 1 s#",
		"DBSIZE", "KEYS s#", "SCAN 0 MATCH h# COUNT 1000")
	for _, partitions := range []int{1, spreadPartitions} {
		bubble.Run(t, fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			random := rand.New(rand.NewPCG(suite.Seed(t), 1))
			cluster := startThreeNodes(t, partitions)
			admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
			members := cluster.Nodes()[0].Facts().Cluster.Members
			// The key patterns allow every key that the pipelines use, except "hidden".
			const user = "ACL SETUSER ana on nopass ~[a-gi-z]* ~h[0-9]* &* +@all"
			model := dialRESP3(t, vegadbtest.Start(t).Addr(), user, "AUTH ana secret")
			dialRESP3(t, cluster.Addrs()[0], user)
			addrs := append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr())
			for round := range suite.Size(40, 400) {
				lines := []string{"SELECT 0", "CLIENT SETNAME n"}
				// Each pipeline draws from a random subset of 2 to 9 kinds.
				mixture := random.Perm(len(kinds))[:2+random.IntN(8)]
				for range 60 {
					lines = append(lines, expandKind(kinds[mixture[random.IntN(len(mixture))]], random.IntN(4))...)
				}
				c := dialRESP3(t, addrs[round%len(addrs)])
				soon(t, "OK", func() string { return c.Words("AUTH ana secret") })
				if round%3 == 0 {
					c.WantWords("OK", "CLIENT TRACKING ON")
				}
				c.SendAll(lines...)
				time.Sleep(time.Duration(random.IntN(6)) * time.Millisecond)
				// Move a leader while the pipeline is in flight.
				to := members[random.IntN(len(members))].ID
				partition := random.IntN(min(partitions, 2))
				transfer := fmt.Appendf(nil, `{"op":"transfer","node":%q,"partition":%d}`, to, partition)
				_, _ = admin.Admin(t.Context(), transfer) // the node may already be the leader
				for i := range lines {
					got := c.Receive()
					for strings.HasPrefix(got, ">") { // skip invalidation messages
						got = c.Receive()
					}
					if want := model.Do(lines[i]); got != want {
						t.Fatalf("the last of %q returned %.200q, want %.200q", lines[:i+1], got, want)
					}
				}
				c.Close()
			}
		})
	}
}

// A standby rejects all log entries, as a cluster with a full disk does.
func TestPipeline_ReadsAndPublishesWhileWritesAreRejected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, spreadPartitions)
		dialRESP3(t, cluster.Addrs()[0], "MSET a 1 b 2", "HMSET h f 3")
		admin := inprocess.Open(t, client.Options{Addresses: cluster.Addrs(), Timeout: time.Minute})
		if _, err := admin.Admin(t.Context(), []byte(`{"op":"standby","value":"on"}`)); err != nil {
			t.Fatal(err)
		}
		steps := []string{
			"HSET h f 4", "READONLY", "HVALS h", "3", "MGET a b", "1 2", "PUBLISH news 1", "0", "GET a", "1",
			"MULTI", "OK", "GET b", "QUEUED", "EXEC", "2", "EVAL_RO return(5) 1 a", "5", "LPOP l", "READONLY",
		}
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			expectPipeline(dialRESP3(t, addr), slices.Repeat(steps, 5)...)
		}
	})
}

func TestPublish_InAPipelineArrivesInOrderAndAfterTheEarlierWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const messages = 300
		cluster := startThreeNodes(t, spreadPartitions)
		subscriber := dialRESP3(t, cluster.Addrs()[1])
		subscriber.Send("SUBSCRIBE news")
		subscriber.Until("subscribe news 1")
		reader := dialRESP3(t, cluster.Addrs()[1])
		var lines []string
		for i := range messages {
			lines = append(lines, fmt.Sprint("SET k", i, " 1"), fmt.Sprint("PUBLISH news k", i))
		}
		c := dialRESP3(t, cluster.Addrs()[0])
		c.SendAll(lines...)
		for i := range messages {
			subscriber.WantMessages(fmt.Sprint("message news k", i))
			reader.Want("1", fmt.Sprint("GET k", i))
			c.WantNext("+OK", 1)
		}
	})
}

// Each reply lists 400 KB of key names, so the 30 replies together far exceed output-limit.
func TestPipeline_OfListingsDoesNotBufferTheirLargeReplies(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1, func(c *vegadb.Config) { c.OutputLimit = 2 << 20 })
		key := "doc:" + strings.Repeat("k", 50_000)
		c := dialRESP3(t, cluster.Addrs()[0], createIndex)
		for i := range 8 {
			c.Want(1, fmt.Sprint("HSET ", key, i, " n 1"))
		}
		for _, command := range []string{"KEYS *", "FT.SEARCH idx *"} {
			wantSuccess(t, dialRESP3(t, cluster.Addrs()[1]), slices.Repeat([]string{command}, 30)...)
		}
	})
}

// The connection watches a key and then logs in as a user who may not access that key. EXEC must
// still succeed.
func TestExec_ChecksAKeyThatAnEarlierUserHasWatched(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := dialRESP3(t, startThreeNodes(t, 1).Addrs()[0], "ACL SETUSER ana on nopass ~a +@all",
			"WATCH hidden", "AUTH ana secret", "MULTI")
		expectPipeline(c, "INCR a", "QUEUED", "EXEC", "1")
	})
}
