package pubsub

import (
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// invalidationChannel is where a RESP2 client gets the invalidations of others (REDIRECT).
	invalidationChannel = "__redis__:invalidate"
	// invalidationOverhead is the memory of a waiting invalidation beside its key.
	invalidationOverhead = 96
	// maxInvalidationBytes limits the invalidations in one queue: about 10,000 short keys. More
	// become one invalidation of all keys.
	maxInvalidationBytes = 1 << 20
)

// invalidation makes a client drop a key from its cache, or all keys.
type invalidation struct {
	key     string // stored key
	all     bool
	version uint64 // index of the log entry that has changed the key; 0: none
	after   uint64 // log position that must be safe first
	// prefix is that of BCAST. The keys of a prefix share a message, as in Redis.
	prefix *string
}

func (inv *invalidation) bytes() int { return len(inv.key) + invalidationOverhead }

// visibleTo hides the name of a key from a user without access to it. A client that has read the
// key with earlier rights still has to drop it, so it gets an invalidation of all keys.
func (inv invalidation) visibleTo(user *auth.User) (shown invalidation, ok bool) {
	if inv.all || user.Unrestricted() || user.SeesKey([]byte(inv.key)) {
		return inv, true
	}
	return invalidation{all: true, after: inv.after}, inv.prefix == nil
}

// inbox has the invalidations that wait for the goroutine of their target.
type inbox struct {
	keys  []invalidation
	bytes int // of keys; charged with Connection.Queue
	all   bool
	after uint64
	// brokenRedirect is the ID of a closed connection that should have got invalidations; 0: none.
	brokenRedirect uint64
}

func (in *inbox) empty() bool { return len(in.keys) == 0 && !in.all && in.brokenRedirect == 0 }

// queueInvalidation returns false if the connection is closed. It is safe for concurrent use.
func (c *Client) queueInvalidation(inv invalidation) bool {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return false
	}
	in := &c.inbox
	first := in.empty()
	in.after = max(in.after, inv.after)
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

// queueBrokenRedirect is safe for concurrent use.
func (c *Client) queueBrokenRedirect(target uint64) {
	c.mu.Lock()
	c.inbox.brokenRedirect = target
	c.mu.Unlock()
	c.conn.Wake()
}

func (c *Client) takeInbox() inbox {
	c.mu.Lock()
	in := c.inbox
	c.inbox = inbox{}
	c.mu.Unlock()
	c.conn.Dequeue(in.bytes, in.bytes)
	return in
}

// WriteInvalidations writes the invalidations that have arrived. w must end with a complete reply.
func (c *Client) WriteInvalidations(w *resp.Writer) {
	if in := c.takeInbox(); !in.empty() {
		c.writeInbox(w, in)
	}
}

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

// messages returns the stored keys of each message for a user. nil stands for all keys.
func (in *inbox) messages(user *auth.User) (messages [][]string) {
	if in.all {
		return [][]string{nil}
	}
	messageOf := map[*string]int{} // by prefix
	listed := map[string]bool{}    // keys in the messages of prefixes
	for _, inv := range in.keys {
		shown, ok := inv.visibleTo(user)
		i, known := messageOf[inv.prefix]
		switch {
		case !ok:
		case shown.all:
			return [][]string{nil}
		case inv.prefix == nil:
			messages = append(messages, []string{inv.key})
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
