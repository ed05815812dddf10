package datadir

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// checkContinuity checks that the snapshot and the log of each group (a partition or the meta
// group) together form a complete history. The history must have no gaps, and must extend to the
// highest index that the group is known to have reached, for example from its low watermark in the
// FLOORS file. checkContinuity reports the groups that fall short, and plans their repair where
// that is safe.
//
// For example, suppose that a group has a snapshot at index 100 and is known to have reached 150:
//
//   - A log with entries 101 to 160 is complete.
//   - A log with entries 120 to 160 has a gap. The repair reverts the group to its snapshot
//     (reportGap).
//   - A log with entries 101 to 140 is behind. The repair accepts 140 as the newest state
//     (reportBehind).
//
// Neither repair is offered for a Raft replica that other nodes may rely on (reportLost).
func (in *inspection) checkContinuity() error {
	// mustLower is set if a repair accepts a state below a group's low watermark. FLOORS must then
	// be lowered too, or the next startup would report the same loss.
	mustLower := false
	for _, g := range in.groups {
		if g.recovery == nil {
			return nil // the log has an unknown version
		}
		in.report.Groups = append(in.report.Groups, in.groupState(g)...)
		finishErr := g.recovery.Finish()
		complete := g.unreadable == nil && finishErr == nil
		if err := in.reportBadSnapshots(g, complete); err != nil {
			return err
		}
		switch {
		case complete:
		case g.unreadable != nil:
			in.add(Finding{Severity: SevDamaged, File: in.file(logDir), Group: g.Group, What: g.unreadable.Error(),
				Advice: useNewerVersion})
		// This case precedes the repairable ones, because a replica that other nodes rely on must
		// not give up any data.
		case in.hasVotes(g):
			in.reportLost(g, finishErr)
		case g.recovery.Gap() != nil:
			in.reportGap(g)
		default:
			in.reportBehind(g)
			mustLower = mustLower || in.watermarks.byGroup[g.Group] > g.recovery.Applied()
		}
	}
	if mustLower {
		in.plan = append(in.plan, in.lowerWatermarks)
	}
	// A repair that gives up data makes the checkpoint untrue. The next startup writes a new one.
	if in.report.Verdict == Damaged {
		in.plan = append(in.plan, func(fs vfs.FS) error {
			return (&Dir{fs: fs, path: in.dir}).removeDurably(in.file(checkpointFile))
		})
	}
	return nil
}

// groupState returns the group's entry for the report as a slice of one element, or nil if the
// directory contains no data for the group.
func (in *inspection) groupState(g *groupCheck) []GroupState {
	r := g.recovery
	s := GroupState{
		Group: g.Group, Kind: Standalone, Snapshot: g.Meta.Index, Reached: r.Applied(), MustReach: g.recovery.MustReach,
		Term: max(g.term, g.Meta.Term), Commit: r.Applied(), Applied: r.Applied(), Last: r.Last(),
	}
	if hard, raft := r.Raft(); raft {
		s.Kind = Raft
		s.Replica = hard.Replica
		s.Term = hard.Term
		s.Commit = max(hard.Commit, s.Applied)
	} else if r.NeedsCommits() || in.hasVotes(g) {
		s.Kind = None
		// The replica received its data as a snapshot and has not voted yet.
		if r.Gone() == 0 {
			s.Kind = Raft
		}
	}
	if s.MustReach == 0 && s.Last == 0 && g.records == 0 {
		return nil
	}
	return []GroupState{s}
}

// reportLost reports that a Raft replica is missing acknowledged writes or votes, which cannot be
// repaired locally.
func (in *inspection) reportLost(g *groupCheck, err error) {
	f := Finding{Severity: SevDamaged, File: in.file(logDir), Group: g.Group, What: err.Error(), Advice: rejoinAdvice}
	if !in.hadPeers() {
		f.Advice = "restore the missing snapshots or log segments from a copy, if there is one"
	} else if g.recovery.Corruption != nil {
		if _, only := g.recovery.Corruption.OnlySnapshotLost(); only {
			f.Advice = replaceReplicaAdvice
		}
	}
	in.add(f)
}

