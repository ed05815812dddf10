// Package formats tests that this build opens the data that every release has stored, which is the
// first of the promises in docs/architecture.md.
//
// The directory testdata has one subdirectory per release, and each zip file in it is a fixture. A
// fixture holds files that the release's own binaries wrote, and JSON files with the contents that
// the release reported for them. The tests open the files and compare the contents.
//
//	commands.zip   a killed node whose log contains every write command
//	node.zip       a killed node with a snapshot, and a log that contains the cases for the fixes
//	reads.zip      a killed node whose log contains the cases for fixes that change only reads
//	cluster.zip    a killed cluster with those cases, a lagging follower, an uncommitted tail, a
//	               prepared cross-partition transaction in the logs and another in a snapshot, an
//	               unfinished split, and split-busy 0 (up to 0.5.0, split-rate 0)
//	history.zip    a change log and an archive with those cases, and a standby that has yet to
//	               replay them
//	exports.zip    an RDB file, a JSONL file, a backup, and a node after a graceful shutdown
//	large.zip      values that exceed one log entry, and since 0.5.0, a database above 15
//	compressed.zip a node with a compression dictionary, since 0.4.0
//	rollback.zip   a cluster of the previous release, of which one node was upgraded and then rolled
//	               back, since 0.5.0
//
// The directory testdata/dumps has the dumps of the three builds before 0.1.0 that had their own
// formats, with the contents that each build reported.
//
// The tests run on a simulated clock, which they set to the end of the recording. Keys, sessions
// and watches therefore expire as they would have in the release, no matter when the tests run.
//
// # Recording
//
// The recorder checks that each fixture contains the state described above, and fails otherwise:
//
//	make record-formats RELEASE=COMMIT             # all fixtures of the release at that commit
//	make record-formats RELEASE=COMMIT RUN=Node    # only node.zip
//
// Replace a fixture only to add a case to it, never to make a failing test pass.
//
// # Adding a fix
//
// A command.Fix must have a case that fails if the fix is applied to old log entries. Add the case
// to fixCases, and record node.zip again with the latest release, which does not have the fix.
package formats
