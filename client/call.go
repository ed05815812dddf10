package client

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A call is a request together with the variables in which its caller wants details of the reply.
type call struct {
	*nodeclient.Call
	receipt  *Receipt
	previous *Previous
	grace    time.Duration // see nodeclient.Client.DoWithGrace; zero for most calls
}

// begin returns a call with the given operation and key. The caller must pass it to release when
// finished. begin is small enough to be inlined, so the call does not escape to the heap.
func (c *Client) begin(op wire.Op, key string) *call { return &call{Call: c.nodes.Begin(op, key)} }

func (c *Client) release(cl *call) { c.nodes.Release(cl.Call) }

// do executes cl, retrying if necessary. The result is nil or an *Error.
func (c *Client) do(ctx context.Context, cl *call) (err error) {
	if cl.grace > 0 {
		err = c.nodes.DoWithGrace(ctx, cl.Call, cl.grace)
	} else {
		err = c.nodes.Do(ctx, cl.Call)
	}
	if cl.receipt != nil && (err == nil || cl.Try.Decided()) {
		cl.receipt.fill(cl.Call)
	}
	return err
}

// annotate returns the error for a call whose reply is the error e, or cannot be decoded. It adds
// the call's details (see nodeclient.Client.Annotate) and its effect.
func (c *Client) annotate(cl *call, e *Error) error {
	annotated := c.nodes.Annotate(cl.Call, e.internal()).(*Error)
	result, hasResult := cl.Result()
	annotated.missingScript = result.Reason == wire.MissingScript && !annotated.Is(ErrUnknownOutcome)
	switch {
	case e.Status == statusProtocolError && cl.Req.Writes():
		annotated.effect = Executed
	case !isScript(cl.Name): // other commands validate their arguments before they change anything
	case annotated.missingScript, result.Effect == wire.NotExecuted:
	case hasResult && result.Effect == wire.Executed:
		annotated.effect = Executed
		// The script chose the text, so the text says nothing about the server.
		if e.Status != statusProtocolError && !annotated.Is(ErrUnknownOutcome) {
			annotated.Status = statusScriptError
		}
	// A server always stores the reply of a script that has written. It marks a reply that it has
	// not stored with a retry delay.
	case !cl.ReplyHas(wire.ReplyRetryAfter):
		annotated.effect = MaybeExecuted
	}
	return annotated
}

// malformed returns the error for a reply whose body cannot be decoded.
func (c *Client) malformed(cl *call, cause error) error {
	return c.annotate(cl, &Error{Status: statusProtocolError, Cause: cause})
}

// doWith applies the caller's options to cl and executes it.
func (c *Client) doWith(ctx context.Context, cl *call, opts []Option, allowed optionKind) error {
	if err := cl.apply(opts, allowed); err != nil {
		return err
	}
	return c.do(ctx, cl)
}

// apply applies opts to the request. It returns an error if an option is invalid or its kind is not
// in allowed.
func (cl *call) apply(opts []Option, allowed optionKind) error {
	var expiry optionKind // kind of the option that controls the expiry
	for i := range opts {
		o := &opts[i]
		if o.kind&allowed == 0 {
			return cl.invalidArgument(o.unsupportedText())
		}
		cl.Req.OpFlags |= o.flag
		switch o.kind {
		case optTTL, optExpireAt, optKeepTTL:
			if expiry != 0 && expiry != o.kind {
				return cl.invalidArgument("option " + o.kind.String() + " conflicts with " + expiry.String())
			}
			if o.kind == optTTL && o.n == 0 {
				return cl.invalidArgument(invalidTTL)
			}
			if o.kind == optExpireAt && o.n == 0 { // never expires
				cl.Req.OpFlags &^= wire.WriteExpireAt
			}
			expiry = o.kind
			cl.Expiry = o.n
		case optIfVersion:
			cl.IfVersion = o.n
		case optNode: // handled by applyAt
		case optDatabase:
			if o.n >= database.Max {
				return cl.invalidArgument("the database must be between 0 and 65535")
			}
			cl.Value = wire.AppendDatabase(nil, int(o.n))
		case optAllDatabases:
			cl.Value = nil
		case optPrefix:
			cl.Key = o.text
		case optPageSize:
			cl.Limit = uint32(min(o.n, 1<<31))
		case optConsistency:
			cl.Req.Flags |= wire.FlagConsistency
			cl.Req.Consistency = wire.Consistency(o.n)
		case optMaxStaleness:
			cl.Req.Flags |= wire.FlagConsistency
			cl.Req.Consistency = wire.Bounded
			cl.Req.ConsistencyArg = o.n
		case optDurability:
			cl.Req.Flags |= wire.FlagDurability
			cl.Req.Durability = wire.Durability(o.n)
		case optAcks:
			cl.Req.Flags |= wire.FlagDurability
			cl.Req.Acks = wire.Acks(o.n)
		case optReceipt:
			cl.Req.Flags |= wire.FlagReceipt | wire.FlagTiming
			cl.receipt = o.receipt
		case optPrevious:
			cl.previous = o.previous
		}
	}
	return nil
}

// invalidTTL is the error message for a time to live that is zero or negative.
const invalidTTL = "the TTL must be positive"

// fillPrevious stores the previous entry in the variable passed to WithPrevious, if any. The server
// includes that entry in its reply even when the write's condition was not met. It is missing only
// from error replies, whose statuses start at wire.InvalidArgument.
func (cl *call) fillPrevious() error {
	if cl.previous == nil || cl.Try.Outcome != retry.Replied || cl.Try.Status >= wire.InvalidArgument {
		return nil
	}
	found, value, err := wire.DecodeOld(cl.Dst)
	*cl.previous = Previous{Found: found, Value: value}
	return err
}

func (cl *call) invalidArgument(message string) error {
	return invalidArgument(cl.OpName(), cl.ErrorKey(), message)
}

// fill copies the details of the reply to cl into the receipt.
func (receipt *Receipt) fill(cl *nodeclient.Call) {
	*receipt = Receipt{Node: cl.Node, Version: cl.Version}
	r := &cl.Reply
	if cl.ReplyHas(wire.ReplyReceipt) {
		receipt.Term = r.Term
		receipt.Consistency = Consistency(r.Consistency)
		receipt.Acks = Acks(r.Acks)
		receipt.Durability = Durability(r.Durability)
	}
	if cl.ReplyHas(wire.ReplyIndex) {
		receipt.Index = r.Index
	}
	if cl.ReplyHas(wire.ReplyTiming) {
		receipt.Queue = time.Duration(r.QueueNs)
		receipt.Apply = time.Duration(r.ApplyNs)
		receipt.Sync = time.Duration(r.SyncNs)
	}
}
