package checker

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Store returns a lincheck.Store that executes its operations through cl.
func Store(cl *client.Client) lincheck.Store { return store{cl} }

// store adapts the Go client to the lincheck.Store interface, so that package lincheck can run its
// workload without depending on the client.
type store struct{ c *client.Client }

// Do executes op and converts the result.
func (s store) Do(ctx context.Context, op lincheck.Op) lincheck.Reply {
	var r client.Receipt
	switch op.Kind {
	case lincheck.Get:
		return s.get(ctx, op)
	case lincheck.Put:
		_, err := s.c.Put(ctx, op.Key, []byte(op.Value), client.WithReceipt(&r))
		return writeReply(r, err)
	case lincheck.Delete:
		found, err := s.c.Delete(ctx, op.Key, client.WithReceipt(&r))
		reply := writeReply(r, err)
		reply.Found = found
		if !found {
			reply.Version = 0
		}
		return reply
	case lincheck.Increment:
		sum, err := s.c.Increment(ctx, op.Key, op.Delta, client.WithReceipt(&r))
		reply := writeReply(r, err)
		reply.Sum = sum
		return reply
	case lincheck.CompareAndPut:
		_, err := s.c.CompareAndPut(ctx, op.Key, op.Expect, []byte(op.Value), client.WithReceipt(&r))
		// A version mismatch is a valid reply rather than a failure, and reveals the current
		// version.
		if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrVersionMismatch) {
			return lincheck.Reply{Outcome: lincheck.OK, Version: e.Version, Node: e.Node}
		}
		reply := writeReply(r, err)
		// For CompareAndPut, Found means that the version matched and the value was written.
		reply.Found = err == nil
		return reply
	}
	return lincheck.Reply{Outcome: lincheck.Failed, Error: "unknown kind " + string(op.Kind)}
}

func (s store) get(ctx context.Context, op lincheck.Op) lincheck.Reply {
	var r client.Receipt
	options := []client.Option{client.WithConsistency(levels[op.Level]), client.WithReceipt(&r)}
	if op.Level == lincheck.Bounded {
		options = append(options, client.WithMaxStaleness(op.MaxAge))
	}
	e, err := s.c.GetEntry(ctx, op.Key, options...)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return lincheck.Reply{Outcome: lincheck.OK}
	case err != nil:
		return Failed(err)
	}
	return lincheck.Reply{Outcome: lincheck.OK, Found: true, Got: string(e.Value), Version: e.Version, Node: r.Node}
}

var levels = map[lincheck.Level]client.Consistency{
	lincheck.Linearizable: client.Linearizable,
	lincheck.Lease:        client.Lease,
	lincheck.Session:      client.SessionReads,
	lincheck.Bounded:      client.BoundedReads,
	lincheck.Local:        client.LocalReads,
}

// writeReply converts the result of a write into a lincheck.Reply.
func writeReply(r client.Receipt, err error) lincheck.Reply {
	if err != nil {
		return Failed(err)
	}
	return lincheck.Reply{Outcome: lincheck.OK, Version: r.Version, Node: r.Node}
}

// Failed converts a client error into a lincheck.Reply. The outcome is unknown if the error matches
// client.ErrUnknownOutcome; for any other error, the client guarantees that the operation was not
// executed.
func Failed(err error) lincheck.Reply {
	return lincheck.Reply{Outcome: outcomeOf(err), Error: err.Error()}
}
