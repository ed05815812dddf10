// Package client is the Go client of VegaDB.
//
//	c, err := client.Open(ctx, client.Options{Addresses: []string{"127.0.0.1:8342"}})
//	if err != nil { … }
//	defer c.Close()
//	version, err := c.Put(ctx, "greeting", []byte("hello"), client.WithTTL(time.Hour))
//	value, err := c.Get(ctx, "greeting")
//
// Use one Client for the whole program. All goroutines share its few connections, and the client
// sends their requests together automatically. For high throughput, use many goroutines, Gather or
// a Batch; there is no explicit pipeline.
//
// docs/go-client.md introduces the client with examples.
//
// # Data types and transactions
//
// Put and Get are for plain values. Hash, List, Set, SortedSet, Stream and JSON return a handle
// with the methods of that type:
//
//	name, err := c.Hash("user:1").Get(ctx, "name")
//
// Transact reads and writes values of all types in one step, all or nothing. Do executes any Redis
// command, and Subscribe receives the messages of channels.
//
// # Clusters
//
// The address of one node is enough. The client then fetches the topology: which node leads which
// partition. It connects to all nodes and sends each request to the leader of the key's partition.
// When leaders change, the nodes push a new topology. A slow or dead node delays only requests for
// its own partitions, until another node leads them.
//
// SessionReads, BoundedReads and LocalReads do not need the leader. The client sends them to any replica,
// and prefers replicas in Options.Zone. With SessionReads, a read never returns older data than this client
// has already written or read.
//
// The client splits Batch and GetBatch by partition and sends the parts in parallel. The writes to one
// partition are atomic, the whole batch is not. Scan reads one partition after the other. Count and Flush
// ask every leader.
//
// # Deadlines
//
// A call ends when its context ends. If the context has no deadline, the call ends after Options.Timeout,
// which does not count the time behind earlier calls on its connection while those are being answered.
// The server gets the deadline too, so it does not work on requests that no caller waits for. Other calls
// on the same connection are not affected.
//
// # Errors
//
// Every failed call returns an *Error. Use errors.Is to compare it:
//
//	value, err := c.Get(ctx, "k")
//	switch {
//	case errors.Is(err, client.ErrNotFound): …
//	case err != nil: …
//	}
//
// ErrUnknownOutcome means that a write was sent but not answered: it may have taken effect or not. After
// any other error, a write has not taken effect.
//
// Until the deadline, the client repeats a request automatically if that is safe:
//
//   - a read;
//   - a write that was not sent, or that the server refused without executing it;
//   - a write whose reply was lost, if the server supports sessions. The session and a sequence number
//     identify the write (an idempotency key), so it takes effect only once, even if another node leads by
//     then.
//
// So with sessions, ErrUnknownOutcome only happens when the deadline passes or the context is cancelled,
// or when the server has not stored the lost reply, as for MIGRATE. With Options.NoSessions, every
// lost reply causes it.
//
// # Versions
//
// Every write gives the entry a new, higher version. Put returns the version, and GetEntry reads it. With
// CompareAndPut or IfVersion you can change a value safely: read it, compute the new value, and store it
// only if the version is still the same. On ErrVersionMismatch, start over.
package client
