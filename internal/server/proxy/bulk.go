package proxy

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A bulk job is a script or transaction that works through much data (docs/decisions/0128). The requests behind it
// wait, as they would on Redis. The Go client extends an attempt in flight, and the proxy repeats refused attempts
// beyond request-timeout.

// bulkWait returns how much longer than request-timeout a request may take now. It is 0 without a bulk job.
func (c *ConnBackend) bulkWait() (wait time.Duration) {
	if client := c.cluster.client.Load(); client != nil {
		if d, ok := (*client).(dialed); ok {
			wait = d.BulkWait()
		}
	}
	if c.engine != nil {
		wait = max(wait, c.engine.BulkWait())
	}
	return wait
}

// extraWait is bulkWait for one request. A native client keeps its own deadline.
func (p *partitionRequest) extraWait() time.Duration {
	c := p.parent.conn
	switch {
	case !p.parent.isRESP:
		return 0
	case p.keyReserved: // the leader may not have got a PING from this process
		return max(c.bulkWait(), c.proxy.Live.Current().BulkTimeout)
	}
	return c.bulkWait()
}

// sendBehindBulkJobs calls send, and calls it again while the request runs out of time behind a bulk job.
func (p *partitionRequest) sendBehindBulkJobs() {
	f := p.parent
	timeout := f.conn.cluster.RequestTimeout()
	deadline := f.deadline
	if time.Until(deadline) < timeout && p.extraWait() > 0 {
		deadline = time.Now().Add(timeout)
	}
	for {
		p.send(deadline)
		p.keyReserved = p.refusedWith(request.ErrKeyReserved)
		status := statusOf(&p.reply, p.err)
		refused := status == wire.Busy || status == wire.Unavailable || status == wire.Timeout
		repeatable := refused || (p.mayHaveExecuted && status == wire.UnknownOutcome) // that write has our key
		outOfTime := time.Until(deadline) < timeout/2
		if !repeatable || !outOfTime {
			return
		}
		if extra := p.extraWait(); extra == 0 || time.Since(f.deadline) > extra {
			return
		}
		p.dropReply()
		deadline = time.Now().Add(timeout)
	}
}

// renewDeadline gives a script time for retries if its node has let the attempt last far beyond the deadline.
// Otherwise any change of a leader during a bulk job would end in an unknown outcome.
func (p *partitionRequest) renewDeadline() {
	f := p.parent
	timeout := f.conn.cluster.RequestTimeout()
	isScript := func(c request.Command) bool { return c.Spec.IsScript() }
	hasScript := f.program != nil && slices.ContainsFunc(f.program.Commands, isScript)
	if hasScript && !f.deadline.IsZero() && time.Since(f.deadline) > timeout/2 {
		f.deadline = time.Now().Add(timeout)
	}
}
