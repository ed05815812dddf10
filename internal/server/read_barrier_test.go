//go:build integration || long

package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// pipelineOf returns commands as a client library sends them.
func pipelineOf(commands ...string) string {
	var input []byte
	for _, command := range commands {
		input = resp.AppendCommand(input, strings.Fields(command))
	}
	return string(input)
}

// wantReadBarriers checks which partitions were asked for a read barrier since the last call.
func (p *peer) wantReadBarriers(t *testing.T, partitions ...int) {
	t.Helper()
	var got []int
	for _, asked := range p.levels() {
		got = append(got, asked.partition)
	}
	if !slices.Equal(got, partitions) {
		t.Fatalf("permits were requested for the partitions %v, want %v", got, partitions)
	}
}

func TestReadBarrier_IsSharedByTheReadsOfAPipeline(t *testing.T) {
	for _, ballast := range []int{1, 2 * aheadFrom} {
		h, p := clustered(t, harnessOptions{})
		h.preload("ballast", ballast)
		c := h.connect()
		a := h.keyIn(0)
		b := h.keyIn(1)
		d := h.keyIn(2)
		h.preload(a, 1)
		round := pipelineOf("GET "+a, "HGET "+b+" f", "MGET {"+d+"}1 {"+d+"}2", "TTL "+a)
		if got := c.input(strings.Repeat(round, 25) + pipelineOf("GET d e")); got != "" {
			t.Fatalf("answered without a permit: %q", got)
		}
		p.wantReadBarriers(t, 0, 1, 2)
		p.grant(2, nil)
		p.grant(1, nil)
		if got := c.ready(); got != "" {
			t.Fatalf("%q went out before the first reply", got)
		}
		p.grant(0, nil)
		want := strings.Repeat("$1\r\n\x00\r\n$-1\r\n*2\r\n$-1\r\n$-1\r\n:-1\r\n", 25) +
			"-ERR wrong number of arguments for 'get' command\r\n"
		if got := c.ready(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		p.wantReadBarriers(t)
		if !c.ses.Idle() || h.srv.Shared.InFlight.Load() != 0 {
			t.Errorf("idle %v, %d in flight", c.ses.Idle(), h.srv.Shared.InFlight.Load())
		}
	}
}

func TestReadBarrier_IsSharedByTheFramesOfAnInput(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	h.preload("ballast", 2*aheadFrom)
	c := h.connectNative()
	var input []byte
	for i := range 100 {
		input = append(input, frameOf(uint32(i), wire.OpGet, 0, []byte(h.keyIn(i%2)))...)
	}
	c.ses.Input(input)
	p.wantReadBarriers(t, 0, 1)
	c.ses.Input(input)
	p.wantReadBarriers(t, 0, 1)
	for _, step := range []struct {
		readBarrier int
		err         error
		want        wire.Status
	}{{1, nil, wire.NotFound}, {0, partition.ErrNoLeader, wire.Unavailable}, {0, nil, wire.NotFound}, {0, nil, wire.NotFound}} {
		p.grant(step.readBarrier, step.err)
		c.bring()
		replies := c.frames()
		if len(replies) != 50 || slices.ContainsFunc(replies, func(r wire.Response) bool { return r.Status != step.want }) {
			t.Fatalf("one permit has ended %d reads, want 50 with %v: %+v", len(replies), step.want, replies)
		}
	}
	if !c.ses.Idle() || c.readBytes() != 0 {
		t.Errorf("idle %v, %d bytes held", c.ses.Idle(), c.readBytes())
	}
}

func TestReadBarrier_CoversNoReadThatArrivesLater(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	get := pipelineOf("GET " + h.keyIn(0))
	c.input(get + get + get[:9])
	c.input(get[9:] + get) // while the first two wait
	for range 2 {
		p.wantReadBarriers(t, 0)
		p.grant(0, nil)
		if got := c.ready(); got != "$-1\r\n$-1\r\n" {
			t.Fatalf("one permit has answered %q, want two reads", got)
		}
	}
	if got := c.input(get); got != "" {
		t.Errorf("the permit of an earlier input has answered %q", got)
	}
}

func TestReadBarrier_CoversNoReadBehindAWrite(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	a := h.keyIn(0)
	b := h.keyIn(1)
	c.input(pipelineOf("GET "+a, "SET "+b+" 1", "GET "+a, "GET "+b))
	p.wantReadBarriers(t, 0)
	p.grant(0, nil)
	c.bring()
	p.commit(1)
	if got := c.ready(); got != "$-1\r\n+OK\r\n" {
		t.Fatalf("the replies are %q, want nil and OK", got)
	}
	p.wantReadBarriers(t, 0, 1)
	p.grant(0, nil)
	p.grant(0, nil)
	if got := c.ready(); got != "$-1\r\n$1\r\n1\r\n" {
		t.Errorf("the replies are %q, want nil and the value 1", got)
	}
}

// Otherwise a write between the read barrier and the subscription would be neither read nor announced.
func TestReadBarrier_CoversNoReadBehindASubscription(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.input("HELLO 3\r\n")
	get := "GET " + h.keyIn(0)
	c.input(pipelineOf(get, "SUBSCRIBE changes", get))
	p.wantReadBarriers(t, 0)
	p.grant(0, nil)
	c.bring()
	p.wantReadBarriers(t, 0)
}

func TestReadBarrier_ReadThatWaitsCountsOnceForAutomaticSplits(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	c.input(pipelineOf("GET " + h.keyIn(0)))
	p.grant(0, nil)
	if got, n := c.ready(), p.samples.Load(); got != "$-1\r\n" || n != 1 {
		t.Errorf("%q, counted %d times", got, n)
	}
}

// The client may have read a write at a follower that the leader has not applied yet.
func TestReadBarrier_OfAForwardedSessionReadIncludesAllCommittedWrites(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	h.connect().input("CONFIG SET read-consistency session\r\n")
	c := h.connectNative()
	c.ses.State.FromNode = true
	c.ses.Input(frameOf(1, wire.OpGet, 0, []byte(h.keyIn(0))))
	if asked := p.levels(); !slices.Equal(asked, []askedRead{{0, wire.Lease, 0}}) {
		t.Errorf("asked for %v, want a lease", asked)
	}
}

func TestReadBarrier_FailureReachesEachReadOfItsPartition(t *testing.T) {
	elsewhere := &partition.NotLeaderError{Addr: "10.0.0.2:7000"}
	for name, fail := range map[string]func(p *peer){
		"refused": func(p *peer) { p.grant(0, elsewhere) },
		"replaced": func(p *peer) {
			p.grant(0, nil)
			p.recheck = elsewhere
		},
	} {
		h, p := clustered(t, harnessOptions{})
		c := h.connect()
		h.preload("k", 3)
		c.input(pipelineOf("GET k", "GET k", "STRLEN k"))
		fail(p)
		want := strings.Repeat(fmt.Sprintf("-MOVED %d 10.0.0.2:7000\r\n", ring.Slot([]byte("k"))), 3)
		if got := c.ready(); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// The lease may have ended while the client has not taken its replies.
func TestReadBarrier_OfALeaseIsRequestedAgainAfterAPause(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	key := h.keyIn(0)
	h.preload(key, 2<<20)
	c.input("VEGA CONSISTENCY lease\r\n")
	c.ses.Input([]byte(pipelineOf("STRLEN "+key, "GET "+key, "STRLEN "+key)))
	p.wantReadBarriers(t, 0)
	h.clock.Advance(time.Second)
	c.sent()
	c.bring()
	p.wantReadBarriers(t, 0)
}
