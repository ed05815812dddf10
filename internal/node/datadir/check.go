package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Check reads everything in a data directory and reports whether a server could start on it without
// losing data. It does not modify the directory. Problems with the data are described in the
// report. An error means that the check could not be performed, because the directory does not
// exist, a server is running on it, or the disk is failing.
//
// Check does not apply any log entries. To run a node's whole recovery as well, use node.Check.
func Check(fs vfs.FS, dir string) (Report, error) {
	return Repair(fs, dir, Options{})
}

// An inspection holds the state of one check. It reads the directory through a readOnly file
// system, collects its findings in report, and builds the plan that Repair executes.
//
// The check follows the order of a node's startup. It reads the manifest, then the FLOORS file,
// which holds the index that each group (a partition or the meta group) is known to have reached,
// then the snapshots and the log. Finally it verifies that each group's snapshot and log fit
// together. These steps explain the problems and plan their repair, but they do not decide whether a
// server starts. That is left to the code that a starting server runs (see rehearse).
type inspection struct {
	fs         vfs.FS
	dir        string
	report     Report
	manifest   Manifest
	watermarks watermarks
	checkpoint Checkpoint
	inUse      bool          // whether the log has been used: see logUsed
	groups     []*groupCheck // indexed by group: the meta group, then the partitions
	plan       []step

	hasWatermarks bool // whether FLOORS exists and is valid
}

// A step is one change that Repair makes to the directory.
type step func(fs vfs.FS) error

// add records a finding together with the steps that repair it. A finding that is more serious than
// a warning and has no steps cannot be repaired, and marks the directory as not startable.
func (in *inspection) add(f Finding, steps ...step) {
	if f.Severity != Note && f.Severity != SevWarning && len(steps) == 0 {
		in.report.Startable = false
	}
	if f.Severity == SevDamaged {
		in.report.Verdict = Damaged
	} else if f.Severity == SevRepairable && in.report.Verdict == OK {
		in.report.Verdict = Repairable
	}
	in.report.Findings = append(in.report.Findings, f)
	in.plan = append(in.plan, steps...)
}

// note records a finding that requires no action.
func (in *inspection) note(path, what string) {
	in.add(Finding{Severity: Note, File: path, What: what})
}

// warn reports corruption in a file that a server does not need, and the consequence.
func (in *inspection) warn(path string, err error, consequence string) {
	in.add(Finding{Severity: SevWarning, File: path, What: fmt.Sprintf("%v; %s", err, consequence)})
}

// addUnusable reports a file that this version can neither read nor repair.
func (in *inspection) addUnusable(path string, err error, advice string) {
	in.add(Finding{Severity: SevDamaged, File: path, What: err.Error(), Advice: advice})
}

// useNewerVersion is the advice for a file in an unknown format.
const useNewerVersion = "use the version of VegaDB that wrote it, or a later one"

// inspect checks the whole directory. fs must be read-only.
func inspect(fs vfs.FS, dir string, o Options) (*inspection, error) {
	in := &inspection{
		fs:  fs,
		dir: dir,
		report: Report{
			Dir: dir, Verdict: OK, Startable: true, // until add records a problem
			Snapshots: []SnapshotState{}, Groups: []GroupState{}, Findings: []Finding{},
		},
	}
	if _, err := fs.List(dir); err != nil {
		return nil, inDir(dir, err)
	}
	valid, err := in.checkManifest()
	if err != nil {
		return nil, err
	}
	if !valid {
		in.report.Starts = in.report.Verdict == OK
		return in, nil
	}
	for _, check := range []func() error{
		in.readWatermarks, in.checkSnapshots, in.checkLog, in.checkContinuity, in.checkChangeLog, in.checkOtherFiles,
	} {
		if err := check(); err != nil {
			return nil, inDir(dir, err)
		}
	}
	in.rehearse(o)
	return in, nil
}

// rehearse opens and recovers the directory with the same code as a starting server. If that fails
// for a reason that no finding explains, it reports the server's own error.
func (in *inspection) rehearse(o Options) {
	d, err := openReadOnly(in.fs, in.dir)
	if err == nil {
		err = ErrNotRehearsed
		if o.Rehearse != nil {
			err = o.Rehearse(d, copyFS{d.fs})
		}
	}
	if errors.Is(err, ErrNotRehearsed) {
		in.report.Starts = in.report.Verdict == OK
		return
	}
	in.report.Starts = err == nil
	// No repair can complete an import, whatever else is wrong.
	if (err != nil && in.report.Verdict == OK) || errors.Is(err, ErrImport) {
		in.add(Finding{Severity: SevDamaged, What: "a server does not start: " + err.Error()})
	}
}

