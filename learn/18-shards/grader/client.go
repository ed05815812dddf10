package grader

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
)

// This file checks the student's client, which must retry each request until the group that owns
// the key's shard has executed it.

// ClientRequest asks a client to append Text to a key, or to get the key if Text is empty. A
// text must not be used in more than one shard. If the client is busy, the request is queued behind its earlier
// ones.
type ClientRequest struct{ Key, Text string }

func (r ClientRequest) kind() shards.Kind {
	if r.Text == "" {
		return shards.Get
	}
	return shards.Append
}

func (r ClientRequest) String() string {
	if r.Text == "" {
		return "Get " + r.Key
	}
	return fmt.Sprintf("Append %s to %s", r.Text, r.Key)
}

// deadline is a plan event that marks when a client must have finished its requests.
type deadline struct{}

func (deadline) String() string { return "the request should have finished by now" }

// watchedClient wraps a solution's client. It passes requests to the client, and checks the
// operations that the client sends and the results that it returns.
type watchedClient struct {
	Client
	judge    *Judge
	node, id int
	queue    []ClientRequest // the first one is in progress

	// These fields describe the request in progress.
	before  string // the key's value when the request began
	seq     int    // sequence number of its attempts, or 0 before the first
	replied bool   // whether any OK has arrived since it began
	prevSeq int    // the sequence number of the previous Append
}

func (w *watchedClient) enqueue(r ClientRequest) {
	w.queue = append(w.queue, r)
	if len(w.queue) == 1 {
		w.begin()
	}
}

// checkDeadline fails the run if the client is still waiting even though its shard's owner is
// available.
func (w *watchedClient) checkDeadline() {
	if len(w.queue) == 0 {
		return
	}
	j := w.judge
	r := w.queue[0]
	switch shard := shards.ShardOf(r.Key); {
	case !j.config.Moving():
		j.world.Fail(RuleProgress, "%s is still waiting for \"%v\", although group %d now owns the shard and is "+
			"reachable. Does the client look up the owner again when it gets no reply at all?",
			j.Name(w.node), r, j.config.Owners[shard])
	case j.config.Move.Shard != shard:
		j.world.Fail(RuleOthers, "%s is still waiting for \"%v\", although only shard %d is moving.",
			j.Name(w.node), r, j.config.Move.Shard)
	}
}

// begin passes the first queued request to the client.
func (w *watchedClient) begin() {
	r := w.queue[0]
	w.before = w.judge.values[r.Key]
	w.seq = 0
	w.replied = false
	w.Begin(r.kind(), r.Key, r.Text)
	w.collect()
}

func (w *watchedClient) Tick(send func(int, shards.Op)) {
	w.Client.Tick(func(group int, op shards.Op) {
		send(group, op)
		w.checkSend(op)
	})
	w.collect()
}

// checkSend checks that op matches the request in progress. All attempts of an Append must use the
// same sequence number, which must be higher than that of the previous Append.
func (w *watchedClient) checkSend(op shards.Op) {
	world := w.judge.world
	if len(w.queue) == 0 {
		world.Fail(RuleRetry, "The client sent \"%v\", although it has no request in progress.", op)
		return
	}
	switch r := w.queue[0]; {
	case op.Kind != r.kind() || op.Key != r.Key || op.Value != r.Text || op.Client != w.id:
		world.Fail(RuleRetry, "Client %d sent \"%v\" for the request \"%v\".", w.id, op, r)
	case op.Kind == shards.Get: // Executing a Get twice is harmless.
	case w.seq != 0 && op.Seq != w.seq:
		world.Fail(RuleRetry, "The client sent \"%v\", but an earlier attempt had the sequence number %d. If that "+
			"attempt was executed, or is still on its way, the text is appended twice.", op, w.seq)
	case op.Seq <= w.prevSeq:
		world.Fail(RuleRetry, "The client sent \"%v\", but a new Append needs a sequence number above %d.",
			op, w.prevSeq)
	default:
		w.seq = op.Seq
	}
}

func (w *watchedClient) Receive(group int, op shards.Op, reply shards.Reply) {
	w.replied = w.replied || reply.Status == shards.OK
	w.Client.Receive(group, op, reply)
	w.collect()
}

// collect checks the result of the current request if that request is done, and then begins the
// next one.
//
// The judge knows the order in which the Appends took effect, and values only grow, so it does not
// have to search for a linearization. It only has to check that a Get returns a value that the key
// had at some point during the request.
func (w *watchedClient) collect() {
	if len(w.queue) == 0 {
		return
	}
	value, done := w.Result()
	if !done {
		return
	}
	j := w.judge
	r := w.queue[0]
	name := j.Name(w.node)
	j.report("%s: %v returns %q", name, r, value)
	now := j.values[r.Key]
	switch want, executed := j.results[appendID{w.id, w.seq}]; {
	case !w.replied:
		j.world.Fail(RuleLinearizable, "%s's request \"%v\" is done, although no group has replied OK.", name, r)
	case r.kind() == shards.Get:
		// Appends only extend a value, so the result must extend the value at the start of the
		// request and be a prefix of the current one.
		if !strings.HasPrefix(value, w.before) || !strings.HasPrefix(now, value) {
			j.world.Fail(RuleLinearizable, "%s's request \"%v\" returned %q. The value was %q when the request "+
				"began, and is %q now.", name, r, value, w.before, now)
		}
	case !executed:
		j.world.Fail(RuleLinearizable, "%s's request \"%v\" is done, although no group has executed it.", name, r)
	case value != want:
		j.world.Fail(RuleLinearizable, "%s's request \"%v\" returned %q instead of %q.", name, r, value, want)
	}
	w.prevSeq = max(w.prevSeq, w.seq)
	w.queue = w.queue[1:]
	if len(w.queue) > 0 {
		w.begin()
	}
}
