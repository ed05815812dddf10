// Package retry is the retry policy of the client. It decides to which node a request goes, whether and
// when it is repeated after a failure, and whether the outcome of a write is known.
//
// Package client applies these rules with goroutines and sockets.
//
//	s.Retriable(request, open)            // an attempt has failed: may there be another one?
//	s.Next(elsewhere, hint, random)       // yes: after which pause, and with which preparation
//	p.Pick(relaxed, &rotation, random, health) // which node to use
//	s.Resend(request, session, keeps, now) // is it safe to send the request to this node?
//	s.Unknown(request)                    // after the last attempt: may it have taken effect?
//
// Example: a client sends INCREMENT and the connection breaks before the reply. The write may have been
// executed. The client repeats it with the same session and sequence number (an idempotency key), so the
// server applies it only once.
//
// # Files
//
//   - outcome.go: how an attempt ends, and the properties of a request that matter here.
//   - state.go: the history of a request, and the decisions that follow from it.
//   - pause.go: exponential backoff with jitter.
//   - session.go: client sessions and the sequence numbers of their writes.
//   - partition.go: the leader and the replicas of a partition.
//   - crosspartition.go: the scripts that go directly to the coordinator.
//
// # Invariants
//
//   - If an attempt of a write may have been executed, the write is repeated only with the same session and
//     number, only to a server that supports sessions, and only while the server still remembers the session
//     ([Ages].Repeat).
//   - [State].MayHaveExecuted, once set, stays set. Only a definite reply ([Decides]) makes the outcome of such a
//     write known.
//   - Each sequence number is used for one write. The acknowledged mark (a watermark) never passes a number
//     that is not released.
//   - The number of further attempts is limited, except after replies that say that nothing was executed:
//     then attempts continue until the caller's deadline.
//   - A topology that is older than the latest known leader does not replace that leader.
//
// The package has no goroutines, locks, sockets, clocks or random sources: the current time and random
// numbers are arguments. Only [Partition.Leader], [Partition.Pick], [Partition.Elsewhere] and
// [CrossPartitionScripts] are safe for concurrent use.
package retry
