package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// Check reads everything in a data directory and reports whether a server would start on it without missing
// data. It changes nothing. The error means that the check was not possible: the directory does not exist,
// a server is running, or the disk fails.
func Check(fs vfs.FS, dir string) (Report, error) {
	return Repair(fs, dir, Options{})
}

// inspection is one check in progress. It accesses the directory through readOnly.
type inspection struct {
	fs         vfs.FS
	dir        string
	report     Report
	manifest   Manifest
	watermarks watermarks
	inUse      bool          // the log has been used: FLOORS or a snapshot exists
	groups     []*groupCheck // by group number: the meta group, then the partitions
	plan       []step
	stuck      bool // there is a problem that Repair cannot solve
}

// step is one change that Repair makes.
type step func(fs vfs.FS) error

// add adds a finding with the steps that repair it. If a finding is more than a note and has no steps,
// Repair cannot solve it.
func (in *inspection) add(f Finding, steps ...step) {
	if f.Severity != Note && len(steps) == 0 {
		in.stuck = true
	}
	in.report.Findings = append(in.report.Findings, f)
	in.plan = append(in.plan, steps...)
}

// addNewerFormat reports a file that this program cannot judge, and so must not repair.
func (in *inspection) addNewerFormat(path string, err error) {
	in.add(Finding{
		Severity: SevDamaged,
		File:     path,
		What:     err.Error(),
		Advice:   "use the version of VegaDB that wrote it, or a later one",
	})
}

// inspect checks the whole directory. fs must be read-only.
func inspect(fs vfs.FS, dir string) (*inspection, error) {
	in := &inspection{
		fs:     fs,
		dir:    dir,
		report: Report{Dir: dir, Snapshots: []SnapshotState{}, Groups: []GroupState{}, Findings: []Finding{}},
	}
	if _, err := fs.List(dir); err != nil {
		return nil, fmt.Errorf("data directory %s: %w", dir, err)
	}
	known, err := in.identity()
	if err != nil {
		return nil, err
	}
	if known {
		for _, look := range []func() error{in.readWatermarks, in.snapshots, in.log, in.joins, in.unknownFiles} {
			if err := look(); err != nil {
				return nil, fmt.Errorf("data directory %s: %w", dir, err)
			}
		}
	}
	in.judge()
	return in, nil
}

func (in *inspection) file(elem ...string) string {
	return filepath.Join(append([]string{in.dir}, elem...)...)
}

func (in *inspection) judge() {
	r := &in.report
	r.Verdict = OK
	r.Startable = !in.stuck
	for _, f := range r.Findings {
		switch f.Severity {
		case SevDamaged:
			r.Verdict = Damaged
		case SevRepairable:
			if r.Verdict == OK {
				r.Verdict = Repairable
			}
		}
	}
}

// identity reads the manifest. Without a manifest nothing else can be checked.
func (in *inspection) identity() (known bool, err error) {
	path := in.file(manifestFile)
	if exists, err := holdsData(in.fs, in.dir); err != nil {
		in.add(Finding{
			Severity: SevDamaged,
			File:     path,
			What:     err.Error(),
			Advice:   "restore " + manifestFile + " from a copy of this directory, or name the right directory",
		})
		return false, nil
	} else if !exists {
		in.add(Finding{Severity: Note, What: "the directory has no data; a server would create a new node in it"})
		return false, nil
	}
	m, err := readManifest(in.fs, path)
	switch {
	case errors.Is(err, ErrNewerFormat):
		in.addNewerFormat(path, err)
		return false, nil
	case errors.Is(err, ErrDamaged):
		in.add(Finding{
			Severity: SevDamaged,
			File:     path,
			What:     err.Error(),
			Advice: "restore " + manifestFile +
				" from a copy of this directory; the file never changes, so any copy is correct",
		})
		return false, nil
	case err != nil:
		return false, fmt.Errorf("data directory %s: %w", in.dir, err)
	}
	in.manifest = m
	in.report.Node = m.Node.String()
	in.report.Cluster = m.Cluster.String()
	in.report.Partitions = m.Partitions
	return true, nil
}

func (in *inspection) readWatermarks() error {
	path := in.file(watermarksFile)
	watermarks, inUse, err := readWatermarks(in.fs, path)
	switch {
	case errors.Is(err, ErrNewerFormat):
		in.addNewerFormat(path, err)
	case errors.Is(err, ErrDamaged):
		in.add(Finding{
			Severity: SevRepairable, File: path, What: err.Error(),
			Repair: []string{"move it to " + damagedDir + "/; the next snapshot makes a new one"},
		}, in.moveAside(path), in.markHadPeers)
	case err != nil:
		return err
	}
	in.watermarks = watermarks
	in.inUse = inUse
	return nil
}

