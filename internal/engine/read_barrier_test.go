package engine_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests when reads may share a read barrier. A read barrier is the check that the local
// replica of a partition has applied every acknowledged write. It can take a round trip to other
// nodes, so pipelined reads share one whenever that is safe.
//
// The tests replace Raft with a fake, p, which records each barrier request and keeps it pending
// until the test calls p.Grant with the barrier's index among those still pending. TryRaw sends
// input and Ready collects replies, and neither one waits. h.KeyIn(n) returns a key in partition n.
// h.Preload(key, size) stores a string of zero bytes; a "ballast" larger than PrefetchBytes makes
// the node enable CPU cache prefetching. Native reads use VegaDB's binary protocol instead of RESP.

// wantReadBarriers checks that, since the last call, read barriers were requested for exactly the
// given partitions, in that order.
func wantReadBarriers(p *harness.Peer, t *testing.T, partitions ...int) {
	t.Helper()
	var got []int
	for _, barrier := range p.TakeBarriers() {
		got = append(got, barrier.Partition)
	}
	if !slices.Equal(got, partitions) {
		t.Fatalf("read barriers were requested for partitions %v, want %v", got, partitions)
	}
}

// A pipeline of 100 reads on three partitions needs only one read barrier per partition. The
// replies must stay in order even if the barriers complete out of order. The test runs with and
// without prefetching.
func TestReadBarrier_IsSharedByTheReadsOfAPipeline(t *testing.T) {
	for _, ballast := range []int{1, 2 * harness.PrefetchBytes} {
		h, p := harness.NewWithPeer(t, harness.Options{})
		h.Preload("ballast", ballast)
		c := h.Connect()
		a := h.KeyIn(0)
		b := h.KeyIn(1)
		d := h.KeyIn(2)
		h.Preload(a, 1)
		round := resptest.Commands("GET "+a, "HGET "+b+" f", "MGET {"+d+"}1 {"+d+"}2", "TTL "+a)
		if got := c.TryRaw(strings.Repeat(round, 25) + resptest.Commands("GET d e")); got != "" {
			t.Fatalf("the pipeline returned %q before any read barrier completed, want no reply", got)
		}
		wantReadBarriers(p, t, 0, 1, 2)
		p.Grant(2, nil)
		p.Grant(1, nil)
		if got := c.Ready(); got != "" {
			t.Fatalf("received %q before the first read's barrier completed, want no reply", got)
		}
		p.Grant(0, nil)
		// Each round yields the preloaded zero byte, nothing for HGET and MGET, and a TTL of -1.
		// The malformed GET at the end of the pipeline fails last.
		want := slices.Repeat([]any{"\x00", nil, []any{nil, nil}, -1}, 25)
		resptest.Check(t, c.Ready(), append(want, "-ERR wrong number of arguments for 'get' command")...)
		wantReadBarriers(p, t)
		if !c.Session.Idle() || h.Server.Stats.InFlight() != 0 {
			t.Errorf("after all replies: idle = %v with %d requests in flight, want true and 0",
				c.Session.Idle(), h.Server.Stats.InFlight())
		}
	}
}

// Native reads that arrive together share one barrier per partition. Two inputs of 100 reads on two
// partitions therefore need four barriers, each of which completes 50 reads.
func TestReadBarrier_IsSharedByTheFramesOfAnInput(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	h.Preload("ballast", 2*harness.PrefetchBytes)
	c := h.ConnectNative()
	var input []byte
	for i := range 100 {
		input = append(input, harness.Frame(uint32(i), wire.OpGet, 0, []byte(h.KeyIn(i%2)))...)
	}
	c.Session.Input(input)
	wantReadBarriers(p, t, 0, 1)
	c.Session.Input(input)
	wantReadBarriers(p, t, 0, 1)
	// Each step completes one pending barrier, optionally with an error, and gives the status of
	// its 50 reads. The keys do not exist, so NotFound means success.
	for _, step := range []struct {
		readBarrier int
		err         error
		want        wire.Status
	}{{1, nil, wire.NotFound}, {0, partition.ErrNoLeader, wire.Unavailable}, {0, nil, wire.NotFound},
		{0, nil, wire.NotFound}} {
		p.Grant(step.readBarrier, step.err)
		c.Poll()
		replies := c.Frames()
		if len(replies) != 50 ||
			slices.ContainsFunc(replies, func(r wire.Response) bool { return r.Status != step.want }) {
			t.Fatalf("one read barrier completed %d reads, want 50 with status %v; replies: %+v",
				len(replies), step.want, replies)
		}
	}
	if !c.Session.Idle() || c.CopiedBytes() != 0 {
		t.Errorf("after all replies: idle = %v with %d bytes held, want true and 0",
			c.Session.Idle(), c.CopiedBytes())
	}
}