// files returns a Dir through which the inspection can read the small state files.
func (in *inspection) files() *Dir { return &Dir{fs: in.fs, path: in.dir} }

func (in *inspection) file(elem ...string) string {
	return filepath.Join(append([]string{in.dir}, elem...)...)
}

// checkManifest reads the manifest, which holds the node's identity, and reports whether it is
// valid. Nothing else can be checked without it.
func (in *inspection) checkManifest() (valid bool, err error) {
	const restore = "restore " + manifestFile + " from a copy of this directory"
	path := in.file(manifestFile)
	exists, err := Exists(in.fs, in.dir)
	if err != nil {
		in.addUnusable(path, err, restore+", or specify the correct directory")
		return false, nil
	}
	if !exists {
		in.note("", "the directory contains no data; a server would create a new node in it")
		return false, nil
	}
	m, err := readManifest(in.fs, path)
	switch {
	case errors.Is(err, ErrNewerFormat):
		in.addUnusable(path, err, useNewerVersion)
		return false, nil
	case errors.Is(err, ErrCorrupt):
		in.addUnusable(path, err, restore+"; the file never changes, so any copy will do")
		return false, nil
	case err != nil:
		return false, inDir(in.dir, err)
	}
	in.manifest = m
	in.report.Node = m.Node.String()
	in.report.Cluster = m.Cluster.String()
	in.report.Partitions = m.Partitions
	return true, nil
}

// readWatermarks reads the CHECKPOINT and FLOORS files. A corrupt FLOORS file can be repaired without
// losing data.
func (in *inspection) readWatermarks() (err error) {
	in.inUse, err = logUsed(in.fs, in.dir)
	if err != nil {
		return err
	}
	_ = in.files().Load(checkpointFile, &in.checkpoint) // checkOtherFiles reports the error
	path := in.file(watermarksFile)
	in.watermarks, in.hasWatermarks, err = readWatermarks(in.fs, path)
	in.hasWatermarks = in.hasWatermarks && err == nil
	switch {
	case errors.Is(err, ErrNewerFormat):
		in.addUnusable(path, err, useNewerVersion)
	case errors.Is(err, ErrCorrupt):
		in.add(Finding{
			Severity: SevRepairable, File: path, What: err.Error(),
			Repair: []string{"move it to " + damagedDir + "/; the next snapshot recreates it"},
		}, in.moveAside(path), in.markHadPeers)
	case err != nil:
		return err
	}
	return nil
}

// checkSnapshots verifies every snapshot file and finds the newest valid snapshot of each group.
func (in *inspection) checkSnapshots() error {
	dir := in.file(snapshotsDir)
	// Splits may have added partitions beyond the directory's initial count.
	ids := make([]uint32, 1+ring.MaxPartitionsFor(in.manifest.Partitions))
	for i := range ids {
		ids[i] = uint32(i)
	}
	if _, err := in.fs.List(dir); errors.Is(err, os.ErrNotExist) {
		in.note(dir, "the directory is missing; a server would create it")
		for _, id := range ids {
			in.groups = append(in.groups, &groupCheck{Loaded: snapshot.Loaded{Group: id}})
		}
		return nil
	}
	chosen, err := snapshot.Choose(in.fs, dir, ids)
	if err != nil {
		return err
	}
	for _, c := range chosen {
		g := &groupCheck{Loaded: snapshot.Loaded{Group: c.Group, MustReach: c.MustReach, Bad: c.Bad}}
		in.groups = append(in.groups, g)
		for _, file := range c.Files {
			info, err := snapshot.Verify(in.fs, file.Path)
			if err == nil {
				err = in.checkOwner(info)
			}
			in.recordSnapshot(file, info, err)
			if err != nil {
				g.Bad = max(g.Bad, file.Index)
				g.Problems = append(g.Problems, snapshot.Problem{Path: file.Path, Err: err})
				// The files are listed newest first, so the first valid one is the snapshot that a
				// server would load.
			} else if g.Path == "" {
				g.Meta = info.Meta
				g.Path = info.Path
			}
		}
	}
	return nil
}

// checkOwner returns an error if an otherwise valid snapshot belongs to a different cluster than
// this directory.
func (in *inspection) checkOwner(info snapshot.Info) error {
	m := &in.manifest
	if info.Cluster == m.Cluster && info.Partitions == uint32(m.Partitions) {
		return nil
	}
	// Offset 40 is the position of the partition count in the snapshot's header.
	return &snapshot.FileError{Path: info.Path, Offset: 40, Kind: snapshot.ErrForeign,
		Reason: fmt.Sprintf("it belongs to cluster %x with %d partitions", info.Cluster, info.Partitions)}
}