// snapshots verifies every snapshot file and finds the newest of each group.
func (in *inspection) snapshots() error {
	dir := in.file(snapshotsDir)
	// splits may have made more than the directory began with
	ids := make([]uint32, 1+ring.MaxPartitionsFor(in.manifest.Partitions))
	for i := range ids {
		ids[i] = uint32(i)
	}
	if _, err := in.fs.List(dir); errors.Is(err, os.ErrNotExist) {
		in.add(Finding{Severity: Note, File: dir, What: "the directory is missing; a server would create it"})
		for _, id := range ids {
			in.groups = append(in.groups, &groupCheck{loaded: snapshot.Loaded{Group: id}})
		}
		return nil
	}
	chosen, err := snapshot.Choose(in.fs, dir, ids)
	if err != nil {
		return err
	}
	for _, c := range chosen {
		g := &groupCheck{loaded: snapshot.Loaded{Group: c.Group, MustReach: c.MustReach, Bad: c.Bad}}
		in.groups = append(in.groups, g)
		for _, file := range c.Files {
			info, err := snapshot.Verify(in.fs, file.Path)
			if err == nil {
				err = in.ours(info)
			}
			in.noteSnapshot(file, info, err)
			in.inUse = true
			if err == nil && g.loaded.Path == "" {
				g.loaded.Meta = info.Meta
				g.loaded.Path = info.Path
			}
			if err != nil {
				g.loaded.Bad = max(g.loaded.Bad, file.Index)
				g.loaded.Problems = append(g.loaded.Problems, snapshot.Problem{Path: file.Path, Err: err})
			}
		}
	}
	return nil
}

// ours returns an error if a valid snapshot does not belong to this directory.
func (in *inspection) ours(info snapshot.Info) error {
	m := &in.manifest
	if info.Cluster == m.Cluster && info.Partitions == uint32(m.Partitions) {
		return nil
	}
	return &snapshot.FileError{Path: info.Path, Offset: 40, Kind: snapshot.ErrForeign,
		Reason: fmt.Sprintf("it is of cluster %x with %d partitions", info.Cluster, info.Partitions)}
}

func (in *inspection) noteSnapshot(file, info snapshot.Info, err error) {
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

// unknownFiles reports unknown files, and files that earlier repairs have moved aside.
func (in *inspection) unknownFiles() error {
	names, err := in.fs.List(in.dir)
	if err != nil {
		return err
	}
	ours := []string{
		manifestFile, lockFile, watermarksFile, logDir, snapshotsDir, sideloadDir, changeLogDir,
		damagedDir, redisFile, usersFile, operatorFile, StartsFile, JoiningFile, haltedFile,
	}
	if _, err := (&Dir{fs: in.fs, path: in.dir}).UsersRecord(); err != nil {
		in.add(Finding{Severity: Note, File: in.file(usersFile),
			What: "damaged; no data is lost, but an edit of the users file needs ACL LOAD"})
	}
	for _, name := range names {
		if !slices.Contains(ours, strings.TrimSuffix(name, ".tmp")) {
			in.add(Finding{Severity: Note, File: in.file(name), What: "not a file of VegaDB; ignored"})
		}
	}
	if kept, err := in.fs.List(in.file(damagedDir)); err == nil && len(kept) > 0 {
		in.add(Finding{
			Severity: Note,
			File:     in.file(damagedDir),
			What: fmt.Sprintf("%d damaged files: %s; a server adds files until there are %d; "+
				"remove them when you no longer need them",
				len(kept), someOf(kept), MaxDamaged),
		})
	}
	for _, sub := range []string{logDir, snapshotsDir} {
		names, err := in.fs.List(in.file(sub))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		for _, name := range names {
			switch {
			case strings.Contains(name, ".bad"), strings.HasSuffix(name, ".cut"):
				in.add(Finding{
					Severity: Note,
					File:     in.file(sub, name),
					What:     "moved aside earlier because it was damaged; remove it when you no longer need it",
				})
			case strings.HasSuffix(name, ".tmp"):
				in.add(Finding{
					Severity: Note,
					File:     in.file(sub, name),
					What:     "unfinished; a server removes it at start",
				})
			}
		}
	}
	return nil
}

// someOf returns a short list of names.
func someOf(names []string) string {
	const few = 4
	if len(names) > few {
		return strings.Join(names[:few], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}

// rebase returns the step that declares a group's state to be the state at the index `at`.
func (in *inspection) rebase(g *groupCheck, at uint64) step {
	m := snapshot.Meta{
		Group: g.id(), Index: at, Term: max(g.term, g.loaded.Meta.Term), Timestamp: g.loaded.Meta.Timestamp,
		Partitions: uint32(in.manifest.Partitions), Cluster: in.manifest.Cluster,
	}
	return func(fs vfs.FS) error {
		_, err := snapshot.Rebase(context.Background(), fs, in.file(snapshotsDir), g.loaded.Path, m)
		return err
	}
}
