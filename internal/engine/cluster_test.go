package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests how the engine orders, redirects and fails requests in a cluster.
//
// The tests replace Raft with a fake, p. A write stays pending until the test calls p.Commit or
// p.Fail. A read waits at its read barrier (the check that the local replica is up to date) until
// the test calls p.Grant. Try and Ready return only the replies that are available so far. "Native"
// refers to VegaDB's own binary protocol, as opposed to RESP.

// In a pipeline that alternates between writes and reads, each read must wait for the writes before
// it, and each write must wait for the reads before it.
func TestCluster_ReadsAndWritesOfAConnectionKeepTheirOrder(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	// Only the first two writes may start. The reads behind them must wait.
	c.Try("SET a 1", "SET b 1", "GET a", "GET b", "SET a 2", "GET a")
	if reads, writes := p.Waiting(); reads != 0 || writes != 2 {
		t.Fatalf("%d reads and %d writes are in flight, want 0 reads and 2 writes", reads, writes)
	}
	p.Commit(2)
	resptest.Check(t, c.Ready(), "+OK", "+OK")
	if reads, writes := p.Waiting(); reads != 1 || writes != 0 {
		t.Fatalf("%d reads and %d writes are in flight, want 1 read and 0 writes", reads, writes)
	}
	p.Grant(0, nil)
	c.Poll()
	// The session does not look ahead at inline commands, so the second GET needs its own barrier.
	p.Grant(0, nil)
	// Both reads see 1, because the second write to a starts only after they have completed.
	resptest.Check(t, c.Ready(), "1", "1")
	p.Commit(1)
	c.Poll()
	p.Grant(0, nil)
	resptest.Check(t, c.Ready(), "+OK", "2")
}

// Native reads that are waiting for a read barrier hold a copy of their request. The total size of
// these copies must be bounded, and the copies must be released once the reads complete.
func TestCluster_WaitingReadsUseBoundedMemory(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	const maxReadBytes = 1 << 20
	key := strings.Repeat("k", 60<<10)
	for name, conn := range map[string]*harness.Conn{"resp": h.Connect(), "native": h.ConnectNative()} {
		for i := range 100 {
			if name == "resp" {
				conn.Send("GET", key)
			} else {
				conn.Session.Input(harness.Frame(uint32(i), wire.OpGet, 0, []byte(key[:60<<10])))
			}
		}
		wantMin := maxReadBytes
		wantMax := maxReadBytes + len(key)
		if name == "resp" { // RESP reads wait in the input buffer, without a copy
			wantMin = 0
			wantMax = 0
		}
		if held := conn.CopiedBytes(); held < wantMin || held > wantMax {
			t.Errorf("%s: waiting reads hold %d bytes, want between %d and %d", name, held, wantMin, wantMax)
		}
		for conn.Session.Queue.Open > 0 || conn.Session.Paused() {
			for reads, _ := p.Waiting(); reads > 0; reads, _ = p.Waiting() {
				p.Grant(0, nil)
			}
			conn.Poll()
		}
		if conn.CopiedBytes() != 0 {
			t.Errorf("%s: after all reads completed, CopiedBytes() = %d, want 0", name, conn.CopiedBytes())
		}
	}
}

// A node that has reached its memory limit must redirect a write for a partition that it does not
// lead, rather than reject it, because the leader may have enough memory.
func TestCluster_FullNodeRedirectsWritesToTheLeader(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{Settings: func(c *config.Server) { c.MemoryLimit = 1 << 20 }})
	// Store twice as much data as the memory limit allows.
	h.Preload("much", 2<<20)
	c := h.Connect()
	n := h.ConnectNative()
	localKey := h.KeyIn(0)
	remoteKey := h.KeyIn(1)
	p.SetLeader("10.0.0.2:7000", 1)
	resptest.Check(t, c.Try("SET "+remoteKey+" v"), "-MOVED ...")
	resptest.Check(t, c.Try("SET "+localKey+" v"), "-OOM ...")
	harness.WantReply(t, "there", n.Put(remoteKey, "v"), wire.NotLeader, "")
	harness.WantReply(t, "here", n.Put(localKey, "v"), wire.MemoryLimit, "")
}

func TestCluster_WriteDuringALeaderTransferWaitsForItsRedirection(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.Transferring.Store(true)
	c := h.Connect()
	if got := c.Try("SET a 1"); got != "" {
		t.Fatalf("SET returned %q, want no reply until the next leader is known", got)
	}
	p.Fail(&partition.NotLeaderError{Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"})
	if got, want := c.Ready(), fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("a"))); got != want {
		t.Errorf("after the transfer, SET returned %q, want %q", got, want)
	}
}

