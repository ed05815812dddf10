package checker

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// Store returns a history.Store that executes its operations through cl.
func Store(cl *client.Client) history.Store { return store{cl} }

// store adapts the Go client to the history.Store interface, so that package history can run its
// workload without depending on the client.
type store struct{ c *client.Client }

// Do executes op and converts the result.
func (s store) Do(ctx context.Context, op history.Op) history.Reply {
	var r client.Receipt
	switch op.Kind {
	case history.Get:
		return s.get(ctx, op)
	case history.Put:
		_, err := s.c.Put(ctx, op.Key, []byte(op.Value), client.WithReceipt(&r))
		return writeReply(r, err)
	case history.Delete:
		found, err := s.c.Delete(ctx, op.Key, client.WithReceipt(&r))
		reply := writeReply(r, err)
		reply.Found = found
		if !found {
			reply.Version = 0
		}
		return reply
	case history.Increment:
		sum, err := s.c.Increment(ctx, op.Key, op.Delta, client.WithReceipt(&r))
		reply := writeReply(r, err)
		reply.Sum = sum
		return reply
	case history.CompareAndPut:
		_, err := s.c.CompareAndPut(ctx, op.Key, op.Expect, []byte(op.Value), client.WithReceipt(&r))
		// A version mismatch is a valid reply rather than a failure, and reveals the current
		// version.
		if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(err, client.ErrVersionMismatch) {
			return history.Reply{Outcome: history.OK, Version: e.Version, Node: e.Node}
		}
		reply := writeReply(r, err)
		// For CompareAndPut, Found means that the version matched and the value was written.
		reply.Found = err == nil
		return reply
	}
	return history.Reply{Outcome: history.Failed, Error: "unknown kind " + string(op.Kind)}
}

func (s store) get(ctx context.Context, op history.Op) history.Reply {
	var r client.Receipt
	options := []client.Option{client.WithConsistency(levels[op.Level]), client.WithReceipt(&r)}
	if op.Level == history.Bounded {
		options = append(options, client.WithMaxStaleness(op.MaxAge))
	}
	e, err := s.c.GetEntry(ctx, op.Key, options...)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return history.Reply{Outcome: history.OK}
	case err != nil:
		return Failed(err)
	}
	return history.Reply{Outcome: history.OK, Found: true, Got: string(e.Value), Version: e.Version, Node: r.Node}
}

var levels = map[history.Level]client.Consistency{
	history.Linearizable: client.Linearizable,
	history.Lease:        client.Lease,
	history.Session:      client.SessionReads,
	history.Bounded:      client.BoundedReads,
	history.Local:        client.LocalReads,
}

// writeReply converts the result of a write into a history.Reply.
func writeReply(r client.Receipt, err error) history.Reply {
	if err != nil {
		return Failed(err)
	}
	return history.Reply{Outcome: history.OK, Version: r.Version, Node: r.Node}
}

// Failed converts a client error into a history.Reply. The outcome is unknown if the error matches
// client.ErrUnknownOutcome; for any other error, the client guarantees that the operation was not
// executed.
func Failed(err error) history.Reply {
	return history.Reply{Outcome: outcomeOf(err), Error: err.Error()}
}
