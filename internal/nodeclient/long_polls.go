package nodeclient

import (
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file keeps long polls from delaying other calls. A long poll is a read that the server holds
// until something happens: a wait for a list element, a watch, or a read at the end of the change
// log. Thousands of them would fill a connection's window, so each node has one more connection
// that carries only long polls. It is opened when the first one is sent. See docs/design/waiting.md.

// longPollPauses limits how often a long poll is retried during an outage. The pauses are longer
// than those of other calls, because a client may have many thousands of long polls.
var longPollPauses = backoff.Bounds{First: time.Millisecond, Last: time.Second}

// IsLongPoll reports whether req is a long poll of a native client. That excludes the polls that a
// proxy makes for its RESP clients. Keyspace events need only one poll per partition, and the poll
// of a blocking command, which has a session, must stay in order with the request that cancels it.
func IsLongPoll(req *wire.Request) bool {
	anyKey := wire.Limits{MaxKey: math.MaxUint32}
	switch req.Op {
	case wire.OpCommand:
		return req.OpFlags&wire.CommandAwait != 0 && req.Flags&wire.FlagSession == 0
	case wire.OpWatch:
		var body wire.WatchBody
		return req.OpFlags&wire.WatchEvents == 0 && body.Decode(req.Body, &anyKey) == nil && body.WaitMs > 0
	case wire.OpHistory:
		var body wire.HistoryBody
		return body.Decode(req.Body) == nil && body.WaitMs > 0
	}
	return false
}

// longPollLink returns the link for a long poll, given the link that an ordinary call would use.
//
// If the server has rejected the additional connection, long polls may use up to half of the
// ordinary window.
func (n *Node) longPollLink(ordinary *link) *link {
	cn := ordinary.conn.Load()
	if cn == nil {
		return ordinary // the call waits until the node is reachable
	}
	if n.longPolls.lastError() != nil && cn.isHalfEmpty() {
		return ordinary
	}
	n.startLongPolls.Do(func() {
		n.client.mu.Lock()
		defer n.client.mu.Unlock()
		if !n.client.closed {
			n.client.wg.Go(n.longPolls.run)
		}
	})
	return n.longPolls
}

// isHalfEmpty reports whether another request would leave at least half of the window free.
func (cn *Conn) isHalfEmpty() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return cn.inFlight < cn.window/2
}
