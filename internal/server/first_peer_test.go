package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// beforeFirstPeer is a harness whose node is alone until the test calls setLone.
func beforeFirstPeer(t *testing.T) (*harness, *peer) {
	h, p := clustered(t, harnessOptions{})
	p.lone, h.redisCluster = true, false
	p.work(t, rand.New(rand.NewPCG(1, 2)))
	return h, p
}

// A session reads the node's state once for a whole input, and KEYS runs for long. Meanwhile, a partition can move
// to the first peer and leave an empty table behind.
func TestRead_ThatMeetsTheFirstPeerDoesNotShowAnAbandonedTable(t *testing.T) {
	h, p := beforeFirstPeer(t)
	c, n := h.connect(), h.connectNative()
	commands := map[string]string{
		"GET k": "-MOVED ", "MGET k": "-MOVED ", "KEYS *": "-BUSY ",
		// These are repeated, and then find that the partition has no known leader.
		"DBSIZE": "-CLUSTERDOWN ", "SCAN 0": "-CLUSTERDOWN ",
	}
	frames := map[string][]byte{
		"GET":   frameOf(1, wire.OpGet, 0, []byte("k")),
		"COUNT": frameOf(2, wire.OpCount, 0, nil),
	}
	p.setLone(false)
	p.PartitionSet().SetClustered()
	number := h.engine().partition([]byte("k")).Number
	p.elsewhere("10.0.0.2:7000", number)
	p.leaderless((number + 1) % 8)

	for command, want := range commands {
		c.ses.Clustered, c.ses.RequestReusable = false, false // as if the input had arrived before the peer
		c.ses.Meter.Batch.Begin()
		c.ses.FrontEnd.Consume([]byte(command + "\r\n"))
		if got := c.send(""); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
	c.send("MULTI\r\n")
	c.send("PING\r\nGET " + h.keyIn((number+2)%8) + "\r\n")
	c.ses.Clustered = false
	c.ses.Meter.Batch.Begin()
	c.ses.FrontEnd.Consume([]byte("EXEC\r\n"))
	if got := c.send(""); got != "*2\r\n+PONG\r\n$-1\r\n" {
		t.Errorf("a repeated transaction in a partition that has stayed: %q", got)
	}
	for name, frame := range frames {
		n.ses.Clustered = false
		n.ses.FrontEnd.Consume(frame)
		if reply := n.one(n.frames()); reply.Status != wire.Busy {
			t.Errorf("native %s: %v %q", name, reply.Status, reply.Body)
		}
	}
}

// The second script has chosen the partitions that it will reserve, and waits for the reservation of the first.
func TestScript_ThatWaitsToListKeysDoesNotMissAPartitionThatWasSplitOff(t *testing.T) {
	h, p := beforeFirstPeer(t)
	h.engine().SetTimeouts(time.Hour, time.Hour)
	h.srv.shared.Slots.Store(ring.Even(1))
	h.preload("k", 1)
	first, second := h.connect(), h.connect()
	first.input("EVAL \"redis.call('DBSIZE') while os.clock() < 1 do end\" 0\r\n")
	h.await("the first script has the reservation", h.engine().partition([]byte("k")).WriteLocked)
	got := second.input("EVAL \"return redis.call('KEYS', '*')\" 0\r\n")
	h.await("the second script waits", func() bool {
		var stacks bytes.Buffer
		_ = pprof.Lookup("goroutine").WriteTo(&stacks, 1) // a Buffer does not fail
		return strings.Contains(stacks.String(), "AddPartitions")
	})

	p.setLone(false)
	p.PartitionSet().SetClustered()
	split, err := h.srv.shared.Slots.Load().Split(ring.Slot([]byte("k")), 1)
	if err != nil {
		t.Fatal(err)
	}
	h.srv.shared.Slots.Store(split)
	h.preload("k", 1)
	h.clock.Advance(2 * time.Second)
	first.send("")
	if got += second.send(""); !strings.HasPrefix(got, "-CROSSSLOT ") {
		t.Errorf("%q, want the refusal of a script that needs all partitions", got)
	}
}

// A single node stores the reply of a script without declared keys in partition 0. A cluster stores it with the
// script's first key.
func TestScript_WithoutKeysIsNotExecutedAgainAfterTheFirstPeer(t *testing.T) {
	h, p := beforeFirstPeer(t)
	c := h.connectNative()
	script := c.numbered(1, "EVAL", fmt.Sprintf("return redis.call('INCR', '%s')", h.keyIn(3)), "0")
	expect(t, "the first attempt", c.roundTrip(script), wire.OK, ":1\r\n")
	p.setLone(false)
	script.OpFlags |= wire.CommandRetry
	expect(t, "the retry", c.roundTrip(script), wire.OK, ":1\r\n")
}

// The partition of the declared key has the reply, although the script uses only another key. The retry arrives
// before the first peer, and waits behind a long script.
func TestScript_RetryThatOutlivesTheFirstPeerIsNotExecutedInAnotherPartition(t *testing.T) {
	h, p := beforeFirstPeer(t)
	h.engine().SetTimeouts(time.Hour, time.Hour)
	c, long := h.connectNative(), h.connect()
	declared, used := h.keyIn(2), h.keyIn(3)
	// The loop is too long for an attempt in place, which would not wait.
	source := fmt.Sprintf("for i = 1, 200000 do end return redis.call('INCR', '%s')", used)
	script := c.numbered(1, "EVAL", source, "1", declared)
	expect(t, "the first attempt", c.roundTrip(script), wire.OK, ":1\r\n")

	long.input("EVAL \"while os.clock() < 1 do end\" 1 " + declared + "\r\n")
	h.await("the long script runs", func() bool { return h.runningScripts() == 1 })
	c.ses.Input(script.Append(nil))
	p.setLone(false)
	h.clock.Advance(2 * time.Second)
	long.send("")
	c.settle()
	expect(t, "the retry", c.one(c.frames()), wire.NeedsCoordinator, "")
}

// The server checks the leaders once in a second, and the first peer can take a partition in less time.
func TestTracking_CacheIsDroppedIfTheFirstPeerTakesAPartitionAtOnce(t *testing.T) {
	h, p := beforeFirstPeer(t)
	h.redisCluster = true
	c := h.connect()
	c.send("HELLO 3\r\nCLIENT TRACKING on\r\nGET k\r\n")
	h.srv.shared.CheckLeaders()
	p.setLone(false)
	p.elsewhere("10.0.0.2:7000", h.engine().partition([]byte("k")).Number)
	h.srv.shared.CheckLeaders()
	if got := c.pushed(); !strings.Contains(got, "invalidate") {
		t.Errorf("%q, want an invalidation", got)
	}
}
