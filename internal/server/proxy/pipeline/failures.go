package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file ensures that a failure does not leave a gap in the commands that a pipeline applies to
// a partition.
//
// Suppose that a client sends RPUSH q 1 through RPUSH q 9, and the fourth command times out. The
// last five commands then fail without further attempts. If they were executed, the list could be
// missing an element, or the fourth command could still take effect after them. Each of them might
// also have to wait for the full request-timeout again.

// IsTransient reports whether a status is caused by an outage or overload, as a timeout is, and not
// by the request itself.
func IsTransient(s wire.Status) bool {
	switch s {
	case wire.OK:
		return false
	case wire.Timeout, wire.Unavailable, wire.Busy, wire.ShuttingDown, wire.Loading, wire.NoReplicas:
		return true
	}
	return s.Retry() == wire.RetryUnknown
}

// kindSet is a set of command.PushKind values, stored as a bit mask.
type kindSet uint8

// hasOther reports whether kind is a push and the set contains a write of a different kind. Such a
// push must be ordered after that write.
func (s kindSet) hasOther(kind command.PushKind) bool {
	return kind != command.NoPush && s&^(1<<kind) != 0
}

// failedScopes records the scopes in which a write failed while the connection still had unread
// input. The client sent that input before it could have known about the failure, so the affected
// writes in it must be skipped too.
type failedScopes struct {
	scopes map[scope]bool
	writes kindSet // kinds of the failed writes
	// pipeline is the value of ClientState.Pipelines at the time of the failure. When that counter
	// changes, the client has started a new pipeline and the failures no longer apply.
	pipeline uint64
}

// add records a failed write in scope s. All negative scopes are recorded as allPartitions, because
// they can overlap with any partition.
func (f *failedScopes) add(s scope) {
	if f.scopes == nil {
		f.scopes = map[scope]bool{}
	}
	f.scopes[max(s, allPartitions)] = true
}

// includes reports whether a request in scope s could share a key with a failed write.
func (f *failedScopes) includes(s scope) bool {
	return len(f.scopes) > 0 && (s < 0 || f.scopes[s] || f.scopes[allPartitions])
}

// affects reports whether a request may share a key with a failed write, or is a push that must be
// ordered after one.
func (f *failedScopes) affects(in *Arrival) bool {
	return f.includes(in.scope) || (in.scope >= 0 && f.writes.hasOther(in.FirstSpec().Pushes))
}

// CheckEarlierWrites returns an error if a write in the current pipeline has failed or has an
// unknown outcome. It is called before a PUBLISH, which might otherwise announce a write that never
// happened.
func (p *Pipeline) CheckEarlierWrites() error {
	p.resetOldPipeline()
	if p.order.failed.includes(allPartitions) {
		return request.ErrSkipped
	}
	return nil
}

// resetOldPipeline clears the failed scopes if the client has started a new pipeline, and clears
// the serial state if the connection is idle.
func (p *Pipeline) resetOldPipeline() {
	if current := p.client.Pipelines.Load(); p.order.failed.pipeline != current {
		p.order.failed = failedScopes{pipeline: current}
	}
	if p.load.pending == 0 && p.client.Unread.Load() == 0 {
		p.serial = serialState{}
	}
}

// skipSuccessors makes the calls behind c fail with request.ErrSkipped if c has failed transiently.
// It marks only the next call, which passes the mark on when it fails in turn. If c is a write, it
// also records the failure for the part of the pipeline that has not been read yet.
func (p *Pipeline) skipSuccessors(c *Call) {
	if c.link.queue == nil || !IsTransient(c.Result.Status) {
		return
	}
	if next := c.link.next; next != nil {
		next.skipped = true
	}
	p.serial = serialState{}
	// Without unread input, every command that the client has sent is already queued, and the mark
	// covers it.
	if c.ReadOnly || p.client.Unread.Load() == 0 {
		return
	}
	p.resetOldPipeline()
	p.order.failed.add(c.scope)
	p.order.failed.writes |= c.contents.writes
}
