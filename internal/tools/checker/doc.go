// Package checker runs a workload against a live cluster, records the history of operations, and
// checks that history for consistency violations. It implements `vega-client check`. The checking
// itself is done by package lincheck, which is independent of any client; this package connects it
// to package client.
//
//	result, err := checker.Run(ctx, c, checker.Options{Workload: lincheck.Workload{Seed: 42}, For: time.Minute})
//
// # Runs
//
// Concurrent clients read, write, compare-and-swap and increment keys under a dedicated prefix
// until the time limit is reached or ctx is canceled. You can kill nodes or partition the network
// while they run. The run then reads every key one last time at the linearizable level, and checks
// the history. If the history is legal, the keys are deleted; otherwise they are kept as evidence.
//
// # Verdicts
//
// A [Result] can contain two verdicts. Promised checks the history against the guarantees of the
// read level that was used, and is the only verdict that says whether the store is correct. If that
// level is weaker than linearizability, AsLinearizable also checks the same replies as though the
// reads had been linearizable. A correct store can fail this second check, which simply shows what
// the weaker level gives up.
//
// # Transactions
//
// A second workload, [Transactions], sends multi-key requests. The simulator (package world) runs
// the same code. The workload has three parts:
//
//   - Transactions of one to six appends and reads, which package listappend checks. They are sent
//     in several forms: EXEC, WATCH with EXEC, Transact, scripts with and without declared keys,
//     MSET and MGET, and single-key commands (see forms.go). Some of them also read a key that is
//     about to expire.
//   - A token, which is a value that RENAME and LMOVE move between keys. MGET, EXISTS, DEL, BLPOP
//     and a script that calls KEYS must each find it exactly once (see token.go).
//   - Transfers between bank accounts. Each transfer also appends to a list, which reveals whether
//     it took effect (see bank.go).
//
// A [State] is a copy of all keys, which can be checked against the same history. A backup must
// reflect a single point in time (see [Transactions.AddSnapshot]). A point-in-time restore or a
// standby must reflect a prefix of the writes (see [Transactions.CheckPrefix]).
//
// # Limits
//
// The history is kept in memory. It holds at most Workload.MaxOps operations, of about 250 bytes
// each, and one million transactions. When either limit is reached, the run stops early and sets
// Result.Full.
package checker
