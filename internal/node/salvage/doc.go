// Package salvage selects the data for a new cluster from the surviving data directories of a
// cluster that has permanently lost its majority. It performs no I/O: node.RecoverLastCopy builds a
// description of each directory, calls [Choose], and writes out the result.
//
// In this package, a copy is the replica of one Raft group as it was found in one of those
// directories.
//
// # Choosing the newest copy
//
// For each slot, and for the meta group, Choose picks the copy that Raft would elect as leader: the
// one whose last entry has the highest term and, among those, the highest index. That copy's
// uncommitted entries are kept, because a lost node may have acknowledged them to a client. A copy
// is disqualified if another copy proves that its uncommitted entries were overwritten.
//
// The log of a partition that was created by a split continues the log of its parent. A copy of the
// parent that missed the split is therefore a candidate for both partitions, and can supply the
// slots of either.
//
// # Contradictions
//
// Committed entries can differ between copies only if a node was rolled back to an old data
// directory or lost part of its log. Both versions may then contain acknowledged writes, so Choose
// fails unless the operator states a preference. To detect this case, it compares the timeline
// histories of partitions (docs/design/recovery.md) and the request IDs of the meta group. If two
// copies are more than 512 elections or 4,096 meta group entries apart, it can compare only their
// terms and whether one of them has halted.
//
// # Cross-partition transactions
//
// A prepared transaction is committed if any copy has committed it, or if every participant has
// prepared it. Otherwise it is aborted. A transaction that has committed in one partition cannot be
// undone. If the chosen copy of another participant is too old to contain it, the transaction
// remains torn, that is, partially applied.
package salvage
