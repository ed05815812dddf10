//go:build integration || long

package node

import (
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests stored replies. A replica stores the reply to each write in a client session, so
// that a retry returns the same reply instead of executing again. The replies count against a
// memory budget until the client acknowledges them.
//
// Limiter.Clients.ChargeTo sets a node's budget. Writer.Submit writes an encoded log entry to a
// partition, and its last argument, if not nil, receives the result. open starts a single node.
// startPeers starts a cluster, here with a simulated clock (bubble.Test), and awaitConverged(3)
// waits until each partition has three replicas.

// returnOld makes a delete reply with the old value, as GETDEL does. The tests use it to produce
// replies of a chosen size.
var returnOld = command.DeleteOp{Flags: command.ReturnOld}

// sessionAt returns the first request of a session that the given client opened at time now, in
// Unix milliseconds. A session ID begins with its creation time, which determines when the session
// expires.
func sessionAt(now int64, client int) command.Session {
	id := command.Session{Seq: 1}
	binary.BigEndian.PutUint64(id.ID[:], uint64(now))
	id.ID[8] = byte(client)
	return id
}

// getDel deletes key in the client session id and returns the result, which contains the old value.
// The replicas store that reply in case the client retries.
func (c *testCluster) getDel(key string, id command.Session) (r command.Result) {
	suite.Eventually(c.t, "a leader replies", func() bool {
		n := c.leader(c.partitionOf(key))
		o := newOutcome()
		entry := command.AppendDelete(command.BeginSession(nil, id), []byte(key), returnOld)
		_, err := n.set.Writer.Submit(n.set.Partition([]byte(key)), n.Now(), entry, o)
		if err == nil {
			err = <-o.done
		}
		r = o.result
		return err == nil
	})
	return r
}

// Replicas store replies until the client acknowledges them. Only one node has a small budget for
// these replies, so the leaders on the other nodes must learn that it is full and reject writes
// with large replies.
func TestStoredReplies_StayWithinEveryReplicasBudget(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const limit, valueSize = 50_000, 5000
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		small := budget.New(func() int64 { return limit })
		c.nodes[0].set.Limiter.Clients.ChargeTo(small)
		for _, n := range c.nodes[1:] {
			n.set.Limiter.Clients.ChargeTo(budget.New(func() int64 { return 1 << 30 }))
		}
		began := c.nodes[0].Now()
		// These clients never acknowledge their replies, which together fill a quarter of the
		// budget.
		const clients = 3
		for client := range clients + 1 {
			c.put(strconv.Itoa(client), strings.Repeat("j", valueSize))
		}
		c.put("small", strings.Repeat("j", 1000))
		for client := range clients {
			if r := c.getDel(strconv.Itoa(client), sessionAt(began, client)); len(r.Bytes) != valueSize {
				t.Fatalf("client %d: getDel returned %d bytes and status %v, want %d bytes",
					client, len(r.Bytes), r.Status, valueSize)
			}
		}
		suite.Eventually(t, "the other nodes learn that node 0's reply budget is full", func() bool {
			return c.nodes[1].peers.AnyHasFlag(peers.RepliesFull) && c.nodes[2].peers.AnyHasFlag(peers.RepliesFull)
		})
		// One more write with a large reply must now be rejected as Busy.
		used := small.Used()
		rejected := c.getDel(strconv.Itoa(clients), sessionAt(began, clients))
		// Skip the check if so much time has passed that the stored replies may have been
		// discarded.
		if inTime := c.nodes[0].Now()-began < 4000; inTime &&
			(used < clients*valueSize || rejected.Status != wire.Busy) {
			t.Errorf("budget use = %d bytes and status = %v, want at least %d bytes and Busy",
				used, rejected.Status, clients*valueSize)
		}
		// A write with a small reply, here from an unrelated client 9, must still be accepted.
		if r := c.getDel("small", sessionAt(began, 9)); len(r.Bytes) != 1000 {
			t.Errorf("getDel(small) returned %d bytes and status %v, want 1000 bytes", len(r.Bytes), r.Status)
		}
		suite.Eventually(t, "the replies of dead clients are discarded", func() bool { return small.Used() < limit/4 })
		suite.Eventually(t, "a retry of the rejected write succeeds", func() bool {
			return len(c.getDel(strconv.Itoa(clients), sessionAt(began, clients)).Bytes) == valueSize
		})
	})
}

