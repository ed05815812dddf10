// Package lincheck records the operations that concurrent clients perform on a key-value store, and
// checks the recorded history against the store's consistency guarantees, which this package calls
// promises.
//
//	rec := lincheck.NewRecorder(lincheck.Monotonic())
//	workload.Run(ctx, rec, stores)          // or rec.Begin(op) … call.End(reply) around your own calls
//	report := lincheck.Check(rec.History(), lincheck.Options{})
//	if report.Verdict != lincheck.Legal { t.Error(report) }
//
// For example, suppose that client 1 writes x = 1 and receives its reply, and client 2 then reads x
// and finds no entry. That history is illegal.
//
// # What is checked
//
//   - Linearizability of each key, using porcupine (Wing & Gong 1993, Lowe 2017). The check covers
//     all writes, and all reads at the linearizable and lease levels. A key is modeled as a single
//     entry with a value and a version; see model.go.
//   - Invariants that can be verified without a search, so they are checked even if the search
//     gives up (promises.go). A read at any level, including local, returns only values that were
//     written. Linearizable reads never see the version decrease. No two writes have the same
//     version. At the end, no acknowledged write is missing and each counter equals the sum of its
//     increments. A session read reflects the earlier operations of its own session, and a bounded
//     read is no staler than the client requested.
//   - Linearizability of compound objects, such as queues, sorted sets, or groups of keys that are
//     accessed in transactions. The caller supplies the model; see [CheckObject].
//
// # Outcomes
//
// Each operation has one of three outcomes: ok (the client received a reply), failed (the operation
// definitely was not executed), or unknown. A write with an unknown outcome may take effect at any
// time after its call, or never, so its time interval is open-ended. The same is true of a write
// that is still in flight when the history is captured. If a client has read the written value,
// however, the write must have taken effect by the time that read returned. The checker closes the
// interval at that point, which keeps the search small (resolve.go).
//
// # Verdicts
//
// A check returns Legal, Illegal or Undecided (printed as "unknown"). Undecided means that the
// search reached its step, memory or time limit, so the history may or may not be legal. The
// history as a whole is illegal if any key is illegal. Otherwise it is undecided if any key is
// undecided.
//
// # Illegal histories
//
// For each problem, the report includes a counterexample that has been shrunk as far as possible
// (minimize.go). Every shrinking step preserves legality, so if the shrunken history is illegal,
// the original must be illegal too. For example, a read can always be removed, whereas a write can
// be removed only if no remaining operation observed it. The oldest write can be folded into the
// initial state.
//
// # Assumptions
//
//   - All timestamps in a history come from the same monotonic clock.
//   - Each client runs one operation at a time.
//   - The values written to a key are distinct, which Workload ensures. If they are not, writes
//     with an unknown outcome remain open-ended.
//   - No key has an entry when the history begins.
//
// # Limitations
//
// Scans and expiration are not modeled. The package does not depend on any server or client
// library; the caller connects it to a store by implementing the Store interface.
package lincheck