// A read cannot use a barrier that was requested before the read was completely received, because
// it could miss a write that was acknowledged in between.
func TestReadBarrier_DoesNotCoverLaterReads(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	get := resptest.Commands("GET " + h.KeyIn(0))
	// The first input ends in the middle of the third GET. The four reads therefore need two
	// barriers.
	c.TryRaw(get + get + get[:9])
	c.TryRaw(get[9:] + get) // arrives while the first two reads are waiting
	for range 2 {
		wantReadBarriers(p, t, 0)
		p.Grant(0, nil)
		resptest.Check(t, c.Ready(), nil, nil)
	}
	if got := c.TryRaw(get); got != "" {
		t.Errorf("GET returned %q using the barrier of an earlier input, want it to wait for its own", got)
	}
}

func TestReadBarrier_DoesNotCoverReadsAfterAWrite(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	a := h.KeyIn(0)
	b := h.KeyIn(1)
	c.TryRaw(resptest.Commands("GET "+a, "SET "+b+" 1", "GET "+a, "GET "+b))
	wantReadBarriers(p, t, 0)
	p.Grant(0, nil)
	c.Poll()
	p.Commit(1)
	resptest.Check(t, c.Ready(), nil, "+OK")
	wantReadBarriers(p, t, 0, 1)
	p.Grant(0, nil)
	p.Grant(0, nil)
	resptest.Check(t, c.Ready(), nil, "1")
}

// A read that follows SUBSCRIBE needs a new barrier. Otherwise, a write between the old barrier and
// the subscription would be missed by both the read and the subscription.
func TestReadBarrier_DoesNotCoverReadsAfterASubscription(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.Try("HELLO 3")
	get := "GET " + h.KeyIn(0)
	c.TryRaw(resptest.Commands(get, "SUBSCRIBE changes", get))
	wantReadBarriers(p, t, 0)
	p.Grant(0, nil)
	c.Poll()
	wantReadBarriers(p, t, 0)
}

// The node samples requests to decide when to split a busy partition. A read that waits for its
// barrier is attempted twice, but must be sampled only once.
func TestReadBarrier_ReadThatWaitsCountsOnceForAutomaticSplits(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	c.TryRaw(resptest.Commands("GET " + h.KeyIn(0)))
	p.Grant(0, nil)
	if got, n := c.Ready(), p.Samples.Load(); got != "$-1\r\n" || n != 1 {
		t.Errorf("GET returned %q and was sampled %d times, want nil and 1", got, n)
	}
}

// At the session consistency level, a read only has to reflect what its client has already seen. If
// another node has forwarded such a read, it is upgraded to a lease read, which reflects all
// committed writes, because the client may already have seen a write on a follower that the leader
// has not applied yet.
func TestReadBarrier_ForwardedSessionReadSeesAllCommittedWrites(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	h.Connect().Try("CONFIG SET read-consistency session")
	c := h.ConnectNative()
	c.Session.State.FromNode = true
	c.Session.Input(harness.Frame(1, wire.OpGet, 0, []byte(h.KeyIn(0))))
	if barriers := p.TakeBarriers(); !slices.Equal(barriers, []harness.ReadBarrier{{Partition: 0, Level: wire.Linearizable}}) {
		t.Errorf("requested the barriers %v, want one at the lease level", barriers)
	}
}

func TestReadBarrier_FailureReachesEachReadOfItsPartition(t *testing.T) {
	notLeader := &partition.NotLeaderError{Addr: "10.0.0.2:7000", RedisClusterAddr: "10.0.0.2:7000"}
	for name, fail := range map[string]func(p *harness.Peer){
		"refused": func(p *harness.Peer) { p.Grant(0, notLeader) },
		"replaced": func(p *harness.Peer) {
			p.Grant(0, nil)
			p.Change(func() { p.EndReadError = notLeader })
		},
	} {
		h, p := harness.NewWithPeer(t, harness.Options{})
		c := h.Connect()
		h.Preload("k", 3)
		c.TryRaw(resptest.Commands("GET k", "GET k", "STRLEN k"))
		fail(p)
		want := strings.Repeat(fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("k"))), 3)
		if got := c.Ready(); got != want {
			t.Errorf("%s: the reads returned %q, want %q", name, got, want)
		}
	}
}

// A barrier that was granted without waiting may depend on how fresh the data was at that moment.
// If a slow client then pauses the pipeline, the remaining reads need a new barrier.
func TestReadBarrier_LeaseIsCheckedAgainAfterAPause(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.Connect()
	key := h.KeyIn(0)
	// The value is large enough for its reply to pause the pipeline until Discard consumes the
	// output.
	h.Preload(key, 2<<20)
	p.Change(func() { p.HasLease = true })
	c.Try("VEGA CONSISTENCY lease")
	c.Session.Input([]byte(resptest.Commands("STRLEN "+key, "GET "+key, "STRLEN "+key)))
	wantReadBarriers(p, t, 0)
	h.Clock.Advance(time.Second)
	c.Discard()
	c.Poll()
	wantReadBarriers(p, t, 0)
}
