// Package salvage chooses the data for a new cluster from the directories of one that has lost its majority. It
// does no I/O: node.RecoverLastCopy describes each directory, calls [Choose], and writes the result.
//
// # The newest copy
//
// Each slot, and the meta group, gets the copy that Raft would elect: the one whose log ends with the highest term,
// and then the highest index. Its uncommitted entries are kept, because a lost node may have acknowledged them. A
// copy does not count if another one proves that its uncommitted entries were replaced.
//
// The log of a partition continues that of the partition from which it was split off. So a copy that has missed a
// split competes for the slots of both, and can supply either of them.
//
// # Contradictions
//
// Committed entries differ only if a node was set back, or has lost a part of its log. Both versions can have
// acknowledged writes, so Choose fails unless the operator prefers one. It compares the timelines of partitions
// (decision 0085), and the request ids of the meta group. Copies that are more than 512 elections or 4,096 entries of
// the meta group apart are compared only by their terms, and by whether one of them has halted.
//
// # Transactions across partitions
//
// A pending batch is committed if any copy has committed it, or if all participants have it pending. Otherwise it
// is dropped. A batch that is committed in one partition cannot be undone, so it stays torn if another partition's
// copy is too old.
package salvage
