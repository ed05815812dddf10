// Package retry implements the client's retry policy. It decides which node receives a request,
// whether and when a failed request is retried, and whether the outcome of a write is known.
//
// The package only makes decisions. Package client performs the I/O and calls it at each step:
//
//	s.Retriable(request, open)                         // an attempt failed: is a retry allowed?
//	s.Next(elsewhere, hint, random)                    // if so, how long to wait and what to do first
//	p.Pick(relaxed, &rotation, random, health)         // which node to use
//	s.Resend(request, session, hasSessions, ages, now) // is it safe to send the request there?
//	s.Unknown(request)                                 // at the end: could it have taken effect?
//
// For example, suppose that a client sends INCREMENT and the connection breaks before the reply
// arrives. The server may already have executed the write. The client retries it with the same
// session and sequence number, which together act as an idempotency key, so the server applies it
// only once.
//
// # Files
//
//   - outcome.go: the possible outcomes of an attempt, and the request properties that affect
//     retries.
//   - state.go: the retry state of a request, and the decisions based on it.
//   - pause.go: the bounds for exponential backoff with jitter.
//   - session.go: client sessions and the sequence numbers of their writes.
//   - partition.go: the client's view of a partition's leader and replicas.
//   - crosspartition.go: a cache of the scripts that should be sent directly to the coordinator.
//
// # Invariants
//
//   - A write that may have been executed is retried only with the same session and sequence
//     number, only on a server that supports sessions, and only while the server is certain to
//     still have the session ([Ages].Retry).
//   - [State].MayHaveExecuted is never cleared. Once it is set, only a reply that carries the
//     result of the write (see [Decides]) makes the outcome known.
//   - Each sequence number identifies exactly one write. A session's acknowledged watermark never
//     advances past a number that has not been released.
//   - The number of retries is limited, except after replies that guarantee that nothing was
//     executed. In that case the client retries until the caller's deadline.
//   - A stale topology never replaces a leader that the client learned about more recently.
//
// The package does not use goroutines, locks, sockets, clocks or random sources. Callers pass in
// the current time and random numbers. Only [Partition.Leader], [Partition.Pick],
// [Partition.Elsewhere] and [CrossPartitionScripts] are safe for concurrent use.
package retry
