//go:build integration || long

package embedded

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/retry"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests pipelines of transactions and scripts. The proxy (the part of a node or router
// that forwards requests) sends consecutive requests as an ordered stream, without waiting for each
// reply, so that many of them can share one commit. Requests that span partitions are committed in
// batches by a coordinator. Sharing a commit must not change the order or the result of any
// request.
//
// The coordinator is the node that executes all cross-partition requests. bubble.Test runs a test
// on a simulated clock and network. startThreeNodes(t, n) starts three nodes whose keys are divided
// into n partitions, each replicated by its own Raft group. spreadPartitions is 12. dialRESP3
// connects and runs any setup commands that follow the address. c.WantWords(reply, command) sends a
// command and checks its reply, flattened into space-separated words. soon(t, want, f) retries f
// until it returns want.
//
// Some tests act as a proxy themselves, and build wire.Request values in VegaDB's native protocol.
// A session ID, which starts with its creation time, and a sequence number identify a request so
// that a retry is recognized. The 2 in wire.AppendCommand is the RESP version of the reply.
// nodeclient sends such a request to a given partition.

// expectPipeline sends all commands in a single write and checks the replies. steps alternates
// between a command and the first words of its expected reply.
func expectPipeline(c *resptest.Client, steps ...string) {
	c.T.Helper()
	var lines []string
	for i := 0; i < len(steps); i += 2 {
		lines = append(lines, steps[i])
	}
	c.SendAll(lines...)
	for i := 0; i < len(steps); i += 2 {
		if got := resptest.Words(c.Receive()); !strings.HasPrefix(got+" ", steps[i+1]+" ") {
			c.T.Fatalf("command %d, %s = %q, want prefix %q", i/2+1, steps[i], got, steps[i+1])
		}
	}
}

// countCommits returns the total number of cross-partition batches that the coordinators have run,
// and the total number of log entries in all partitions. To count the entries, it writes a marker
// key to each partition and reads the key's version, which is its log index. Each call therefore
// adds one entry per partition.
func countCommits(cluster *vegadb.DevCluster, c *resptest.Client, partitions int) (batches, entries int) {
	for _, node := range cluster.Nodes() {
		totals := node.Facts().Cluster.Transactions.Totals
		batches += int(totals.Committed + totals.Aborted + totals.Unknown)
	}
	for p := range partitions {
		key := keyInPartition("mark", p)
		c.WantWords("OK", "SET "+key+" 1")
		index, _ := strconv.Atoi(c.Words("VEGA VERSION " + key))
		entries += index
	}
	return batches, entries
}

