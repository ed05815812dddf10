// Package txn has the log entries with which a batch of transactions takes effect in several
// partitions together, their answers, and their encodings. It does no I/O.
//
// The protocol is two-phase commit without a log of the coordinator (as in Sinfonia, Aguilera et al.,
// 2007): a batch is committed as soon as every participant has logged its Prepare and voted Yes.
//
//	Prepare   checks the keys of one partition, stores the writes, and locks. No key changes
//	Finish    applies or drops the stored writes, and unlocks. It cannot fail
//	Fence     refuses older coordinators from now on, and reports what recovery needs
//
// Package statemachine applies the entries, and partition.Writer.Participate proposes them.
// Each of them may be applied late or several times.
//
// # Encoding
//
// All numbers are uvarints. An id is its epoch and its counter. A list is its length and its items.
//
//	Prepare  1 | id | participants | last slot | all keys: 0 or 1 | after index | body, up to the end
//	Finish   2 | epoch | id | commit: 0 or 1
//	Fence    3 | epoch
//	Answer   verdict | index | id before | pending id | participants | shared ids
package txn
