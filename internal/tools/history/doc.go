// Package history records the operations of concurrent clients of a key-value store, and checks whether the
// store kept its consistency promises.
//
//	rec := history.NewRecorder(history.Monotonic())
//	workload.Run(ctx, rec, stores)          // or rec.Begin(op) … call.End(reply) around your own calls
//	report := history.Check(rec.History(), history.Options{})
//	if report.Verdict != history.Legal { t.Error(report) }
//
// Example of an illegal history: client 1 writes x = 1 and gets its reply. Then client 2 reads x and finds
// no entry.
//
// # What is checked
//
//   - Linearizability of each key, with porcupine (Wing & Gong 1993, Lowe 2017): all writes, and the reads
//     with the levels linearizable and lease. The model is one entry with a value and a version; see
//     model.go.
//   - Promises that need no search, and can therefore be checked even if the search gives up (promises.go).
//     A read returns only values that were written. Versions never decrease for linearizable reads. Two
//     writes never have the same version. At the end no acknowledged write is missing, and a counter is the
//     sum of its increments. A session read sees the earlier operations of its own session. A bounded read is
//     not older than requested. A local read returns a value that was written.
//   - Linearizability of objects: queues, sorted sets, or several keys that transactions use
//     together. The caller passes their models; see [CheckObject].
//
// # Outcomes
//
// The outcome of an operation is ok (a reply came), failed (it was certainly not executed) or unknown. An
// unknown write may take effect at any time after its call, or never. The same holds for a write that is
// still in progress when the history is taken. If another client has read the written value, the write had
// taken effect by then, and that time becomes its end (resolve.go). This keeps the search small.
//
// # Verdicts
//
// The verdicts are Legal, Illegal and Unknown. Unknown means that the search reached its limit of steps,
// memory or time: the history may be legal or not. If one key is illegal, the whole history is illegal.
// Otherwise, if one key is unknown, the whole history is unknown.
//
// # Illegal histories
//
// A report contains a history for each problem, shrunk as far as possible (minimise.go). Each step of
// shrinking would turn a legal history into a legal one, so the small illegal history is still a proof. For
// example, a read may always be removed, but a write only if no remaining operation has seen it. The oldest
// write may become the initial state.
//
// # Assumptions about the histories
//
//   - All times of a history come from one monotonic clock.
//   - Each client number runs one operation at a time.
//   - All values written to one key are different; those of Workload are. Otherwise unknown writes keep an
//     open end.
//   - A key has no entry at the start.
//
// # Left out
//
// Scans and expiry are not modelled. The package does not depend on a server or
// a client library: the caller implements the interface Store.
package history