func TestPipeline_OfAHundredTransactionsOrScriptsNeedsFewCommits(t *testing.T) {
	t.Parallel()
	// Each kind lists commands alternating with their expected replies. "#" stands for the
	// iteration number, and "@" for a unique key prefix.
	const incr = `EVAL "return redis.call('INCR', KEYS[1])" 1 `
	kinds := map[string][]string{
		"MSET":          {"MSET @a# 1 @b# 1", "OK"},
		"one key":       {incr + "@n", "#"},
		"one key each":  {incr + "@n#", "1"},
		"declared keys": {`EVAL "redis.call('SET', KEYS[1], 1) return redis.call('INCR', KEYS[2])" 2 @a# @n`, "#"},
		"built keys":    {`EVAL "local n = redis.call('INCR', KEYS[1]) redis.call('SET', '@'..n, 1) return n" 1 @n`, "#"},
		"FCALL":         {"FCALL second 2 @a# @n", "#"},
		"MULTI":         {"MULTI", "OK", "SET @a# 1", "QUEUED", "INCR @n", "QUEUED", "EXEC", "OK #"},
		"MULTI, a tag":  {"MULTI", "OK", "SET {@}a 1", "QUEUED", "INCR {@}n", "QUEUED", "EXEC", "OK #"},
		"MULTI, tags":   {"MULTI", "OK", "INCR {@#}n", "QUEUED", "GET {@#}n", "QUEUED", "EXEC", "1 1"},
		"a mixture":     {incr + "@n", "#", "SET @a# 1", "OK", "GET @n", "#"},
	}
	for _, partitions := range []int{1, spreadPartitions} {
		t.Run(fmt.Sprint(partitions, " partitions"), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				cluster := startThreeNodes(t, partitions)
				counter := dialRESP3(t, cluster.Addrs()[0])
				counter.WantWords("l", `FUNCTION LOAD "#!lua name=l\nredis.register_function('second', `+
					`function(keys) return redis.call('INCR', keys[2]) end)"`)
				for port, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
					// Warm up the connections. A server connects to another node only when a
					// request first needs it. If the connection is not open yet, a stream is resent
					// in short pieces that each need their own commit.
					countCommits(cluster, dialRESP3(t, addr), partitions)
					for _, name := range slices.Sorted(maps.Keys(kinds)) {
						var steps []string
						prefix := fmt.Sprint(port, strings.NewReplacer(" ", "", ",", "").Replace(name))
						for i := range 100 {
							for _, text := range kinds[name] {
								steps = append(steps, strings.NewReplacer("#", strconv.Itoa(i+1), "@", prefix).Replace(text))
							}
						}
						batchesBefore, entriesBefore := countCommits(cluster, counter, partitions)
						expectPipeline(dialRESP3(t, addr), steps...)
						batches, entries := countCommits(cluster, counter, partitions)
						batches -= batchesBefore
						// Subtract each partition's marker key, and up to two entries per partition
						// for each batch.
						entries -= entriesBefore + partitions*(1+2*batches)
						// Each partition may also have logged a new coordinator's FENCE or a new
						// leader's entry.
						if partitions > 1 {
							entries -= partitions
						}
						entries = max(entries, 0) // a batch need not write to every partition
						if batches+entries > 10 {
							t.Errorf("port %d, %s: %d batches and %d other entries, want at most 10 in total",
								port, name, batches, entries)
						}
					}
				}
			})
		})
	}
}

// The pipeline contains requests that fail or are discarded in various ways, each followed by two
// transactions that increment n. The values of n show that all of those transactions, and none of
// the failed requests, incremented it.
func TestPipeline_FailedRequestDoesNotAffectItsNeighbors(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, spreadPartitions)
		other := dialRESP3(t, cluster.Addrs()[0], "ACL SETUSER ana on nopass ~* &* +@all -del")
		c := dialRESP3(t, cluster.Addrs()[1])
		soon(t, "OK", func() string { return c.Words("AUTH ana secret") })
		c.WantWords("OK", "WATCH watched")
		other.WantWords("OK", "SET watched 1")
		var steps []string
		for i, failing := range [][]string{
			// Commands alternate with their expected replies. The first transaction aborts because
			// the watched key has changed. The user may not run DEL, and n is a string, so LPUSH
			// fails.
			{"MULTI", "OK", "INCR n", "QUEUED", "EXEC", "nil"},
			{`EVAL "return redis.call('DEL', KEYS[2])" 2 a n`, "ERR ACL"},
			{`EVAL "error('no')" 1 b`, "ERR"},
			{"EVALSHA " + strings.Repeat("0", 40) + " 1 c", "NOSCRIPT"},
			{"LPUSH n 1", "WRONGTYPE"},
			{"MULTI", "OK", "INCR n", "QUEUED", "DEL n", "NOPERM", "EXEC", "EXECABORT"},
			{"MULTI", "OK", "INCR n", "QUEUED", "DISCARD", "OK"},
			{"MULTI", "OK", "SET d 1", "QUEUED", "LPUSH n 1", "QUEUED", "EXEC", "OK WRONGTYPE"},
			{"MULTI", "OK", "PING", "QUEUED", "EXEC", "PONG"},
			{"VEGA COMMIT 0 2 INCR n 3 LPUSH n 1", "WRONGTYPE"},
			{"EXEC", "ERR"},
		} {
			steps = append(steps, failing...)
			for k := range 2 {
				steps = append(steps, "MULTI", "OK", fmt.Sprintf("SET k%d-%d 1", i, k), "QUEUED", "INCR n", "QUEUED")
				steps = append(steps, "EXEC", fmt.Sprint("OK ", 2*i+k+1))
			}
		}
		expectPipeline(c, steps...)
	})
}

