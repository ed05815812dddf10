// Package txn defines the messages that make transactions atomic across partitions, along with
// their replies and encodings. It performs no I/O.
//
// A coordinator groups transactions into a batch and commits the batch in every partition that it
// touches; those partitions are the batch's participants. Each coordinator has an epoch, which is
// higher than its predecessor's. The protocol is two-phase commit without a coordinator log, as in
// Sinfonia (Aguilera et al., 2007): a batch is committed as soon as every participant has logged
// its Prepare and voted Yes. There are three messages, each of which becomes an entry in a
// participant's Raft log:
//
//   - [Prepare] validates the batch's keys in one partition, stores its writes and locks the keys.
//     It does not modify any key.
//   - [Finish] applies or discards the stored writes and releases the locks. It cannot fail.
//   - [Fence] makes the partition reject older coordinators from then on, and returns the state
//     that a new coordinator needs for recovery.
//
// partition.Writer.Participate proposes these entries, and package statemachine applies them. Any
// of them may be applied late or more than once.
//
// # Encoding
//
// All numbers are uvarints. An ID is encoded as its epoch followed by its counter, and a list as
// its length followed by its elements.
//
//	Prepare  1 | ID | participants | last slot | all keys (0 or 1) | after index | body (the rest)
//	Finish   2 | epoch | ID | commit (0 or 1)
//	Fence    3 | epoch
//	Reply    verdict | index | previous ID | pending ID | participants | shared IDs
package txn
