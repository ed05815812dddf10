// Package pubsub delivers everything that the server pushes to a client without a request: Pub/Sub
// messages, keyspace events, and the invalidations that support client-side caching (CLIENT
// TRACKING).
//
// Each process has one [Hub]. A connection that subscribes or tracks keys implements [Connection]
// and keeps its state in a [Client]. This package never performs I/O on a connection. It queues
// each push and calls Connection.Wake, after which the connection's own goroutine writes the push
// to its output.
//
//	PUBLISH ───────────────────────────────▶ Broker ──▶ Client.WriteScheduled
//	                     ┌─ keyspace event ────▲
//	store ─▶ KeyChanged ─┼─▶ table ──▶ Tracker ───────▶ Client.WriteInvalidations
//	                     └─▶ feed ····▶ the relays of another process
//
// # Client-side caching
//
// A tracking table records which clients have read which keys. When a key changes, the table sends
// each of those clients an invalidation, which tells it to remove the key from its cache. To keep
// the table up to date, the session wraps every command of a tracking client in a Request:
//
//	r := tracker.Begin()    // before the command runs
//	r.Read(key)             // for each key that it actually read
//	r.Wrote(key, version)   // for each key that it wrote
//	r.Finish(w, start)      // once its reply is in w.Buf[start:]
//
// Keys are not registered in the table until Finish, because the keys of a script are not known any
// earlier. A key could therefore change after it was read but before it is registered. To catch
// such changes, the table keeps a list of recent changes while any request is open, and Finish
// checks the request's keys against that list.
//
// The store reports only the changes that somebody needs (see store.Observation). A table asks for
// its registered keys and prefixes, and for the keys that open requests have declared with
// BeginReading. A request that was opened with Begin needs every change until it finishes.
//
// An invalidation must not overtake a reply that contains the old value, or the client would cache
// the stale value forever. The Tracker therefore holds each invalidation back until all requests
// that were open when it arrived have finished. By then, the Tracker also knows whether the client
// made the change itself.
//
// # The client port and the router
//
// Clients of the client port or of a router can read keys in any partition, so they need to hear
// about changes in all partitions. The leader of each partition records its recent changes in a
// feed, an in-memory buffer of key names and event names. While a process has such a client, its
// relay (relay.go) long-polls every leader's feed, using WATCH with the wire.WatchEvents
// flag.
//
// A position in a feed is meaningful only to the node that issued it, so the relay cannot always
// resume where it left off. Whenever it may have missed changes (after a leader change, a split or
// a lost connection, or because it fell behind), it invalidates all keys. docs/design/waiting.md
// discusses the alternatives.
//
// A change can reach the relay after the writer has received its reply. To let a client read its
// own writes, Finish directly invalidates the keys that the request wrote, for that client only.
// When the change arrives later, the Tracker recognizes it by key and version and discards it. If
// the version is unknown, the client receives two invalidations.
//
// # Filters
//
// Each poll carries a filter, which lists the BCAST prefixes and the hashes of the partition's
// tracked keys, and the leader skips all other events. A process asks for all events instead if
// the filter would be too large. The feed itself still records every event.
//
// A new prefix is added before its client receives the reply to CLIENT TRACKING. A new key is added
// only after it has been read, so the leader may already have skipped a change that came after the
// read:
//
//	leader   ──── reply 1 ──── GET k ──── SET k ──── reply 2 ──────────────── poll ────▶
//	relay           mark     Begin                   skips k     Finish adds k   rewinds to the mark
//
// The poller therefore remembers the position of each recent reply, which is called a mark. When a
// key is added, it replaces the poll in flight with one that rewinds to the last mark before the
// request began. The events that are replayed in this way concern only the readers of the added
// keys. If the feed no longer reaches back to the mark, these keys are invalidated.
//
// A mark can be a second old, and the changes between it and the read need no invalidation. The
// poller recognizes them by their times on the leader's clock; see leaderTimeAt.
//
// # Keyspace events
//
// An event is built only if a subscription could match it, or if another process reads the feed.
//
// Every replica generates the events of the entries that it applies. A subscriber cannot switch from
// one replica to another without a gap, because each replica removes expired keys at its own pace.
// The event relay (event_relay.go) therefore chooses one source for each partition and keeps it: this
// node's replica if there is one, and otherwise the feed of the node that leads the partition at that
// moment. That node goes on serving its feed as a follower, and a split's child inherits its parent's
// source, so neither a leader change nor a split interrupts the events. A feed retains what a relay has
// yet to fetch for as long as there is enough memory (feed_retention.go).
//
// In the following cases, called a loss, the relay disconnects the subscribers whose channels or
// patterns can match an enabled event, and chooses new sources:
//
//   - The source installs a snapshot, or its feed no longer holds the relay's position.
//   - For lossTimeout (4 seconds), the source does not respond, has no replica, or knows no leader.
//   - The source is not the leader for that long while keymiss events are enabled, because only the
//     leader sees misses.
//
// SUBSCRIBE waits until every source is recording. A client of the Redis Cluster port receives only the
// events of this node's replicas, and is disconnected when one of them installs a snapshot.
//
// # Invariants
//
//   - A message that Publish has counted as delivered is written before the reply to UNSUBSCRIBE.
//   - Messages arrive in the order of the Publish calls. Package bus preserves this order between
//     servers. For a native client, whose messages may arrive on different connections, Publishers
//     preserves it by dropping messages that arrive too late.
//   - A Message is immutable and shared by all its subscribers. Its memory is charged only once
//     (messages.go).
//   - A client may receive a spurious invalidation, but it never misses one.
//   - The invalidation for a client's own write precedes the reply to its next command.
//   - Nothing is sent until the log position of the write that caused it is safe
//     (Connection.Wrote).
//   - Permissions are checked when a message is written, as well as when the client subscribes.
//
// # Lock order
//
//	key's lock stripe → table.mu → Tracker.mu → Client.mu
//	key's lock stripe → table.mu → relay.mu
//	key's lock stripe → Broker.mu → Client.mu
//	key's lock stripe → feed.mu
//	eventRun.mu → eventStream.mu
//	publisher.sending → Broker.mu
package pubsub