// reportBadSnapshots reports the group's invalid snapshots, and plans to move the corrupt ones to
// damaged/. complete indicates that the group can be recovered without them, in which case no data
// is lost.
func (in *inspection) reportBadSnapshots(g *groupCheck, complete bool) error {
	for _, p := range g.Problems {
		f := Finding{Severity: SevDamaged, File: p.Path, Group: g.Group, What: p.Err.Error()}
		if fileErr, ok := errors.AsType[*snapshot.FileError](p.Err); ok {
			f.Offset = fileErr.Offset
			f.What = fmt.Sprintf("%v: %s", fileErr.Kind, fileErr.Reason)
		}
		if !errors.Is(p.Err, snapshot.ErrCorrupt) {
			f.Advice = "move the file out of the directory if it does not belong here"
			if errors.Is(p.Err, snapshot.ErrVersion) {
				f.Advice = useNewerVersion
			}
			in.add(f)
			continue
		}
		if complete {
			f.Severity = SevWarning
			// File names sort by index, so the corrupt snapshot is newer than the one in use.
			if p.Path > g.Path {
				f.What += "; the previous snapshot and the log replace it"
			}
		}
		f.Repair = []string{"move it to " + damagedDir + "/"}
		in.add(f, in.moveAside(p.Path))
	}
	if complete {
		return nil
	}
	// Snapshots that were set aside earlier show that the group once had more data. The repair
	// gives up that data, so they must be moved too.
	return in.moveBadFiles(g.Group)
}

// moveBadFiles plans to move the group's *.bad snapshot files to damaged/, so that the next startup
// does not require the group to reach their indexes.
func (in *inspection) moveBadFiles(group uint32) error {
	names, err := in.fs.List(in.file(snapshotsDir))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	// The part of a snapshot's name up to the first dash identifies its group.
	prefix := strings.SplitAfter(snapshot.FileName(group, 0), "-")[0]
	for _, name := range names {
		if strings.HasPrefix(name, prefix) && strings.Contains(name, ".bad") {
			path := in.file(snapshotsDir, name)
			in.add(Finding{
				Severity: SevDamaged,
				File:     path,
				Group:    group,
				What:     "moved aside earlier because it was corrupt, and no later snapshot replaces it",
				Repair:   []string{"move it to " + damagedDir + "/"},
			}, in.moveAside(path))
		}
	}
	return nil
}

// reportGap reports that some of the group's records are missing between its snapshot and the rest
// of its log. Only a server can apply records, so the repair cannot use even the records before the
// gap. It reverts the group to its snapshot.
func (in *inspection) reportGap(g *groupCheck) {
	id := g.Group
	from := g.Meta.Index
	to := max(g.last, g.recovery.MustReach)
	in.add(Finding{
		Severity: SevDamaged, File: in.file(logDir), Group: id, What: g.recovery.Gap().Error(),
		Repair: []string{
			fmt.Sprintf("write a snapshot of group %d with the state as of index %d, and label it as index "+
				"%d, so that a server skips the records that it cannot apply",
				id, from, to),
		},
		Lost: fmt.Sprintf(
			"group %d: writes %d to %d; %d records starting at index %d stay in the log until it is truncated",
			id, from+1, to, g.unusable, g.gapAt),
		Advice: "restore the missing snapshots or log segments from a copy if you have one, so that " +
			"nothing is lost; otherwise make a copy of the directory before repairing it",
	}, in.rebase(g, to))
}

// reportBehind reports that the group's snapshot and log have no gap, but end before an index that
// the group is known to have reached.
func (in *inspection) reportBehind(g *groupCheck) {
	id := g.Group
	reached := g.recovery.Applied()
	mustReach := g.recovery.MustReach
	in.add(Finding{
		Severity: SevDamaged, Group: id,
		What: fmt.Sprintf("group %d: snapshots and log reach index %d, but the group is known to have reached %d",
			id, reached, mustReach),
		Repair: []string{fmt.Sprintf("accept the state at index %d as the newest", reached)},
		Lost:   fmt.Sprintf("group %d: writes %d to at least %d", id, reached+1, mustReach),
		Advice: "restore the missing snapshots or log segments from a copy if you have one, so that nothing is lost",
	}, func(vfs.FS) error { return nil }) // the actual steps are planned by checkContinuity
}

// lowerWatermarks rewrites FLOORS so that no group's low watermark exceeds the index that the group
// can recover.
func (in *inspection) lowerWatermarks(fs vfs.FS) error {
	next := in.watermarks
	next.byGroup = maps.Clone(next.byGroup)
	for id, mark := range next.byGroup {
		// A group with a gap keeps its watermark, because its repair writes a snapshot at or above
		// that index (see reportGap).
		if g := in.group(id); g != nil && g.recovery.Gap() == nil {
			next.byGroup[id] = min(mark, g.recovery.Applied())
		}
	}
	return vfs.ReplaceFile(fs, in.file(watermarksFile), next.encode())
}

// moveAside returns a step that moves a file to damaged/.
func (in *inspection) moveAside(path string) step {
	return func(fs vfs.FS) error { return moveToDamaged(fs, in.dir, path) }
}
