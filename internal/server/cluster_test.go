//go:build integration || long

package server_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests run one server as a member of a simulated cluster, whose keys are divided among 8
// partitions (Raft groups). harness.NewWithPeer returns a fake, p, that replaces Raft. A write
// stays pending until the test calls p.Commit(n), which commits the n oldest writes. A read waits
// for a read barrier, which confirms that the replica is up to date, until the test calls
// p.Grant(i, err), which completes the i-th pending barrier or fails it with err. p.AutoComplete
// does both in the background.
//
// The clients drive their sessions directly, without a socket. Try sends commands, and both Try and
// Ready return only the replies that are already available. h.KeyIn(n) returns a key in partition
// n.

// This test generates random pipelines for a node on which writes commit and read barriers complete
// at random times. The replies must equal those of the model in model_test.go, which executes the
// commands one at a time on plain maps. drawCommand picks a random command, and drive feeds the
// input to the session in random pieces.
func TestCluster_PipelinesMatchSequentialExecution(t *testing.T) {
	for _, ballast := range []int{0, harness.PrefetchBytes} { // the ballast enables prefetching for reads
		t.Run(fmt.Sprint("ballast=", ballast), func(t *testing.T) { pipelinesWithPeers(t, ballast) })
	}
}

// pipelinesWithPeers compares random pipelines with the model, after preloading about ballast bytes
// of unrelated data.
func pipelinesWithPeers(t *testing.T, ballast int) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	base := newModel(nil)
	for i := range ballast / (500 << 10) {
		key := fmt.Sprint("ballast-", i)
		base.set(key, "")
		h.Preload(key, 512<<10)
	}
	p.AutoComplete(t, rand.New(rand.NewPCG(1, 2)))
	// Give all keys the same hash tag, so that multi-key commands stay within one slot.
	tag := strings.NewReplacer("a", "{t}a", "b", "{t}b", "c", "{t}c", "d", "{t}d", "e", "{t}e", "{a}", "{t}x")
	property.Check(t, func(rt *rapid.T) {
		c := h.Connect()
		defer h.Server.Remove(c.Session)
		m := newModel(base.data)
		var keys []string
		for _, k := range modelKeys {
			keys = append(keys, tag.Replace(k))
		}
		c.Do("DEL " + strings.Join(keys, " "))
		var input []byte
		var want strings.Builder
		var sent []string
		for range rapid.IntRange(1, 60).Draw(rt, "commands") {
			args := drawCommand(rt)
			// Skip the FLUSH commands, which the node handles itself, and GETX, whose expected
			// error quotes a key without the hash tag.
			if strings.HasPrefix(args[0], "FLUSH") || args[0] == "GETX" {
				continue
			}
			if args[0] == "SELECT" { // either rejected or a no-op
				input = appendCommand(input, args, true)
				if args[1] == "0" {
					want.WriteString(modelOK)
				} else {
					want.WriteString("-ERR SELECT is not allowed in cluster mode\r\n")
				}
				continue
			}
			for i := range args[1:] {
				if slices.Contains(modelKeys, args[1+i]) {
					args[1+i] = tag.Replace(args[1+i])
				}
			}
			input = appendCommand(input, args, rapid.Bool().Draw(rt, "line"))
			want.WriteString(m.do(args))
			sent = append(sent, fmt.Sprintf("%.60q", args))
		}
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "interleaving"), 0))
		if got := drive(c, rng, input); got != want.String() {
			rt.Fatalf("got %.300q\nwant %.300q\n%s", got, want.String(), strings.Join(sent, "\n"))
		}
		if c.CopiedBytes() != 0 {
			rt.Fatalf("CopiedBytes() = %d after all reads completed, want 0", c.CopiedBytes())
		}
	})
}

