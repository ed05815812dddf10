// Package checker runs a workload against a live cluster, records the history and checks its consistency.
// It implements `vega-client check`, and connects package history, which does not depend on a client, to
// package client.
//
//	result, err := checker.Run(ctx, c, checker.Options{Workload: history.Workload{Seed: 42}, For: time.Minute})
//
// # What a run does
//
// Concurrent clients read, write, compare and increment keys with a prefix of their own, until the time is
// over or ctx ends. Meanwhile you can kill nodes or cut the network. Then the run reads every key once
// more, linearizably, and checks the history. If the history is legal, the run deletes its keys. Otherwise
// it keeps them as evidence.
//
// # Two verdicts
//
// Promised checks the promises of the read level that was used: only this verdict says whether the store is
// correct. If the level promises less than linearizability, AsLinearizable checks the same replies as if
// the reads had been linearizable. That verdict may be illegal in a correct store; it shows the price of
// the weaker level.
//
// # Transactions
//
// A second workload, [Transactions], sends requests with several keys. The simulator (package world)
// runs the same code.
//
//   - Transactions of one to six appends and reads, which package listappend checks. They are sent as
//     EXEC, WATCH with EXEC, Transact, scripts with and without declared keys, MSET and MGET, mixed with
//     commands on single keys (forms.go). Some also read a key that is about to expire.
//   - A token that RENAME and LMOVE move between keys. MGET, EXISTS, KEYS in a script, DEL and BLPOP must
//     find it exactly once (token.go).
//   - Transfers between the accounts of a bank, each with an append that shows whether it has happened (bank.go).
//
// A copy of all keys is a [State]. A backup must show one moment ([Transactions.AddSnapshot]). A restore to an
// earlier time and a standby must show a prefix of the writes ([Transactions.CheckPrefix]).
//
// # Limits
//
// A run keeps its history in memory: at most Workload.MaxOps operations of about 250 bytes, and a million
// transactions. When a history is full, the run ends early and sets Result.Full.
package checker