// When a proposal fails, the client must be able to tell whether to go to another node (MOVED), try
// again later (CLUSTERDOWN), or treat the outcome as unknown (ERR). The failure must not affect
// later writes in the same pipeline.
func TestCluster_FailedWritesReportTheirOutcome(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	notLeader := &partition.NotLeaderError{Partition: 0, Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"}
	moved := fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("a")))
	for _, step := range []struct {
		command string
		fault   error
		want    string
	}{
		{"SET a 1", notLeader, moved},
		{"DEL {a}1 {a}2", notLeader, moved},
		{"INCR a", partition.ErrNoLeader, "-CLUSTERDOWN " + partition.ErrNoLeader.Error() + "\r\n"},
		{"MSET {a}1 1 {a}2 2", partition.ErrUnknownOutcome, "-ERR " + partition.ErrUnknownOutcome.Error() + "\r\n"},
		{"GETEX a EX 5", partition.ErrUnknownOutcome, "-ERR " + partition.ErrUnknownOutcome.Error() + "\r\n"},
	} {
		if got := c.Try(step.command); got != "" {
			t.Errorf("%s returned %q, want no reply while the proposal is pending", step.command, got)
		}
		p.Fail(step.fault)
		if got := c.Ready(); got != step.want {
			t.Errorf("%s returned %q, want %q", step.command, got, step.want)
		}
	}
	// Fail the first of three pipelined writes, and commit the other two.
	c.Try("SET a 1", "SET a 2", "SET a 3")
	p.Fail(partition.ErrUnknownOutcome)
	p.Commit(2)
	resptest.Check(t, c.Ready(), "-ERR "+partition.ErrUnknownOutcome.Error(), "+OK", "+OK")
}

// A replica may be replaced or removed after a read has passed its barrier, but before the read is
// executed. The read must then fail or be redirected instead of returning the replica's data.
func TestCluster_WaitingReadFailsIfTheReplicaIsReplaced(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	n := h.ConnectNative()
	h.Preload("k", 3)
	part := h.Engine.Partition([]byte("k")).Number
	for name, inject := range map[string]func(){
		"replaced": func() { p.Change(func() { p.EndReadError = partition.ErrNotHere }) },
		"gone":     func() { p.Change(func() { p.NoReplica[part] = true }) },
		"elsewhere": func() {
			p.Change(func() { p.NoReplica[part] = true })
			p.Change(func() {
				p.EndReadError = &partition.NotLeaderError{Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"}
			})
			p.SetLeader("10.0.0.2:7000", part)
		},
	} {
		p.Change(func() { p.EndReadError = nil })
		p.Change(func() { clear(p.NoReplica) })
		p.Change(func() { clear(p.LeaderErrors) })
		// Let a RESP read and a native read pass their barriers, and change the replica before they
		// execute.
		c.Send("STRLEN k")
		n.Session.Input(harness.Frame(1, wire.OpGet, 0, []byte("k")))
		p.Grant(0, nil)
		p.Grant(0, nil)
		inject()
		text := c.Ready()
		reply := wire.Response{}
		n.Poll()
		if reply = n.One(n.Frames()); name == "elsewhere" {
			if text != fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("k"))) ||
				reply.Status != wire.NotLeader {
				t.Errorf("%s: got the replies %q and %+v, want MOVED and NOT_LEADER", name, text, reply)
			}
		} else if text != "-CLUSTERDOWN "+string(reply.Body)+"\r\n" || reply.Status != wire.Unavailable {
			t.Errorf("%s: got the replies %q and %+v, want CLUSTERDOWN and UNAVAILABLE with "+
				"the same message", name, text,
				reply)
		}
	}
}

// A lease read is validated again after the value has been read. If that validation fails, every
// kind of read must return a redirect instead of the value.
func TestLease_DoesNotReturnValuesFromAReplacedReplica(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	p.Change(func() { p.HasLease = true })
	c := h.Connect()
	n := h.ConnectNative()
	c.Try("SET k secret")
	p.Commit(1)
	c.Ready()
	c.Try("VEGA CONSISTENCY lease")
	lease := wire.Request{Op: wire.OpGet, Body: []byte("k"), Flags: wire.FlagConsistency, Consistency: wire.Lease}
	resptest.Check(t, c.Try("GET k"), "secret")
	harness.WantReply(t, "with the lease", n.RoundTrip(lease), wire.OK, "secret")
	p.Change(func() {
		p.EndReadError = &partition.NotLeaderError{Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"}
	})
	got, want := c.Try("GET k",
		"MGET k"), strings.Repeat(fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("k"))), 2)
	if got != want {
		t.Errorf("GET and MGET without the lease returned %q, want %q", got, want)
	}
	// The native reads must be redirected too.
	harness.WantReply(t, "without", n.RoundTrip(lease), wire.NotLeader, "")
	lease.Op = wire.OpGetBatch
	lease.Body = harness.KeysBody("k", "l")
	harness.WantReply(t, "GETBATCH without the lease", n.RoundTrip(lease), wire.NotLeader, "")
	lease.Op = wire.OpScan
	lease.Body = wire.AppendScan(nil, 0, 10, "")
	harness.WantReply(t, "SCAN without the lease", n.RoundTrip(lease), wire.NotLeader, "")
}

