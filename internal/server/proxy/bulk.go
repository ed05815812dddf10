package proxy

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file extends the timeouts of forwarded requests that are delayed by a bulk job, which is a
// script or transaction that processes a large amount of data (docs/decisions/0128). As in Redis,
// the requests behind it should wait for it rather than fail.
//
// A request can be delayed in two ways. If it is waiting at the leader, the Go client (the library
// through which the proxy reaches the nodes) extends its timeout. If the leader rejects it, for
// example because the job has reserved one of its keys (request.ErrKeyReserved), the code in this
// file keeps retrying it. Each new try gets another request-timeout, until the original deadline
// has been exceeded by more than extraWait.

// bulkWait returns how much time a request may currently take in addition to request-timeout. It
// returns 0 if no bulk job is known to be running.
func (c *ConnBackend) bulkWait() (wait time.Duration) {
	if client := c.cluster.client.Load(); client != nil {
		if d, ok := (*client).(goClient); ok {
			wait = d.BulkWait()
		}
	}
	if c.engine != nil {
		wait = max(wait, c.engine.BulkWait())
	}
	return wait
}

// extraWait returns the additional time that this particular request may take because of a bulk
// job. It is always 0 for a native client, which sets its own deadline.
func (p *partitionRequest) extraWait() time.Duration {
	c := p.parent.conn
	switch {
	case !p.parent.isRESP:
		return 0
	case p.keyReserved:
		// The proxy learns about bulk jobs through PING, and it may not have pinged this leader
		// yet.
		return max(c.bulkWait(), c.proxy.Live.Current().BulkTimeout)
	}
	return c.bulkWait()
}

// sendBehindBulkJobs calls send, which forwards the request and blocks until it has a result or the
// deadline has passed. It keeps calling send with a new deadline as long as the request times out
// because of a bulk job.
func (p *partitionRequest) sendBehindBulkJobs() {
	f := p.parent
	timeout := f.conn.cluster.RequestTimeout()
	deadline := f.deadline
	if time.Until(deadline) < timeout && p.extraWait() > 0 {
		deadline = time.Now().Add(timeout)
	}
	for {
		p.send(deadline)
		p.keyReserved = p.rejectedWith(request.ErrKeyReserved)
		status := statusOf(&p.reply, p.err)
		rejected := status == wire.Busy || status == wire.Unavailable || status == wire.Timeout
		// A write with an unknown outcome can be retried only if it carries the proxy's own
		// idempotency key, by which the partition recognizes a write that it has already executed.
		retryable := rejected || (p.mayHaveExecuted && status == wire.UnknownOutcome)
		// A failure with more than half of the timeout left was not caused by the deadline.
		outOfTime := time.Until(deadline) < timeout/2
		if !retryable || !outOfTime {
			return
		}
		if extra := p.extraWait(); extra == 0 || time.Since(f.deadline) > extra {
			return
		}
		p.dropReply()
		deadline = time.Now().Add(timeout)
	}
}

// renewDeadline resets a script's deadline if the node allowed the attempt to run far beyond it, as
// it does for a bulk job. Otherwise there would be no time left for a retry, and any leader change
// during a bulk job would result in an unknown outcome.
func (p *partitionRequest) renewDeadline() {
	f := p.parent
	timeout := f.conn.cluster.RequestTimeout()
	isScript := func(c request.Command) bool { return c.Spec.IsScript() }
	hasScript := f.program != nil && slices.ContainsFunc(f.program.Commands, isScript)
	if hasScript && !f.deadline.IsZero() && time.Since(f.deadline) > timeout/2 {
		f.deadline = time.Now().Add(timeout)
	}
}
