package proxy

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file ensures that a failure does not leave a gap in the commands that a pipeline applies to
// a partition.
//
// Suppose that a client sends RPUSH q 1 through RPUSH q 9, and the fourth command times out. The
// last five commands then fail without further attempts. If they were executed, the list could be
// missing an element, or the fourth command could still take effect after them. Each of them might
// also have to wait for the full request-timeout again.

// errSkipped is the reply to a command that follows a failed command in the same scope, that is, in
// the same queue of the connection (see order.go). The value is shared and must not be modified.
var errSkipped = wire.NewError(wire.Unavailable,
	"an earlier command in this pipeline failed, so this command was not executed")

// kindSet is a set of command.PushKind values, stored as a bit mask.
type kindSet uint8

// hasOther reports whether kind is a push (a write such as LPUSH, which can hand work to another
// client) and the set contains a write of a different kind. Such a push must be ordered after that
// write.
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
func (k *failedScopes) add(s scope) {
	if k.scopes == nil {
		k.scopes = map[scope]bool{}
	}
	k.scopes[max(s, allPartitions)] = true
}

// includes reports whether a request in scope s could share a key with a failed write.
func (k *failedScopes) includes(s scope) bool {
	return len(k.scopes) > 0 && (s < 0 || k.scopes[s] || k.scopes[allPartitions])
}

// CheckEarlierWrites returns an error if a write in the current pipeline has failed or has an
// unknown outcome. It is called before a PUBLISH, which might otherwise announce a write that never
// happened.
func (c *ConnBackend) CheckEarlierWrites() error {
	c.resetOldPipeline()
	if c.order.failed.includes(allPartitions) {
		return RESPError(errSkipped)
	}
	return nil
}

// resetOldPipeline clears the failed scopes if the client has started a new pipeline, and clears
// the serial state if the connection is idle.
func (c *ConnBackend) resetOldPipeline() {
	state := c.client.State()
	if current := state.Pipelines.Load(); c.order.failed.pipeline != current {
		c.order.failed = failedScopes{pipeline: current}
	}
	if c.pending == 0 && state.Unread.Load() == 0 {
		c.order.serial = serialState{}
	}
}

// failedTransiently reports whether the request failed because of the cluster's condition, as with
// a timeout, rather than because of the command itself, as with WRONGTYPE.
func (p *partitionRequest) failedTransiently() bool { return isTransient(p.failure()) }

// isTransient reports whether err is caused by an outage or overload, and not by the request itself.
func isTransient(err error) bool {
	if err == nil {
		return false
	}
	switch status, _ := StatusOf(err); status {
	case wire.Timeout, wire.Unavailable, wire.Busy, wire.ShuttingDown, wire.Loading, wire.NoReplicas:
		return true
	default:
		return status.Retry() == wire.RetryUnknown
	}
}

// skipSuccessors makes the requests behind f fail with errSkipped if f has failed transiently. It
// marks only the next request, which passes the mark on when it fails in turn. If f is a write, it
// also records the failure for the part of the pipeline that has not been read yet.
func (c *ConnBackend) skipSuccessors(f *forwardedRequest) {
	interrupted := false
	for i := range f.parts {
		interrupted = interrupted || f.parts[i].failedTransiently()
	}
	if !interrupted || !f.isRESP {
		return
	}
	if f.next != nil {
		f.next.skipped = true
	}
	c.order.serial = serialState{}
	// Without unread input, every command that the client has sent is already queued, and the
	// skipped mark covers it.
	if !f.parts[0].req.Writes() || c.client.State().Unread.Load() == 0 {
		return
	}
	c.resetOldPipeline()
	c.order.failed.add(f.scope)
	c.order.failed.writes |= f.writes
}
