// Package changes serves the change log of a node: to the change feed and to undo (Log), and to the archiver
// (ArchiveSource). Package recorder writes its files, and each partition feeds its own part while it applies
// entries. This package opens the recorder, describes the node's snapshots to it as base snapshots, and adds what
// only the node knows, such as its id.
//
//	l := changes.NewLog(options)
//	err := l.Open() // before the log is replayed, because the replay records entries again
//	err = l.EndRecovery(log, isRaft)
//	go l.Recorder().Run(ctx)
//
// A node without a disk, or with the setting history at 0, has no recorder. A Log then answers with
// partition.ErrNoChangeLog or with empty results.
//
// The package has no goroutines and no locks. The recorder is in an atomic pointer, because requests for the
// status can arrive while the node is loading.
package changes
