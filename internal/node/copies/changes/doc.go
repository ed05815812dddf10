// Package changes gives readers access to a node's change log, the history of the changes made to
// each partition. The change log is separate from the write-ahead log, which exists for recovery.
// [Log] serves the change feed, which streams changes to clients, and undo, which reverts recent
// changes. [ArchiveSource] serves the archiver, which uploads the history to external storage.
//
// The change log's files are written by package recorder, to which each partition appends records
// as it applies entries. This package opens the recorder and describes the node's snapshots to it
// as base snapshots, the starting points to which records can be applied. It also adds node-level
// information, such as the node's ID.
//
// A node sets up its Log during startup. Below, log is the write-ahead log, and isRaft reports
// whether recovery found a Raft replica of a group:
//
//	l := &changes.Log{FS: fs, Dir: dir, …}
//	err := l.Open() // before log is replayed, because replay records the entries again
//	err = l.EndRecovery(log, isRaft) // after the replay
//	go l.Recorder().Run(ctx)
//
// A node that has no disk, or whose "history" setting (the retention period) is 0, has no recorder.
// The methods of Log then return partition.ErrNoChangeLog or empty results.
//
// The package starts no goroutines and uses no locks. The recorder is stored in an atomic pointer,
// because status requests can arrive while the node is still loading.
package changes
