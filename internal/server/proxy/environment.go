package proxy

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy/pipeline"
)

// environment implements pipeline.Environment for a connection. The methods are documented on that
// interface.
type environment struct{ c *ConnBackend }

func (e environment) NewCall() *pipeline.Call {
	e.c.madeCall = true
	return &e.c.newCall().Call
}

func (e environment) Unanswered() int { return e.c.client.Unanswered() }

// ReplyBudget returns a quarter of output-limit, or a quarter of buffer-limit divided evenly among all
// connections, whichever is smaller.
func (e environment) ReplyBudget() int64 {
	settings := e.c.proxy.Live.Current()
	return min(settings.OutputLimit/4, settings.BufferBase()/4/max(e.c.proxy.Connections(), 1))
}

func (e environment) MayRetry(call *pipeline.Call) bool {
	c := e.c
	return c.ctx.Err() == nil && (!call.Blocks || (c.blocked != nil && c.blocked.isAuthorized()))
}

func (e environment) Slots() *ring.Table { return e.c.Slots() }

func (e environment) IsMember() bool { return e.c.nodeBackend != nil && e.c.nodeBackend.InCluster() }

func (e environment) Leads(partition int) bool {
	return e.c.nodeBackend != nil && e.c.nodeBackend.Leads(partition)
}

func (e environment) Follows(partition int) bool {
	return e.c.nodeBackend != nil && e.c.nodeBackend.Follows(partition)
}

func (e environment) IsBeingWritten(partition int) bool {
	return e.c.nodeBackend.IsBeingWritten(partition)
}

func (e environment) ClockAhead() time.Duration {
	return time.Duration(e.c.cluster.View().ClockAheadMs) * time.Millisecond
}

func (e environment) Timeout() time.Duration { return e.c.cluster.RequestTimeout() }

func (e environment) BulkWait(keyReserved bool) time.Duration {
	wait := e.c.bulkWait()
	// The proxy learns about bulk jobs through PING, and it may not have pinged this leader yet.
	if keyReserved {
		return max(wait, e.c.proxy.Live.Current().BulkTimeout)
	}
	return wait
}

// bulkWait returns how much time a request may currently take in addition to request-timeout. It
// returns 0 if no bulk job is known to be running.
func (c *ConnBackend) bulkWait() (wait time.Duration) {
	if client := c.cluster.client.Load(); client != nil {
		wait = (*client).BulkWait()
	}
	if c.engine != nil {
		wait = max(wait, c.engine.BulkWait())
	}
	return wait
}

func (e environment) WithSource(evalsha *request.Command) (eval request.Command, ok bool) {
	p := e.c.proxy
	cached := p.Scripts.Find(evalsha.Args[1])
	if cached == nil || p.isStored(cached) {
		return eval, false
	}
	name := "eval_ro"
	if evalsha.Spec.MayWrite() {
		name = "eval"
	}
	args := slices.Concat(resp.Args(name, cached.Source()), evalsha.Args[2:])
	return request.Command{Spec: p.Commands.Find(name), Args: args}, true
}

// isStored reports whether the cluster stores the script, so that leaders can look it up
// themselves. The source of such a script must not be sent. This node may have missed a SCRIPT
// FLUSH, and sending the source would undo it.
func (p *Proxy) isStored(s *script.Script) (stored bool) {
	if p.Stored != nil {
		_, stored = p.Stored(s.Digest())
	}
	return stored
}

func (e environment) IsSlowToCompile(cmd *request.Command) bool { return e.c.isSlowToCompile(cmd) }

// isSlowToCompile reports whether rememberSource would take long enough for an EVAL to delay the other
// connections on the event loop.
func (c *ConnBackend) isSlowToCompile(eval *request.Command) bool {
	const short, long = 2 << 10, 256 << 10 // in bytes; above long, even hashing is too slow
	source := eval.Args[1]
	return len(source) > long || (len(source) > short && c.proxy.Scripts.FindSource(source) == nil)
}

// rememberSource caches the script of an EVAL in this process, because a later EVALSHA may be routed
// to a node that has not seen it. It returns the script's digest, or "" if cmd has no valid script.
func (c *ConnBackend) rememberSource(cmd *request.Command) (digest string) {
	if !cmd.Spec.Has(command.ScriptBySource) {
		return ""
	}
	s := c.proxy.Scripts.FindSource(cmd.Args[1])
	if s == nil {
		s, _ = c.proxy.Scripts.Load(string(cmd.Args[1])) // the node will report any error
	}
	if s == nil {
		return ""
	}
	return s.Digest()
}
