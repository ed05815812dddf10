package pubsub

import (
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements the last step of client-side caching (CLIENT TRACKING). Any goroutine can
// queue an invalidation in a client's inbox, and the connection's goroutine later writes the queued
// invalidations as push messages.

const (
	// invalidationChannel is the channel on which a RESP2 client receives the invalidations that
	// other connections redirect to it.
	invalidationChannel = "__redis__:invalidate"
	// invalidationOverhead is the memory used by a queued invalidation, not counting its key.
	invalidationOverhead = 96
	// maxInvalidationBytes is the maximum size of one invalidation queue, enough for about 10,000
	// short keys. A queue that overflows is replaced by a single invalidation of all keys.
	maxInvalidationBytes = 1 << 20
)

// An invalidation tells a client to remove one key, or all keys, from its cache.
type invalidation struct {
	key     string // stored key
	all     bool
	version uint64 // index of the log entry that changed the key, or 0
	after   uint64 // log position that must be safe before sending
	// prefix is the BCAST prefix that the key matched, or nil. As in Redis, keys with the same
	// prefix are sent in one message.
	prefix *string
}

func (inv *invalidation) bytes() int { return len(inv.key) + invalidationOverhead }

// visibleTo returns the invalidation in a form that may be shown to user, or false if nothing
// should be sent. A user must not learn the name of a key that it has no access to. However, the
// client may have cached the key before its permissions changed, so it receives an invalidation of
// all keys instead. BCAST invalidations of such keys are simply omitted.
func (inv invalidation) visibleTo(user *auth.User) (shown invalidation, ok bool) {
	if inv.all || user.Unrestricted() || user.SeesKey([]byte(inv.key)) {
		return inv, true
	}
	return invalidation{all: true, after: inv.after}, inv.prefix == nil
}

// An inbox holds the invalidations that are waiting for the receiving connection's goroutine to
// write them.
type inbox struct {
	keys  []invalidation
	bytes int // total size of keys, charged with Connection.Queue
	all   bool
	after uint64
	// brokenRedirect is the ID of the REDIRECT target if an invalidation could not be delivered
	// because the target is closed. Otherwise it is zero.
	brokenRedirect uint64
}

func (in *inbox) empty() bool { return len(in.keys) == 0 && !in.all && in.brokenRedirect == 0 }

// queueInvalidation adds inv to the client's inbox and wakes the connection. It returns false if
// the connection is closed. It is safe for concurrent use.
func (c *Client) queueInvalidation(inv invalidation) bool {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return false
	}
	in := &c.inbox
	first := in.empty()
	in.after = max(in.after, inv.after)
	// If the key cannot be queued, fall back to invalidating all keys, which is always safe.
	if inv.all || in.all || in.bytes+inv.bytes() > maxInvalidationBytes || !c.conn.Queue(inv.bytes(), inv.bytes()) {
		in.all = true
	} else {
		in.keys = append(in.keys, inv)
		in.bytes += inv.bytes()
	}
	c.mu.Unlock()
	if first {
		c.conn.Wake()
	}
	return true
}

// queueBrokenRedirect queues a notification that the client's REDIRECT target has closed. It is
// safe for concurrent use.
func (c *Client) queueBrokenRedirect(target uint64) {
	c.mu.Lock()
	c.inbox.brokenRedirect = target
	c.mu.Unlock()
	c.conn.Wake()
}

// takeInbox empties the inbox, releases its memory charge and returns its previous contents.
func (c *Client) takeInbox() inbox {
	c.mu.Lock()
	in := c.inbox
	c.inbox = inbox{}
	c.mu.Unlock()
	c.conn.Dequeue(in.bytes, in.bytes)
	return in
}

// WriteInvalidations writes all queued invalidations to w, which must not end in the middle of a
// reply.
func (c *Client) WriteInvalidations(w *resp.Writer) {
	if in := c.takeInbox(); !in.empty() {
		c.writeInbox(w, in)
	}
}

// writeInbox writes the invalidations in the inbox to w. RESP2 has no push messages, so a RESP2
// client receives them only if it has subscribed to invalidationChannel.
func (c *Client) writeInbox(w *resp.Writer, in inbox) {
	start := len(w.Buf)
	if in.brokenRedirect != 0 && w.Proto == 3 {
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(int64(in.brokenRedirect))
	}
	_, subscribed := c.subscriptions.names[Channel][invalidationChannel]
	if w.Proto == 3 || subscribed {
		for _, keys := range in.messages(c.conn.User()) {
			writeInvalidation(w, keys)
		}
	}
	c.conn.Wrote(len(w.Buf)-start, in.after)
}

// messages groups the invalidations that user may see into messages, and returns the stored keys
// for each message. A nil element means that all keys are invalidated.
func (in *inbox) messages(user *auth.User) (messages [][]string) {
	if in.all {
		return [][]string{nil}
	}
	messageOf := map[*string]int{} // index in messages, by prefix
	listed := map[string]bool{}    // keys already listed in a prefix's message
	for _, inv := range in.keys {
		shown, ok := inv.visibleTo(user)
		i, known := messageOf[inv.prefix]
		switch {
		case !ok:
		case shown.all:
			return [][]string{nil}
		case inv.prefix == nil:
			messages = append(messages, []string{inv.key})
		// The remaining cases are BCAST invalidations. Skip a duplicate, and otherwise add the key
		// to its prefix's message or start that message.
		case listed[inv.key]:
		case known:
			listed[inv.key] = true
			messages[i] = append(messages[i], inv.key)
		default:
			listed[inv.key] = true
			messageOf[inv.prefix] = len(messages)
			messages = append(messages, []string{inv.key})
		}
	}
	return messages
}

// writeInvalidation writes one invalidation message for the given stored keys, with their database
// prefixes removed. A nil slice invalidates all keys.
func writeInvalidation(w *resp.Writer, keys []string) {
	if w.Proto == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Array(3)
		w.BulkString("message")
		w.BulkString(invalidationChannel)
	}
	if keys == nil {
		w.NullArray()
		return
	}
	w.Array(len(keys))
	for _, stored := range keys {
		_, key := database.Split([]byte(stored))
		w.Bulk(key)
	}
}
