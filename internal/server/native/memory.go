package native

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// This file limits the memory used by native requests in progress. All connections draw on one
// server-wide budget, and a request is rejected before it executes if its estimated cost does not
// fit. Part of the budget is a reserve, which is normally available only to connections that hold
// little memory.

// requestCost estimates the memory, in bytes, that a native request uses while it is in progress.
// It adds the overhead per argument or item to session.Memory.RequestCost.
func (s *frontEnd) requestCost(req *wire.Request) int {
	cost := s.conn.Memory.RequestCost(len(req.Body), 1)
	switch req.Op { // a malformed body is rejected later, so ignore it here
	case wire.OpCommand:
		var args wire.CommandArgs
		if args.Decode(req.Body) == nil {
			cost += args.Len() * session.ArgBytes
		}
	case wire.OpForward:
		cost += forward.CountItems(req.Body) * session.ArgBytes
	case wire.OpGetBatch:
		var keys wire.Keys
		if keys.Decode(req.Body, &s.limits) == nil {
			cost += keys.Len() * session.ArgBytes
		}
	case wire.OpWriteBatch:
		var items wire.WriteItems
		if items.Decode(req.Body, &s.limits) == nil {
			cost += items.Len() * session.ItemBytes
		}
	}
	if req.Op.HasCommands() && req.OpFlags&wire.CommandAwait != 0 { // a blocking command is charged twice
		cost *= 2
	}
	return cost
}

// reserveForRequest charges a request's memory to the server's buffer budget on behalf of this
// connection. It returns an error if the memory is not available. A small request is always
// admitted if the connection has nothing else in flight.
func (s *frontEnd) reserveForRequest(req *wire.Request) error {
	memory := &s.conn.Memory
	memory.SetRequest(s.requestCost(req))
	small := memory.Request() <= session.SmallRequest
	// Covers reports whether the memory already charged to the connection is enough for this
	// request. Its argument is the size of a queued MULTI transaction, which native connections do
	// not have.
	if memory.Covers(0) || (small && s.conn.Queue.Open == 0) {
		return nil
	}
	// Charge for the connection's current needs, which now include memory.Request(), and nothing
	// extra.
	err := memory.Charge(0)
	// A forwarding node or router multiplexes many clients on one connection. Let small requests
	// use the reserve, so that they do not fail because of other clients' large requests.
	if err != nil && small && memory.ChargeFromReserve() {
		return nil
	}
	return err
}
