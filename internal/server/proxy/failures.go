package proxy

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A pipeline on one key has no holes. Example: RPUSH q 1 … RPUSH q 9, and the cluster does not answer
// the fourth. Then the other five get no further attempt. They would leave a gap in the list, and
// the fourth could still be executed after them. Each would also wait for the whole request-timeout again.

// errSkipped is the reply to a command that follows a failed one with the same key. Never change it.
var errSkipped = wire.NewError(wire.Unavailable,
	"an earlier command of this pipeline has failed, so this one was not executed")

// failedKeys has the hashes of the keys whose writes have failed while more input was unread. That
// input was sent before the client could know of the failure.
type failedKeys struct {
	some map[uint64]bool
	all  bool // there were more than mostFailedKeys
	// pipeline is the value of ClientState.Pipelines at the failure. The keys count until it changes.
	pipeline uint64
}

const mostFailedKeys = 4096

func (k *failedKeys) add(keys []uint64) {
	if k.all || len(k.some)+len(keys) > mostFailedKeys {
		k.some, k.all = nil, true
		return
	}
	if k.some == nil {
		k.some = map[uint64]bool{}
	}
	for _, key := range keys {
		k.some[key] = true
	}
}

func (k *failedKeys) hasAny(keys []uint64) bool {
	return slices.ContainsFunc(keys, func(key uint64) bool { return k.all || k.some[key] })
}

// forgetOldFailures forgets the failed keys when the client's pipeline has ended.
func (c *Conn) forgetOldFailures() {
	if now := c.client.State().Pipelines.Load(); c.failed.pipeline != now {
		c.failed = failedKeys{pipeline: now}
	}
}

// interrupted reports whether the part has failed for a reason that says nothing about its command.
func (p *part) interrupted() bool {
	err := p.failure()
	if err == nil {
		return false
	}
	switch status, _ := StatusOf(err); status {
	case wire.Timeout, wire.Unavailable, wire.Busy, wire.ShuttingDown, wire.Loading:
		return true
	default:
		return status.Retry() == wire.RetryUnknown
	}
}

// skipFollowers lets the requests fail that follow an answered one, if it was interrupted.
func (c *Conn) skipFollowers(f *forward) {
	interrupted := f.stopped
	for i := range f.parts {
		interrupted = interrupted || f.parts[i].interrupted()
	}
	if !interrupted || len(f.keys) == 0 {
		return
	}
	for _, next := range f.followers {
		next.skipped = !mutant.On(mutant.SentAfterFailure)
	}
	if !f.parts[0].req.Writes() || c.client.State().Unread.Load() == 0 {
		return
	}
	c.forgetOldFailures()
	c.failed.add(f.keys)
	c.failed.add(f.declared)
}