// recordSnapshot adds a snapshot file to the report. info and err are the result of verifying it.
func (in *inspection) recordSnapshot(file, info snapshot.Info, err error) {
	s := SnapshotState{File: file.Path, Group: file.Group, Index: file.Index}
	if err != nil {
		s.Error = err.Error()
	} else {
		s.Bytes = info.Bytes
		s.Entries = info.Entries
		s.Created = time.UnixMilli(info.Created).UTC()
	}
	in.report.Snapshots = append(in.report.Snapshots, s)
}

// checkChangeLog verifies the change log's sealed files and base snapshots, which a server reads
// only on request.
func (in *inspection) checkChangeLog() error {
	const consequence = "no data is lost, but undo and the change feed cannot use this file"
	names, err := in.fs.List(in.file(changeLogDir))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		in.warn(in.file(changeLogDir), err, consequence)
	}
	for _, name := range names {
		path := in.file(changeLogDir, name)
		var err error
		if parsed, ok := changelog.ParseFileName(name); ok && parsed.Sealed() {
			err = verifyChanges(in.fs, path, parsed)
		} else if _, _, isBase := snapshot.ParseName(name); isBase {
			_, err = snapshot.Verify(in.fs, path)
		}
		if err != nil {
			in.warn(path, err, consequence)
		}
	}
	return nil
}

// verifyChanges reads a sealed change log file up to the last index in its name.
func verifyChanges(fs vfs.FS, path string, name changelog.FileName) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	err = cmp.Or(err, changelog.CheckHeader(f, name.Partition))
	var page changelog.Page
	for offset := int64(changelog.HeaderBytes); err == nil && page.Last < name.Last; {
		page, offset, err = changelog.ReadBlock(f, offset, size)
	}
	return err
}

// checkOtherFiles reports files that VegaDB does not recognize, unfinished files, files that were
// moved aside earlier, and small files that are corrupt. None of them prevents a startup.
func (in *inspection) checkOtherFiles() error {
	names, err := in.fs.List(in.dir)
	if err != nil {
		return err
	}
	corrupt := in.files().CorruptHints()
	if _, err := in.files().Dictionary(); err != nil && !errors.Is(err, os.ErrNotExist) {
		corrupt[in.file(dictionaryFile)] = err
	}
	for _, path := range slices.Sorted(maps.Keys(corrupt)) {
		in.warn(path, corrupt[path], "no data is lost")
	}
	for _, name := range names {
		if !slices.Contains(slices.Concat(hintFiles, otherFiles), strings.TrimSuffix(name, ".tmp")) {
			in.note(in.file(name), "not a VegaDB file; ignored")
		}
	}
	if kept, err := in.fs.List(in.file(damagedDir)); err == nil && len(kept) > 0 {
		in.note(in.file(damagedDir), fmt.Sprintf("%d corrupt files: %s; a server stops adding files here "+
			"at %d; remove them when you no longer need them", len(kept), abbreviate(kept), MaxDamaged))
	}
	for _, sub := range []string{logDir, snapshotsDir} {
		names, err := in.fs.List(in.file(sub))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, name := range names {
			path := in.file(sub, name)
			switch {
			case strings.Contains(name, ".bad"), strings.HasSuffix(name, ".cut"):
				in.note(path, "moved aside earlier because it was corrupt; remove it when you no longer need it")
			case strings.HasSuffix(name, ".tmp"):
				in.note(path, "unfinished; a server removes it at startup")
			}
		}
	}
	return nil
}

// abbreviate joins the first few names with commas, and adds an ellipsis if there are more.
func abbreviate(names []string) string {
	const maxNames = 4
	if len(names) > maxNames {
		return strings.Join(names[:maxNames], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}

// rebase returns a step that rewrites the group's newest valid snapshot as a snapshot at the index
// at. Recovery then skips all log records up to that index.
func (in *inspection) rebase(g *groupCheck, at uint64) step {
	m := snapshot.Meta{
		Group: g.Group, Index: at, Term: max(g.term, g.Meta.Term), Timestamp: g.Meta.Timestamp,
		Partitions: uint32(in.manifest.Partitions), Cluster: in.manifest.Cluster,
	}
	return func(fs vfs.FS) error {
		_, err := snapshot.Rebase(context.Background(), fs, in.file(snapshotsDir), g.Path, m)
		return err
	}
}