func TestFreeReplies_LowersTheLimitForLargeReplies(t *testing.T) {
	n := open(t, Options{Commands: types.Table(), Partitions: 2})
	defer closeNode(t, n)
	n.set.Limiter.Clients.ChargeTo(budget.New(func() int64 { return 1 << 20 }))
	mustPut(t, n, "k", strings.Repeat("j", 100<<10))
	if n.set.Limiter.Clients.FreeReplies() {
		t.Error("FreeReplies() = true with no stored replies, want false")
	}
	// Store a 100 KiB reply by deleting k and returning its old value. The reply fits in the
	// budget, so the partition needs to reclaim it only after FreeReplies has lowered the limit.
	entry := command.BeginSession(nil, sessionAt(n.Now(), 1))
	entry = command.AppendDelete(entry, []byte("k"), returnOld)
	p := n.set.Partition([]byte("k"))
	if _, err := n.set.Writer.Submit(p, n.Now(), entry, nil); err != nil || p.Clients.MustReclaim() {
		t.Fatalf("Submit() = %v, want nil and enough space for the reply", err)
	}
	if got := n.set.Limiter.Clients.StoredReplyBytes(); got < 100<<10 || got > 101<<10 {
		t.Errorf("StoredReplyBytes() = %d, want about 100 KiB", got)
	}
	if !n.set.Limiter.Clients.FreeReplies() || !p.Clients.MustReclaim() {
		t.Error("with a large stored reply, want both FreeReplies() and MustReclaim() to be true")
	}
}

func TestSwapDatabases_RetryInASessionIsNotExecutedAgain(t *testing.T) {
	n := open(t, Options{Commands: types.Table(), Partitions: 4})
	defer closeNode(t, n)
	for i := range 20 {
		mustPut(t, n, strconv.Itoa(i), "v")
	}
	before := contents(n)
	id := sessionAt(n.Now(), 1)
	// Send the same request twice. If the retry were executed, it would swap the databases back.
	var after [2]string
	for attempt := range after {
		if err := n.Keyspace().SwapDatabases(t.Context(), 0, 1, &id); err != nil {
			t.Fatal(err)
		}
		after[attempt] = contents(n)
	}
	// A request from a session that is twice as old as the session lifetime must be rejected
	// without swapping.
	err := n.Keyspace().SwapDatabases(t.Context(), 0, 1, new(sessionAt(n.Now()-2*command.SessionLifetime.Milliseconds(), 2)))
	if rejection, ok := errors.AsType[*wire.Error](err); !ok || rejection.Status != wire.SessionExpired {
		t.Errorf("SwapDatabases with an expired session = %v, want SessionExpired", err)
	}
	if after[0] == before || after[1] != after[0] || contents(n) != after[0] {
		t.Errorf("contents before = %q, after each attempt = %q, at the end = %q; want only the first "+
			"attempt to change them", before, after, contents(n))
	}
}

func TestStoredReplies_AreFreedByAWriteToAnotherPartition(t *testing.T) {
	n := open(t, Options{Commands: types.Table(), Partitions: 4})
	defer closeNode(t, n)
	b := budget.New(func() int64 { return 1 << 20 })
	n.set.Limiter.Clients.ChargeTo(b)
	submit := func(p *partition.Partition, entry []byte) {
		if _, err := n.set.Writer.Submit(p, n.Now(), entry, nil); err != nil {
			t.Fatal(err)
		}
	}
	// The reply is too small to be discarded because of its age.
	mustPut(t, n, "k", strings.Repeat("j", 150<<10))
	id := sessionAt(n.Now(), 1)
	p := n.set.Partition([]byte("k"))
	submit(p, command.AppendDelete(command.BeginSession(nil, id), []byte("k"), returnOld))
	if b.Used() < 150<<10 {
		t.Fatalf("budget use = %d bytes, want at least the 150 KiB of the stored reply", b.Used())
	}
	suite.Eventually(t, "the reply is freed", func() bool {
		// Acknowledge the reply in the session's next request, which goes to a different partition.
		id.Acked = id.Seq
		id.Seq++
		submit(n.set.Partitions()[(p.Number+1)%4], command.AppendClock(command.BeginSession(nil, id)))
		return b.Used() < 10<<10
	})
}
