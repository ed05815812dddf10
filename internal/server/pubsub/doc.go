// Package pubsub has everything that a client receives without a request: messages in channels,
// keyspace events, and the invalidations of client-side caching (CLIENT TRACKING).
//
// A process has one [Hub]. A connection that subscribes or tracks keys has a [Client], and
// implements [Connection]. The package does no I/O on connections: it queues what arrives, calls
// Connection.Wake, and the connection's goroutine then writes it to the output.
//
//	PUBLISH ───────────────────────────────▶ Broker ──▶ Client.WriteScheduled
//	                     ┌─ keyspace event ────▲
//	store ─▶ KeyChanged ─┼─▶ table ──▶ Tracker ───────▶ Client.WriteInvalidations
//	                     └─▶ feed ····▶ the relay of another process
//
// # Client-side caching
//
// The table knows which clients have read which keys. A session brackets each command of a
// tracking client:
//
//	r := tracker.Begin()    // before the command runs
//	r.Read(key)             // for each key that it has really read
//	r.Wrote(key, version)   // for each key that it has written
//	r.Finish(w, start)      // when its reply is in w.Buf[start:]
//
// Keys are registered in Finish, because only then does a script know them. A key may have changed
// between the read and Finish, so the table remembers the latest changes while a request is open,
// and Finish looks for its keys among them.
//
// An invalidation must not overtake a reply with the old value, or the client would cache that
// value for ever. So the Tracker delays an invalidation until the requests that were open at its
// arrival have finished. By then it also knows whether the client has made the change itself.
//
// # The client port and the router
//
// Their clients read keys of all partitions, so they need the changes of all partitions. While
// such a client exists, the relay of its process polls the leader of each partition (long polling,
// WATCH with the flag wire.WatchEvents). The leader keeps the latest changes in a feed: names of
// keys and events, in memory only. A position in a feed means nothing to another node. So whenever
// changes may be missing (a new leader, a split, a lost connection, a relay that is too slow), the
// relay invalidates everything. Decision 0053 has the alternatives.
//
// A change can reach the relay after the reply to its write. So Finish itself invalidates the keys
// that the request has written, for that client only, and the Tracker drops the change when it arrives.
// It recognizes the change by key and version. Without a version, the client gets two invalidations.
//
// # Invariants
//
//   - A message that Publish has counted is written before the confirmation of UNSUBSCRIBE.
//   - Messages arrive in the order of the calls of Publish. Package bus orders them between servers. Publishers
//     does so for the clients and nodes of release 0.3.0, and drops a message that is too late.
//   - A Message is shared by all subscribers, and never changes. Its memory is charged once (messages.go).
//   - A client may get an invalidation for a key that has not changed. It never misses one.
//   - The invalidation for a client's own write precedes the reply to its next command.
//   - Nothing is sent before the log position of its cause is safe (Connection.Wrote).
//   - Rights are checked when a message is written, not only when the client subscribes.
//
// # Locks
//
//	stripe of a key → table.mu → Tracker.mu → Client.mu
//	stripe of a key → Broker.mu → Client.mu
//	stripe of a key → feed.mu
//	publisher.sending → Broker.mu
package pubsub