// Reads that were waiting for the same barrier must not all execute as soon as it completes. They
// are executed one at a time, as space for their replies becomes available.
func TestCluster_WaitingReadsCannotCauseUnboundedOutput(t *testing.T) {
	const size, gets = 512 << 10, 500
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Send("SET k", strings.Repeat("x", size))
	p.Commit(1)
	resptest.Check(t, c.Ready(), "+OK")
	native := h.ConnectNative()
	for name, conn := range map[string]*harness.Conn{"resp": c, "native": native} {
		var input []byte
		for i := range gets {
			if name == "resp" {
				input = append(input, "GET k\r\n"...)
			} else {
				input = append(input, harness.Frame(uint32(i), wire.OpGet, 0, []byte("k"))...)
			}
		}
		conn.Session.Input(input)
		drained := 0
		for drained < gets*size {
			for reads, _ := p.Waiting(); reads > 0; reads, _ = p.Waiting() {
				p.Grant(0, nil)
			}
			for len(conn.Delivered) > 0 {
				conn.Session.Complete(<-conn.Delivered)
			}
			conn.Session.Resume()
			out := conn.Discard()
			if out == 0 || out > session.PauseOutput+2*size {
				t.Fatalf("%s: got %d bytes of output after draining %d, want a non-zero amount within "+
					"the output limit", name, out, drained)
			}
			drained += out
		}
		conn.Session.Resume()
		if !conn.Session.Idle() || conn.Session.Queue.Head != nil || h.Server.Stats.InFlight() != 0 {
			t.Errorf("%s: after draining, %d replies are pending, Paused = %v and %d requests are in "+
				"flight; want an idle session", name, conn.Session.Queue.Open,
				conn.Session.Paused(), h.Server.Stats.InFlight())
		}
	}
}

// This node leads partition 0. Partition 1 is led by another node, partition 2 has no leader, and
// the address of partition 3's leader is unknown.
func TestRedirections_MatchRedis(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	localKey := h.KeyIn(0)
	remoteKey := h.KeyIn(1)
	leaderlessKey := h.KeyIn(2)
	noAddrKey := h.KeyIn(3)
	p.SetLeader("10.0.0.2:7000", 1)
	p.RemoveLeader(2)
	p.SetLeader("", 3)
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte(remoteKey)))
	const down = "-CLUSTERDOWN partition 2 has no leader at present, so nothing was executed; " +
		"a majority of its replicas may be unavailable\r\n"
	const tryAgain = "-TRYAGAIN The partition's leader is changing, or its address is not known yet; " +
		"try again in a moment\r\n"
	for command, want := range map[string]string{
		"GET " + remoteKey: moved, "SET " + remoteKey + " v": moved, "TTL " + remoteKey: moved, "DEL {" +
			remoteKey + "}1 {" +
			remoteKey + "}2": moved, "MGET " + remoteKey: moved,
		"GET " + leaderlessKey: down, "INCR " + leaderlessKey: down, "GET " + noAddrKey: tryAgain,
		"SET " + noAddrKey + " v": tryAgain,
		"MSET a 1 b":              "-ERR wrong number of arguments for 'mset' command\r\n",
		"ASKING":                  "+OK\r\n", "PING": "+PONG\r\n",
	} {
		if got := c.Try(command); got != want {
			t.Errorf("%s = %q, want %q", command, got, want)
		}
	}
	// As in Redis, MOVED writes an IPv6 address without brackets.
	p.SetLeader("[2001:db8::7]:7000", 1)
	got, want := c.Try("GET "+remoteKey), fmt.Sprintf("-MOVED %d 2001:db8::7:7000\r\n", ring.Slot([]byte(remoteKey)))
	if got != want {
		t.Errorf("GET with an IPv6 leader = %q, want %q", got, want)
	}
	// A redirection that is pipelined after a waiting command must stay in order.
	c.Try("GET "+localKey, "GET "+leaderlessKey, "SET "+remoteKey+" v", "GET "+h.KeyIn(4))
	p.Grant(0, nil)
	c.Poll()
	// The first barrier let the local GET proceed. Fail the next one, so that the last GET also
	// reports CLUSTERDOWN.
	p.Grant(0, partition.NoLeaderError(2))
	got, want = c.Ready(), "$-1\r\n"+down+fmt.Sprintf("-MOVED %d 2001:db8::7:7000\r\n",
		ring.Slot([]byte(remoteKey)))+down
	if got != want {
		t.Errorf("pipelined replies = %q, want %q", got, want)
	}
}

