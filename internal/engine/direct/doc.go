// Package direct implements the engine's strategy for writes whose keys are known in advance: SET,
// MSET, most EXECs, and the native PUT and WRITEBATCH. The command is not executed first. It is
// written to the log as it is, and runs when its log entry is applied.
//
//	writer := direct.NewWriter(data, queues, client, finished) // for each connection; in a cluster, NewProposer
//	pending := writer.Write(&r, &route, &reply)
//
// The commands of a request are encoded as the ops of one log entry (encode.go). The reads in a
// transaction become ops too, so that each read observes exactly the writes that precede it:
//
//	WATCH stock; MULTI; DECR stock; HGET shop name; EXEC
//	entry: [check: stock has version 7] [increment stock by -1] [call HGET shop name]
//
// This is what makes EXEC atomic. The transaction is a single entry, and the command.Applier holds
// the lock stripes of all of an entry's keys while it applies the entry. If a version check fails,
// none of the ops is executed. Every replica applies the same entry to the same data. On the
// leader, each op's result is passed to the request's result callback (type sink in results.go),
// which builds the reply.
//
// If one of the commands could exceed a resource limit, the entry ends with the op from
// command.AppendAtomic. Exceeding the limit then rejects the whole transaction with EXECABORT,
// rather than only that command.
//
// There are two implementations, which differ only in how they commit:
//
//   - A Writer serves a standalone node. It builds one entry for each partition that the request
//     uses. The node appends these entries to the log together, and applies them under all of their
//     locks before Write returns.
//   - A Proposer serves a cluster. It proposes the entry to the partition's Raft group and defers
//     the reply until the entry has been applied. Raft is not woken until Flush is called, so that
//     the writes of a client's pipeline share one Raft entry (docs/design/replication.md). A
//     WRITEBATCH may span several partitions, but is then atomic only within each partition.
//
// Most writes on a standalone node are small RESP commands. The engine collects those in a Run
// instead, which builds the same entries and submits several of them at a time (run.go). A single
// native op has a fast path too (writer_native.go).
//
// The caller is responsible for checking the user's command permissions. It must pass only requests
// in which every command either stays within one partition or, like MSET, is encoded as one op per
// key. Applying an entry blocks all other writes to its partition, so the caller must also run any
// transaction that contains a long read, such as LRANGE, as a job instead (package optimistic).
//
// # Goroutines
//
// A Writer or Proposer must be used only by its connection's goroutine. The node invokes the result
// callbacks on its own goroutines, possibly with locks held, so they do nothing but store results
// and call Reply.Done.
package direct