// openProxyClient connects to the cluster as a proxy does.
func openProxyClient(t *testing.T, addresses []string) *nodeclient.Client {
	t.Helper()
	c, err := nodeclient.Open(t.Context(), nodeclient.Options{Addresses: addresses, Timeout: time.Minute, Dial: bubble.Dialer(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// receiver implements nodeclient.Receiver by sending each result on the channel.
type receiver chan error

func (r receiver) Receive(_ retry.Outcome, err error) { r <- err }

func TestCoordinator_ExecutesARequestOnlyAfterItsPredecessorInAnotherPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 2)
		proxy := openProxyClient(t, cluster.Addrs())
		// Build two writes of one session by hand. CommandAcross sends them to the coordinator, and
		// the After fields order the second behind the first.
		first := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandAcross, Flags: wire.FlagSession, Sequence: 1}
		binary.BigEndian.PutUint64(first.Session[:], uint64(time.Now().UnixMilli()))
		first.Body = wire.AppendCommand(nil, 2, bytes.Fields([]byte("INCR a"))) // partition 1
		second := first
		second.Flags |= wire.FlagAfter
		second.Sequence = 2
		second.After = 1
		second.AfterPartition = 1
		second.Body = wire.AppendCommand(nil, 2, bytes.Fields([]byte("INCR b"))) // partition 0
		expect := func(req wire.Request, want wire.Status) {
			t.Helper()
			var reply wire.Response
			suite.Eventually(t, "the coordinator replies", func() bool {
				done := make(receiver, 1)
				proxy.Send(nodeclient.Attempt{}, &req, &reply, done)
				return <-done == nil && (reply.Status == wire.OK || reply.Status == wire.Busy)
			})
			body := map[wire.Status]string{wire.OK: ":1\r\n", wire.Busy: "this write was not executed"}[want]
			if reply.Status != want || !strings.HasPrefix(string(reply.Body), body) {
				t.Fatalf("write %d returned %v, %q; want %v, %q",
					req.Sequence, reply.Status, reply.Body, want, body)
			}
		}
		// The second write is rejected until its predecessor has been executed. Retrying it
		// afterwards must not increment the key again.
		expect(second, wire.Busy)
		expect(first, wire.OK)
		expect(second, wire.OK)
		expect(second, wire.OK)
	})
}

// A standby cluster rejects writes, so it cannot store replies for later retries. The same is true
// of a cluster whose disk is full. Reads must succeed regardless.
func TestPipeline_OfReadsAndScriptsWorksOnAStandby(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		dialRESP3(t, cluster.Addrs()[0], "SET a 1")
		proxy := openProxyClient(t, cluster.Addrs())
		if _, err := proxy.Ask(t.Context(), nil, wire.OpAdmin, []byte(`{"op":"standby","value":"on"}`)); err != nil {
			t.Fatal(err)
		}
		const get = `EVAL_RO "return redis.call('GET', KEYS[1])" 1 a`
		for _, addr := range cluster.Addrs() {
			c := dialRESP3(t, addr)
			expectPipeline(c, get, "1", "GET a", "1", get, "1", "SET a 2", "READONLY", "GET a", "1")
		}

		read := readInStream(0)
		reply := wire.Response{}
		if err := proxy.Forward(t.Context(), 0, &read, &reply); err != nil || isUnrecorded(&reply) ||
			string(reply.Body) != "$1\r\n1\r\n" {
			t.Errorf("the retried read returned %v, %q, %v; want 1", reply.Status, reply.Body, err)
		}
	})
}

