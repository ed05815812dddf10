// Package client is the Go client for VegaDB.
//
// Call [Open] to connect to a server or a cluster, and then use the methods of the returned
// [Client] to read and write keys:
//
//	c, err := client.Open(ctx, client.Options{Addresses: []string{"127.0.0.1:8342"}})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//
//	version, err := c.Put(ctx, "greeting", []byte("hello"), client.WithTTL(time.Hour))
//	...
//	value, err := c.Get(ctx, "greeting")
//
// A Client is safe for concurrent use, and a program should normally create only one. All
// goroutines share a small number of connections, and the client automatically combines concurrent
// requests into a single network write, so there is no explicit pipeline API. For high throughput,
// call the client from many goroutines, or use [Gather] or a [Batch].
//
// For an introduction with more examples, see docs/go-client.md.
//
// # Data types and transactions
//
// [Client.Put] and [Client.Get] operate on plain values, which Redis calls strings. For each of the
// other data types ([Hash], [List], [Set], [SortedSet], [Stream] and [JSON]), the Client has a
// method of the same name that returns a handle for a key:
//
//	name, err := c.Hash("user:1").Get(ctx, "name")
//
// [Client.Transact] runs an atomic transaction over values of any type. A [Script] runs Lua on the
// server, [Client.Do] executes Redis commands that have no dedicated method, and [Client.Subscribe]
// receives messages published to channels.
//
// # Clusters
//
// A cluster divides its keys into partitions, each of which is replicated on several nodes and has
// one leader. The client needs the address of only one node. From that node it fetches the
// topology, which lists the nodes and the leader of each partition. It then connects to every node
// and sends each request directly to the leader of the key's partition. The nodes push a new
// topology to the client whenever a leader changes. A slow or failed node delays only the requests
// for the partitions that it leads, and only until another node takes over.
//
// Reads at the [SessionReads], [BoundedReads] and [LocalReads] consistency levels do not require
// the leader. The client sends them to any replica, preferring replicas in [Options.Zone]. With
// SessionReads, a read never returns data older than what the same Client has already written or
// read.
//
// [Client.Batch] and [Client.GetBatch] split their items by partition and send the parts in
// parallel. The writes within one partition are atomic, but the batch as a whole is not.
// [Client.Scan] visits the partitions one at a time. [Client.Count] and [Client.Flush] cover all
// partitions. All three apply only to [Options.Database].
//
// # Deadlines
//
// A call returns early if its context is canceled or its deadline passes. If the context has no
// deadline, [Options.Timeout] applies instead. That timeout does not include time spent queued
// behind earlier calls on the same connection, as long as the server keeps replying to them.
//
// A context's deadline is also sent to the server, so that the server can skip requests whose
// callers have given up. A call that is canceled or times out does not affect other calls on the
// same connection.
//
// # Errors
//
// A failed request is reported as an [*Error]. Use [errors.Is] to compare it with the Err variables
// in this package:
//
//	value, err := c.Get(ctx, "k")
//	switch {
//	case errors.Is(err, client.ErrNotFound):
//		// The key does not exist.
//	case err != nil:
//		return err
//	}
//
// [ErrUnknownOutcome] means that a write was sent but no reply was received, so the write may or
// may not have taken effect. After nearly every other error, the write has not taken effect. The
// main exception is [ErrScript], because a script keeps the writes that it made before it failed, as
// in Redis. [Error.Effect] reports for any error whether the call was executed.
//
// # Retries
//
// The client automatically retries a request until its deadline whenever it is safe to do so. It
// retries:
//
//   - any read;
//   - a write that was never sent, or that the server rejected without executing it;
//   - a write whose reply was lost, provided that the server supports sessions.
//
// With sessions, the client tags each write with a session ID and a sequence number, which together
// act as an idempotency key. The cluster recognizes a retry by this key and applies the write only
// once, even if the leader has changed in the meantime.
//
// As a result, ErrUnknownOutcome normally occurs only when the deadline passes or the context is
// canceled. It also occurs when the server did not store the reply that was lost, as is the case
// for MIGRATE. If [Options.NoSessions] is set, every lost reply to a write results in
// ErrUnknownOutcome.
//
// # Versions
//
// An entry is a key together with its value. Every write assigns the entry a new, higher version,
// which [Client.Put] returns and [Client.GetEntry] reads.
//
// Versions allow a safe read-modify-write: read the entry, compute the new value, and store it with
// [Client.CompareAndPut] or the [IfVersion] option. If another client has written the entry in the
// meantime, the write fails with [ErrVersionMismatch] and you can start over.
package client
