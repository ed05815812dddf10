package datadir

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file checks the write-ahead log for Check and Repair. All groups (the partitions and the
// meta group) share one log. The check replays it without applying anything, and collects in a
// groupCheck how far each group could be recovered.
//
// Whether a problem can be repaired depends on whether the node ever had peers. A single node may
// give up the corrupt part of its log. A cluster member must not, because other nodes rely on the
// votes and acknowledgments in it.

// metaGroup is the number of the meta group, which all nodes of a cluster share.
const metaGroup = 0

// A groupCheck collects what the check learns about one group from its snapshots and the log.
type groupCheck struct {
	snapshot.Loaded // the newest valid snapshot
	// recovery replays the log on top of that snapshot. It is nil if the log has an unknown
	// version.
	recovery *GroupRecovery

	term     uint64 // term of its last entry in the log
	last     uint64 // index of its last entry in the log
	records  uint64 // number of its records in the log
	gapAt    uint64 // index of the first entry that cannot be applied
	unusable int    // number of entries that cannot be applied
	// unreadable is the error from the first record that this version cannot decode.
	unreadable error
	// replica is true if the log shows that the node had a Raft replica of the group, even if some
	// records are missing.
	replica bool
	// reconfigured is true if the log contains a record that is written only by groups with several
	// replicas.
	reconfigured bool
}

// usesRaft reports whether a partition is or was a Raft group on this node.
func (g *groupCheck) usesRaft() bool { return g.replica || g.Meta.Raft }

// group returns the group with the given number, or nil if the directory cannot contain such a
// group.
func (in *inspection) group(id uint32) *groupCheck {
	if int64(id) >= int64(len(in.groups)) {
		return nil
	}
	return in.groups[id]
}

// checkLog checks the write-ahead log, and passes each record before the first corruption to its
// group.
func (in *inspection) checkLog() error {
	dir := in.file(logDir)
	exists, err := wal.Exists(in.fs, dir)
	if err != nil {
		return err
	}
	if !exists {
		in.startRecovery()
		in.reportMissingLog(dir)
		return nil
	}
	rep, err := wal.Repair(in.fs, dir, in.extent(), true)
	if errors.Is(err, wal.ErrVersion) {
		in.addUnusable(dir, err, useNewerVersion)
		return nil
	}
	if err != nil {
		return err
	}
	in.report.Log = LogState{Segments: rep.Segments, Bytes: rep.Bytes, Records: rep.Records, TornBytes: rep.TornBytes}
	// In a corrupt log, these bytes can include acknowledged writes, and the node does not start.
	if rep.TornBytes > 0 && rep.Corruption == nil {
		in.note(dir, fmt.Sprintf("%d bytes follow the last complete log batch: a write that was "+
			"interrupted by a crash and never acknowledged as durable; the next startup removes them",
			rep.TornBytes))
	}
	// Replay the records before the corruption, because the possible repairs depend on which groups
	// are affected.
	in.startRecovery()
	if err := in.replay(dir); err != nil {
		return err
	}
	if rep.Corruption != nil {
		in.reportCorruptLog(dir, &rep)
	} else if c := rep.Redundant; c != nil {
		in.add(Finding{
			Severity: SevWarning, File: c.File, Offset: c.Offset, Repair: rep.Actions,
			What: c.Reason + "; the newest snapshots do not need this segment, so a server skips it",
		}, in.repairLog)
	}
	return nil
}

// extent returns the part of the log that a server needs.
func (in *inspection) extent() wal.Extent {
	var loaded []snapshot.Loaded
	for _, g := range in.groups {
		loaded = append(loaded, g.Loaded)
	}
	return in.checkpoint.extent(loaded)
}

// repairLog is the step that moves the corrupt parts of the log aside.
func (in *inspection) repairLog(fs vfs.FS) error {
	_, err := wal.Repair(fs, in.file(logDir), in.extent(), false)
	return err
}

// rejoinAdvice is the advice for a cluster member that has lost acknowledged writes or votes. If it
// continued under its old identity, it could vote or acknowledge twice.
const rejoinAdvice = "start the node with a new, empty --data-dir and --join, so that it gets a new identity " +
	"and copies its data from the other nodes; then remove the old node from the cluster"

// replaceReplicaAdvice is the advice for a replica whose only problem is corrupt snapshots.
const replaceReplicaAdvice = "start the node together with its peers, which replace this replica if a majority " +
	"of its group is healthy; none of its data is deleted until then"

// reportMissingLog handles a log that has no segments, which is normal only in a new directory.
func (in *inspection) reportMissingLog(dir string) {
	f := Finding{
		Severity: SevDamaged,
		File:     dir,
		What:     "the log is missing: " + watermarksFile + " or a snapshot shows that it once existed",
	}
	switch {
	case !in.inUse:
		in.note(dir, "there is no log yet; a server would create one")
	case in.hadPeers():
		f.Advice = rejoinAdvice
		in.add(f)
	default:
		f.Repair = []string{"create a new, empty log"}
		f.Lost = "all writes that are not in a snapshot"
		f.Advice = "restore " + logDir + " from a copy if you have one, so that nothing is lost"
		in.add(f, in.beginLog(dir))
	}
}

// beginLog returns a step that creates an empty log if none exists.
func (in *inspection) beginLog(dir string) step {
	return func(fs vfs.FS) error {
		if exists, err := wal.Exists(fs, dir); exists || err != nil {
			return err
		}
		if err := mkdirDurably(fs, dir); err != nil {
			return err
		}
		return wal.Begin(fs, dir, in.manifest.Created)
	}
}

// reportCorruptLog reports a corrupt log. If the node never had peers, it also plans a repair that
// truncates the log at the point of corruption.
func (in *inspection) reportCorruptLog(dir string, dryRun *wal.Report) {
	corrupt := dryRun.Corruption
	f := Finding{
		Severity: SevDamaged,
		File:     corrupt.File,
		Offset:   corrupt.Offset,
		What:     "the log is corrupt: " + corrupt.Reason,
	}
	if in.hadPeers() {
		f.Advice = rejoinAdvice
		if !in.hasWatermarks { // the peers may only be an assumption
			f.Advice += "; if there are no other nodes, move any " + watermarksFile + " file out of the " +
				"directory and see 'vega-server recover --help'"
		}
		in.add(f)
		return
	}
	f.Repair = dryRun.Actions
	f.Lost = "the writes from this point on that are not in a snapshot; any removed bytes are kept in files ending in .cut"
	f.Advice = "restore the file from a copy if you have one, so that nothing is lost"
	in.add(f, in.repairLog, in.beginLog(dir))
}

// hadPeers reports whether the node is or was in a cluster with other nodes. The FLOORS file
// normally records this, and is the only record of it on the node that created the cluster. If that
// file is missing or corrupt, any partition that uses Raft must be assumed to have had peers. The
// meta group is not evidence of peers, because a standalone node has one too.
func (in *inspection) hadPeers() bool {
	if in.watermarks.clustered || !in.manifest.Joined.IsZero() {
		return true
	}
	// Even without a log or a partition's snapshot, STARTS lists the peers that have connected.
	var starts struct{ Seen map[string]any }
	if !in.hasWatermarks && in.files().Load(StartsFile, &starts) == nil && len(starts.Seen) > 0 {
		return true
	}
	return slices.ContainsFunc(in.groups, func(g *groupCheck) bool {
		mayHaveHadPeers := !in.hasWatermarks && g.usesRaft()
		return g.Group != metaGroup && (g.reconfigured || mayHaveHadPeers)
	})
}

// hasVotes reports whether the group's log may contain votes and acknowledgments that other nodes
// rely on. A repair must not discard any part of such a log.
func (in *inspection) hasVotes(g *groupCheck) bool {
	return g.Group == metaGroup || (g.usesRaft() && in.hadPeers())
}

// markHadPeers is the step that follows moving a corrupt FLOORS file aside. If the node had peers,
// it writes a new file that preserves this fact.
func (in *inspection) markHadPeers(fs vfs.FS) error {
	if !in.hadPeers() {
		return nil
	}
	f := watermarks{clustered: true}
	return vfs.ReplaceFile(fs, in.file(watermarksFile), f.encode())
}

// startRecovery prepares each group for a replay that validates the records without applying them.
func (in *inspection) startRecovery() {
	alone := !in.hadPeers()
	for _, g := range in.groups {
		g.recovery = RecoverGroup(&g.Loaded, max(in.watermarks.byGroup[g.Group], in.checkpoint.Snapshots[g.Group]), alone)
		g.recovery.Apply = func(raftgroup.Entry) error { return nil }
		g.recovery.Reset = func() {}
	}
}

// replay runs the log's own recovery code, so that the check sees exactly the records that a
// starting node would see. Because the file system is read-only, recovery always stops with an
// error, which replay ignores. It fails either at its first write, which comes after the last
// record, or at a corruption, which the caller reports.
func (in *inspection) replay(dir string) error {
	// strays counts the records of each group that cannot exist in this directory.
	strays := make(map[uint32]int)
	lent := make(map[uint64]bool)
	log, err := wal.Open(wal.Options{FS: in.fs, Dir: dir, Extent: in.extent()}, func(r wal.Record) error {
		// Convert a standalone node's joined record to a plain entry, which is the form that
		// recovery expects.
		raftgroup.Unjoin(&r)
		if g := in.group(r.Group); g != nil {
			g.add(&r, func() error { return in.checkSideloads(&r, lent) })
		} else {
			strays[r.Group]++
		}
		return nil
	})
	for _, group := range slices.Sorted(maps.Keys(strays)) {
		in.add(Finding{Severity: SevDamaged, File: dir, Group: group,
			What: fmt.Sprintf("%d records belong to group %d, which cannot exist in a directory with %d partitions",
				strays[group], group, in.manifest.Partitions),
			Advice: "check whether the log or " + manifestFile + " was copied here from another directory"})
	}
	if err == nil {
		return errors.Join(errors.New("internal error: opening the log succeeded on a "+
			"read-only file system"), log.Close())
	}
	if errors.Is(err, errReadOnly) || errors.Is(err, wal.ErrCorrupt) {
		return nil
	}
	return err
}

// checkSideloads returns an error if a record refers to a sideloaded value, a large collection that
// is stored outside the log, and that value is unavailable. A value is available if it has a valid
// file, or if an earlier entry lent it, that is, supplied it from an existing key. checkSideloads
// adds the values that r lends to lent.
func (in *inspection) checkSideloads(r *wal.Record, lent map[uint64]bool) error {
	for _, op := range statemachine.Sideloads(r) {
		if op.Lend || lent[op.Number] {
			lent[op.Number] = true
			continue
		}
		path := in.file(sideloadDir, snapshot.FileName(r.Group, op.Number))
		if _, err := snapshot.Verify(in.fs, path); err != nil {
			return err
		}
	}
	return nil
}

// add processes the group's next log record. If a starting node would apply the record immediately,
// add calls checkFiles to verify the files that the record refers to.
func (g *groupCheck) add(r *wal.Record, checkFiles func() error) {
	g.records++
	if g.unreadable != nil {
		return
	}
	switch r.Type {
	case raftgroup.RecordState:
		g.replica = true
	case raftgroup.RecordConf, raftgroup.RecordReset, raftgroup.RecordFork, raftgroup.RecordGone:
		g.replica = true
		g.reconfigured = true
	}
	g.unreadable = g.recovery.AddWith(r, checkFiles)
	if g.unreadable != nil || !raftgroup.IsEntry(r.Type) {
		return
	}
	g.term = max(g.term, r.Term)
	g.last = max(g.last, r.Index)
	if g.recovery.Gap() == nil {
		// This also clears a gap that belonged to a replica that has since been removed.
		g.unusable = 0
		return
	}
	g.unusable++
	if g.unusable == 1 {
		g.gapAt = r.Index
	}
}
