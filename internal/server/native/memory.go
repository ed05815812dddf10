package native

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// requestCost is RequestCost for a native request.
func (s *frontEnd) requestCost(req *wire.Request) int {
	cost := session.RequestCost(len(req.Body), 1)
	switch req.Op { // a malformed body has no items, and is refused later
	case wire.OpCommand:
		var args wire.CommandArgs
		if args.Decode(req.Body) == nil {
			cost += args.Len() * session.ArgBytes
		}
		if req.OpFlags&wire.CommandAwait != 0 { // see block
			cost *= 2
		}
	case wire.OpGetBatch:
		var keys wire.Keys
		if keys.Decode(req.Body, s.limits) == nil {
			cost += keys.Len() * session.ArgBytes
		}
	case wire.OpWriteBatch:
		var items wire.WriteItems
		if items.Decode(req.Body, s.limits) == nil {
			cost += items.Len() * session.ItemBytes
		}
	}
	return cost
}

// reserveForRequest charges a native request.
func (s *frontEnd) reserveForRequest(req *wire.Request) error {
	memory := &s.conn.Memory
	memory.Request = s.requestCost(req)
	small := memory.Request <= session.SmallRequest
	if memory.Covers(0) || (small && s.conn.Queue.Open == 0) {
		return nil
	}
	err := memory.Charge(0)
	// A forwarding node or router sends the small requests of some clients beside the large ones of others.
	if err != nil && small && s.conn.Account.TakeReserve(memory.Request) {
		memory.Charged += memory.Request
		return nil
	}
	return err
}