// isUnrecorded reports whether the reply to a COMMAND would be useless to a retry.
func isUnrecorded(reply *wire.Response) bool { return reply.Flags&wire.ReplyRetryAfter != 0 }

// readInStream returns the request for "GET a" in the form that a proxy sends when the read follows
// a script.
func readInStream(flags uint8) wire.Request {
	read := wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandJob | flags, Flags: wire.FlagSession, Sequence: 1}
	binary.BigEndian.PutUint64(read.Session[:], uint64(time.Now().UnixMilli()))
	read.Body = wire.AppendCommand(nil, 2, bytes.Fields([]byte("GET a")))
	return read
}

// A proxy retries a read if the reply was lost in a failover.
func TestStream_RetriedReadGetsItsLargeReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, spreadPartitions)
		value := strings.Repeat("x", request.MaxStreamedReplyBytes+1)
		dialRESP3(t, cluster.Addrs()[0]).Want("+OK", "SET", "a", value)
		proxy := openProxyClient(t, cluster.Addrs())
		partition := ring.Even(spreadPartitions).Of([]byte("a"))
		for _, flags := range []uint8{0, wire.CommandAcross} {
			read := readInStream(flags)
			// Use a separate session for each set of flags.
			read.Session[8] = flags
			for attempt := range 2 {
				var reply wire.Response
				err := proxy.Forward(t.Context(), partition, &read, &reply)
				if err != nil || isUnrecorded(&reply) || !strings.Contains(string(reply.Body), value) {
					t.Errorf("flags %d, attempt %d: got %v, %.80q, %v; want the value",
						flags, attempt+1, reply.Status, reply.Body, err)
				}
			}
		}
	})
}

func TestPipeline_LocalReadAfterAScriptDoesNotNeedALeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1, withoutProbes(t))
		c := dialRESP3(t, cluster.Addrs()[0], "SET a 1", "VEGA CONSISTENCY local")
		soon(t, "1", func() string { return c.Words("GET a") })
		here := dialRESP3(t, cluster.RedisClusterAddrs()[0], "READONLY", "VEGA CONSISTENCY local")
		soon(t, "1", func() string { return here.Words("GET a") })
		// Stop the majority. The script must then fail, but the local read behind it must still
		// succeed.
		for _, i := range []int{2, 1} {
			if err := cluster.Stop(t.Context(), i); err != nil {
				t.Fatal(err)
			}
		}
		c.SendAll(`EVAL "return redis.call('INCR', KEYS[1])" 1 b`, "GET a")
		if script, read := c.Receive(), resptest.Words(c.Receive()); script[0] != '-' || read != "1" {
			t.Errorf("the script returned %q and the read %q, want an error and 1", script, read)
		}
	})
}

func TestPipeline_OfScriptsOnManyPartitionsReportsEachMiss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, spreadPartitions)
		dialRESP3(t, cluster.Addrs()[0], "CONFIG SET notify-keyspace-events Em")
		for _, addr := range append(cluster.Addrs(), inprocess.StartRouter(t, cluster.Addrs()).Addr()) {
			listener := dialRESP3(t, addr)
			listener.Send("SUBSCRIBE __keyevent@0__:keymiss")
			listener.Until("subscribe __keyevent@0__:keymiss 1")
			var steps []string
			missing := map[string]bool{}
			for p := range spreadPartitions {
				key := keyInPartition("miss", p)
				steps = append(steps, "EVAL return(1) 1 "+key, "1", "GET "+key, "nil")
				missing["message __keyevent@0__:keymiss "+key] = true
			}
			expectPipeline(dialRESP3(t, addr), steps...)
			for len(missing) > 0 {
				push := listener.Receive()
				if resptest.Lost(push) {
					t.Fatalf("%s: never received %v", addr, missing)
				}
				delete(missing, resptest.Words(push))
			}
		}
	})
}