// At the session consistency level, a connection must observe everything that it has previously
// written or read, even on a lagging replica. Each read barrier must therefore request the highest
// log index that the connection has seen in that partition.
func TestSession_ReadsWaitForTheLastSeenIndex(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	key := h.KeyIn(3)
	part := h.Node.PartitionSet().Partitions()[3]
	write := func(n int) {
		for i := range n {
			c.Try(fmt.Sprintf("SET %s %d", key, i))
			p.Commit(1)
			c.Ready()
		}
	}
	write(3)
	c.Try("VEGA CONSISTENCY session", "GET "+key)
	if barriers := p.TakeBarriers(); len(barriers) != 1 ||
		barriers[0] != (harness.ReadBarrier{Partition: 3, Level: wire.SessionReads, Arg: part.State().Index}) {
		t.Errorf("after writes made before selecting the level, the barriers are %v, want one for index %d",
			barriers, part.State().Index)
	}
	write(2)
	c.Try("GET " + key)
	if barriers := p.TakeBarriers(); len(barriers) != 1 || barriers[0].Arg != part.State().Index ||
		barriers[0].Arg < 5 {
		t.Errorf("after further writes, the barriers are %v, want one for index %d", barriers, part.State().Index)
	}
	c.Try("GET " + h.KeyIn(4))
	if barriers := p.TakeBarriers(); len(barriers) != 1 || barriers[0].Arg != 0 {
		t.Errorf("for a partition that the connection has not used, the barriers are %v, want one for index 0",
			barriers)
	}
}

// DBSIZE, KEYS and SCAN cover the partitions that the node leads, or all of its replicas after
// READONLY. If a partition has no known leader, they must fail rather than return a partial result.
func TestCluster_ScansAndCountsCoverLedPartitions(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	for i := range 8 {
		for j := range 10 {
			h.Preload(fmt.Sprintf("{%s}%d", h.KeyIn(i), j), 1)
		}
	}
	// Another node leads partitions 0, 3 and 7, and this node has no replica of partition 3.
	p.SetLeader("10.0.0.2:7000", 0, 3, 7)
	p.Change(func() { p.NoReplica[3] = true })
	c := h.Connect()
	scan := func() (keys int) {
		for cursor := "0"; ; {
			got := resptest.Strings(c.Do("SCAN " + cursor + " COUNT 7"))
			for _, field := range got {
				if strings.HasPrefix(field, "{") {
					keys++
				}
			}
			if cursor = got[0]; cursor == "0" {
				return keys
			}
		}
	}
	check := func(what string, want int) {
		t.Helper()
		if got := c.Do("DBSIZE"); got != fmt.Sprintf(":%d\r\n", want) {
			t.Errorf("%s: DBSIZE returned %q, want %d", what, got, want)
		}
		if got := strings.Count(c.Do("KEYS *"), "{"); got != want {
			t.Errorf("%s: KEYS returned %d keys, want %d", what, got, want)
		}
		if got := scan(); got != want {
			t.Errorf("%s: SCAN returned %d keys, want %d", what, got, want)
		}
	}
	// Each partition holds 10 keys. The node leads five partitions and has replicas of seven.
	check("as a leader", 50)
	c.Try("READONLY")
	check("after READONLY", 70)
	c.Try("READWRITE")
	check("after READWRITE", 50)
	// This node may be isolated, so it must not silently omit the partition's keys.
	p.RemoveLeader(4)
	for _, command := range []string{"DBSIZE", "KEYS *", "SCAN 0 COUNT 1000"} {
		if got := c.Do(command); !strings.HasPrefix(got, "-CLUSTERDOWN Some partitions have no known leader") {
			t.Errorf("%s returned %q, want CLUSTERDOWN because of unknown leaders", command, got)
		}
	}
	if got := c.Try("SCAN 0 COUNT 10"); !strings.HasPrefix(got, "*2\r\n") {
		t.Errorf("SCAN of a partition with a known leader returned %q, want a page", got)
	}
	c.Try("READONLY")
	check("after READONLY, with one leader unknown", 70)
	c.Try("READWRITE")
	p.SetLeader("10.0.0.2:7000", 4)
	check("after the leader is known again", 40)
	// COUNTKEYSINSLOT uses any local replica, whether it is a follower (0) or the leader (1).
	for partition, want := range map[int]int{0: 10, 1: 10, 3: 0} {
		c.Want(want, "CLUSTER COUNTKEYSINSLOT", ring.Slot([]byte(h.KeyIn(partition))))
	}
}
