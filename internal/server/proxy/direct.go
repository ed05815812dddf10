package proxy

import (
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A connection that only reads needs neither idempotency keys nor an order by key. So its reads of the
// partitions that this node leads go directly to the engine, exactly as at the Redis Cluster port. If a read gets no
// permit there, a worker sends it to the new leader. The later ones wait for their turn meanwhile.

// directReads is the state of the reads that bypass the proxy.
type directReads struct {
	backend  request.LocalBackend // nil in a router
	admitted bool                 // backend has admitted the present request
	rerouted int                  // reads that a worker has
	// giveUpAt is the deadline of the next rerouted read, if the last one has failed. Otherwise each
	// would wait for the whole request-timeout again.
	giveUpAt time.Time
	// pause is the number of reads that are forwarded before direct ones are allowed again. Any other
	// request waits for all direct reads, which would stall a mixed pipeline again and again.
	pause int

	// Direct and forwarded requests know nothing of each other, so a partition has only one kind pending.
	here, forwarded partitionSet
	among           int // the number of partitions for which these sets are valid
}

const directPause = 128

// partitionSet may contain more partitions than were added.
type partitionSet [4]uint64

func (s *partitionSet) add(p int)      { s[p/64%len(s)] |= 1 << (p % 64) }
func (s *partitionSet) has(p int) bool { return s[p/64%len(s)]&(1<<(p%64)) != 0 }

func (s *partitionSet) addAll() {
	for i := range s {
		s[i] = math.MaxUint64
	}
}

func (d *directReads) pending() bool { return d.backend != nil && d.backend.Pending()+d.rerouted > 0 }

// isPlainRead reports whether a request is a read of one key that the proxy need not observe.
func isPlainRead(r *request.Request) bool {
	if r.Form != request.Single || !r.Ordered() || r.AtLeader || r.Tracker != nil || r.Level == wire.SessionReads {
		return false
	}
	spec := r.Commands[0].Spec
	return spec.Kind == command.KindRead && spec.OneKey() && spec.Wait == nil
}

// admitDirect admits a request as a direct read, and sets admitted. Or it checks that the request may
// follow the direct reads.
func (c *Conn) admitDirect(r *request.Request) error {
	d := &c.direct
	pending := d.pending()
	if !pending {
		d.here = partitionSet{}
		d.giveUpAt = time.Time{}
	}
	slots := c.cluster.Slots()
	if slots == nil || !isPlainRead(r) {
		d.pause = directPause
		return notYetIf(pending)
	}
	if c.pending == 0 && !pending {
		d.among = slots.Len()
	}
	if d.among != slots.Len() {
		return request.ErrNotYet
	}
	if c.pending == 0 {
		d.forwarded = partitionSet{}
	}
	partition := slots.Of(r.Commands[0].Args[1])
	if d.pause > 0 || d.forwarded.has(partition) || !d.backend.Leads(partition) {
		d.pause = max(d.pause-1, 0)
		return notYetIf(d.here.has(partition))
	}
	if c.pending > 0 && c.pendingClass != classCommands {
		return request.ErrNotYet
	}
	d.here.add(partition)
	fromReplicas := r.FromReplicas
	r.Clustered, r.FromReplicas = true, false
	err := d.backend.Admit(r)
	r.Clustered, r.FromReplicas = false, fromReplicas
	d.admitted = err == nil
	return err
}

func notYetIf(mustWait bool) error {
	if mustWait {
		return request.ErrNotYet
	}
	return nil
}

// executeDirect executes the read that admitDirect has admitted. If ok is false, it must be forwarded.
func (c *Conn) executeDirect(r *request.Request, out *request.Reply) (pending, ok bool) {
	d := &c.direct
	if r.Tracker != nil { // it is set after Admit
		return false, c.leaveDirect(out)
	}
	fromReplicas := r.FromReplicas
	r.Clustered, r.FromReplicas = true, false
	r.Direct = true
	pending = d.backend.Execute(r, out)
	r.Direct = false
	r.Clustered, r.FromReplicas = false, fromReplicas
	if pending || out.Err == nil {
		c.seen = nil // it would lack the index of this read
		return pending, true
	}
	return false, c.leaveDirect(out)
}

// leaveDirect ends the direct reads for a while. It reports whether the present request has to wait.
func (c *Conn) leaveDirect(out *request.Reply) (waits bool) {
	c.direct.pause = directPause
	out.Err = nil
	if c.direct.pending() {
		out.Err = request.ErrBusy
	}
	return out.Err != nil
}

// noteForwarded keeps direct reads away from the partitions of a request.
func (d *directReads) noteForwarded(f *forward, slots *ring.Table) {
	if slots.Len() != d.among {
		d.among = 0 // until all requests are answered
	}
	if f.spans {
		d.forwarded.addAll()
	}
	for i := range f.parts {
		d.forwarded.add(max(f.parts[i].partition, 0))
	}
}

// rerouted is a direct read that has got no permit. It implements Job and request.Step.
type rerouted struct {
	part
	out *request.Reply
}

// reroute sends a direct read to the leader, in its turn.
func (c *Conn) reroute(r *request.Request, out *request.Reply) {
	d := &c.direct
	if d.giveUpAt.IsZero() {
		d.giveUpAt = time.Now().Add(c.cluster.RequestTimeout())
	}
	d.rerouted++
	args := r.Commands[0].Args
	read := &rerouted{out: out}
	read.forward = &forward{conn: c, ordered: true, deadline: d.giveUpAt}
	read.partition = c.Slots().Of(args[1])
	read.req = wire.Request{Op: wire.OpCommand, OpFlags: wire.CommandReads, Body: CommandBody(out.W.Proto, args)}
	askForLevel(r, &read.req)
	out.Step = read
	c.client.State().Waiting.Add(1)
	c.cluster.Start(read)
}

func (r *rerouted) Run() {
	r.send()
	r.chargeReply()
	r.out.Charged = r.charged // the session releases it, also if the client has left
	r.out.Done()
}

func (r *rerouted) Resume(out *request.Reply, _ int64) (complete bool) {
	c := r.forward.conn
	c.client.State().Waiting.Add(-1)
	c.direct.rerouted--
	if !r.interrupted() {
		c.direct.giveUpAt = time.Time{}
	}
	out.W.Buf = append(out.W.Buf, r.replyInRESP()...)
	return true
}
