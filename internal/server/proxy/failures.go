package proxy

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Within a partition, a failure must not leave a gap in a pipeline. Example: a client sends RPUSH q 1 ... RPUSH
// q 9, and the cluster does not answer the fourth. Then the last five get no further attempt. They would leave
// a gap in the list, and the fourth could still be executed after them. Each would also wait for the whole
// request-timeout again.

// errSkipped is the reply to a command that follows a failed one in its scope. Never change it.
var errSkipped = wire.NewError(wire.Unavailable,
	"an earlier command of this pipeline has failed, so this one was not executed")

// kindSet has a bit for each command.PushKind.
type kindSet uint8

// hasOther reports whether a write of this kind is a push that must follow a write of the set.
func (s kindSet) hasOther(kind command.PushKind) bool {
	return kind != command.NoPush && s&^(1<<kind) != 0
}

// failedScopes has the scopes in which a write has failed while more input was unread. That input was
// sent before the client could know of the failure.
type failedScopes struct {
	scopes map[scope]bool
	writes kindSet // the kinds of the failed writes
	// pipeline is the value of ClientState.Pipelines at the failure. When that value changes, the client has
	// begun a new pipeline, and the scopes are forgotten.
	pipeline uint64
}

func (k *failedScopes) add(s scope) {
	if k.scopes == nil {
		k.scopes = map[scope]bool{}
	}
	k.scopes[max(s, allPartitions)] = true
}

// includes reports whether s may have a key in common with a failed write.
func (k *failedScopes) includes(s scope) bool {
	return len(k.scopes) > 0 && (s < 0 || k.scopes[s] || k.scopes[allPartitions])
}

// CheckEarlierWrites returns an error if a write of the current pipeline has failed, or has an unknown outcome. A
// PUBLISH must not announce such a write.
func (c *ConnBackend) CheckEarlierWrites() error {
	c.forgetOldPipeline()
	if c.order.failed.includes(allPartitions) {
		return RESPError(errSkipped)
	}
	return nil
}

// forgetOldPipeline resets the failed scopes when the client's pipeline has ended, and the serial state when the
// connection has been idle.
func (c *ConnBackend) forgetOldPipeline() {
	state := c.client.State()
	if now := state.Pipelines.Load(); c.order.failed.pipeline != now {
		c.order.failed = failedScopes{pipeline: now}
	}
	if c.pending == 0 && state.Unread.Load() == 0 {
		c.order.serial = serialState{}
	}
}

// failedTransiently reports whether the request has failed because of the cluster's state, as with a timeout,
// and not because of its command, as with WRONGTYPE.
func (p *partitionRequest) failedTransiently() bool {
	err := p.failure()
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

// skipSuccessors makes the later requests of a queue fail with errSkipped, if f has failed transiently.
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
	if !f.parts[0].req.Writes() || c.client.State().Unread.Load() == 0 {
		return
	}
	c.forgetOldPipeline()
	c.order.failed.add(f.scope)
	c.order.failed.writes |= f.writes
}