// A connection's read level selects how fresh its reads must be. Linearizable and lease reads need
// the partition's leader. A follower may serve a local read, which can be stale, or a bounded read,
// which can be stale by at most the given number of milliseconds (Arg).
//
// This node leads partition 0, is a follower of partition 1, and has no replica of partition 2.
// Each step lists a command, its reply, and the read barriers that it must request.
func TestReadLevel_IsSetPerConnection(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.SetLeader("10.0.0.2:7000", 1)
	p.Change(func() { p.NoReplica[2] = true })
	p.Change(func() { p.HasLease = true })
	localKey := h.KeyIn(0)
	remoteKey := h.KeyIn(1)
	noReplicaKey := h.KeyIn(2)
	c := h.Connect()
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000", ring.Slot([]byte(remoteKey)))
	for _, step := range []struct {
		commands string
		want     any
		asked    []harness.ReadBarrier
	}{
		{"VEGA CONSISTENCY", "linearizable", nil},
		{"GET " + remoteKey, moved, []harness.ReadBarrier{{Partition: 1, Level: wire.Linearizable}}},
		// READONLY does not change the level.
		{"READONLY", "+OK", nil},
		{"VEGA CONSISTENCY", "linearizable", nil},
		// A follower can serve local reads. Writes are still redirected.
		{"VEGA CONSISTENCY local", "+OK", nil},
		{"GET " + remoteKey, nil, []harness.ReadBarrier{{Partition: 1, Level: wire.Local}}},
		{"GET " + noReplicaKey, "-CLUSTERDOWN " + partition.ErrNotHere.Error(),
			[]harness.ReadBarrier{{Partition: 2, Level: wire.Local}}},
		{"SET " + remoteKey + " v", moved, nil},
		{"VEGA CONSISTENCY bounded 250", "+OK", nil},
		{"VEGA CONSISTENCY", "bounded 250", nil},
		{"GET " + remoteKey, nil, []harness.ReadBarrier{{Partition: 1, Level: wire.Bounded, Arg: 250}}},
		{"VEGA CONSISTENCY LEASE", "+OK", nil},
		{"GET " + localKey, nil, []harness.ReadBarrier{{Partition: 0, Level: wire.Lease}}},
		{"GET " + remoteKey, moved, []harness.ReadBarrier{{Partition: 1, Level: wire.Lease}}},
		// Return to the server's default level, which CONFIG SET changes below.
		{"READWRITE", "+OK", nil},
		{"VEGA CONSISTENCY default", "+OK", nil},
		{"GET " + remoteKey, moved, []harness.ReadBarrier{{Partition: 1, Level: wire.Linearizable}}},
		{"CONFIG SET read-consistency bounded read-max-age 2s", "+OK", nil},
		{"GET " + remoteKey, nil, []harness.ReadBarrier{{Partition: 1, Level: wire.Bounded, Arg: 2000}}},
		{"CONFIG SET read-consistency linearizable", "+OK", nil},
		{"VEGA CONSISTENCY strict",
			"-ERR unknown level 'strict': use linearizable, lease, session, bounded <ms>, local or default", nil},
		{"VEGA CONSISTENCY bounded", "-ERR syntax error", nil},
		{"VEGA CONSISTENCY local 5", "-ERR syntax error", nil},
		{"VEGA CONSISTENCY bounded -1", "-ERR the age must be between 0 and 3600000 milliseconds", nil},
		{"VEGA CONSISTENCY local", "+OK", nil},
		// RESET discards the connection's level, so the default set above applies.
		{"RESET", "+RESET", nil},
		{"VEGA CONSISTENCY", "linearizable", nil},
	} {
		if got := c.Try(step.commands); !resptest.Match(got, step.want) {
			t.Errorf("%s = %q, want %v", step.commands, got, step.want)
		}
		if asked := p.TakeBarriers(); fmt.Sprint(asked) != fmt.Sprint(step.asked) {
			t.Errorf("%s requested the read barriers %v, want %v", step.commands, asked, step.asked)
		}
	}
}
