// Package direct is the engine's strategy for writes whose keys are known: SET, MSET, most EXECs, and the native PUT
// and WRITEBATCH. The command itself goes into the log, without being executed first.
//
//	writer := direct.NewWriter(data, queues, client, finished) // for each connection; in a cluster, NewProposer
//	pending := writer.Write(&r, &route, &reply)
//
// The commands become the ops of one log entry (encode.go). The reads of a transaction become ops, too, so that
// they see the writes before them and no others:
//
//	WATCH stock; MULTI; DECR stock; HGET shop name; EXEC
//	entry: [check: stock has version 7] [increment stock by -1] [call HGET shop name]
//
// This is where EXEC becomes atomic: the transaction is one entry, and Applier.several (package command) applies an
// entry with the stripes of all its keys locked. If a check fails, no op is executed. Every replica applies the
// same entry to the same data. The leader passes each result to the request's sink, a callback that builds the
// reply (results.go).
//
// If a limit could reject one of the commands, the entry ends with command.AppendAtomic. The limit then rejects the
// whole transaction, and the reply is EXECABORT.
//
// The two implementations differ only in how they commit:
//
//   - A Writer serves a single node. A request may get one entry for each partition. The node appends them to the
//     log together, and applies them under all their locks before Write returns.
//   - A Proposer passes the entry to the Raft group of its partition, and defers the reply until the entry is
//     applied. Raft starts at Flush, so the writes of a pipeline share a Raft entry (docs/decisions/0092). A
//     WRITEBATCH may have several partitions, and is then atomic only within each of them.
//
// The caller checks the user's rights to commands, and sends only requests in which each command stays in one
// partition, or has an op for each key like MSET. All writes of a partition wait for an entry, so the caller must
// also run a transaction with a long read, such as LRANGE, as a job (package optimistic).
//
// # Goroutines
//
// A Writer or a Proposer belongs to the goroutine of its connection. The node calls sinks on its own goroutines,
// perhaps with its locks held, so they only store results and call Reply.Done.
package direct
