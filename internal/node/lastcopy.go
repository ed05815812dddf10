package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements disaster recovery ("vega-server recover"). When a cluster has permanently
// lost its quorum, RecoverLastCopy builds a new single-node cluster from the data directories that
// survive. lastcopy_read.go reads those directories, package salvage chooses a replica of each
// partition, and lastcopy_write.go writes the new directory.

// LastCopyPaths specifies what RecoverLastCopy reads and writes.
type LastCopyPaths struct {
	From   []string  // directories of stopped nodes from one cluster
	Prefer []string  // members of From that win a conflict, in priority order
	To     string    // directory for the new cluster's node; empty for a dry run
	Drop   []EntryID // log entries to leave out
}

// LastCopy is the report from RecoverLastCopy. It describes the data that survives from a cluster
// that has permanently lost its quorum.
type LastCopy struct {
	Sources    []*LastCopySource
	Cluster    string
	Partitions int
	Keys       int64
	Missing    []int // partitions with no surviving replica; their data is lost
	Behind     []int // partitions that may have lost recent writes
	Torn       []int // partitions missing their part of a committed transaction
	Dropped    []DroppedEntry

	// CommittedBatches and DroppedBatches count the unfinished cross-partition transactions that
	// recovery committed and discarded. A discarded transaction may have been committed by nodes
	// that did not survive.
	CommittedBatches, DroppedBatches int

	Unconfirmed int    // writes that were retained but may not have been committed
	Users       string // ACL file; if empty, the new node uses its configured users
	MetaFrom    string // source of the newest users, settings and functions, if any
	MetaBehind  bool   // whether recent changes to them may be lost
	NewCluster  string // ID of the new cluster; empty if nothing was written

	MinReplicas int // MinReplicas of the old cluster, or 0 if unknown; the new one uses 1
}

// LastCopySource describes one of the directories that RecoverLastCopy read.
type LastCopySource struct {
	Path       string
	Node       string  // node name, as returned by metagroup.Replica.NameOf
	Supplies   []int   // partitions taken from this directory
	Corruption []error // errors for data that could be read only in part

	dir      *datadir.Dir
	readOnly vfs.FS
	drop     []EntryID
	dropped  []DroppedEntry // set by load
}

// RecoverLastCopy creates the data directory for a new single-node cluster by combining the newest
// data from several old directories, as described in package salvage. The old directories are not
// modified. The new directory contains the keys, the client sessions, and the cluster's settings,
// users and functions. All key versions are raised, because clients may have seen the versions of
// writes that are lost. o.Dir is ignored.
//
// To limit memory use, only one directory is loaded at a time. Each directory is therefore read
// once to make the plan, and a second time if it supplies data.
func RecoverLastCopy(ctx context.Context, o Options, paths LastCopyPaths) (*LastCopy, error) {
	o = withDefaults(o)
	if err := paths.check(o.FS); err != nil {
		return nil, err
	}
	report := &LastCopy{}
	for _, path := range paths.From {
		dir, readOnly, err := datadir.OpenCopy(o.FS, path)
		switch {
		case errors.Is(err, datadir.ErrInUse):
			return nil, fmt.Errorf("%s is %w: stop all nodes of the old cluster first", path, datadir.ErrInUse)
		case errors.Is(err, datadir.ErrForeign):
			return nil, fmt.Errorf("%s is not a VegaDB data directory: specify the --data-dir of each node", path)
		case err != nil:
			return nil, err
		}
		defer dir.Close()
		source := &LastCopySource{Path: path, dir: dir, readOnly: readOnly, drop: paths.Drop}
		report.Sources = append(report.Sources, source)
		if first := report.Sources[0]; dir.Cluster != first.dir.Cluster {
			return nil, fmt.Errorf("%s and %s belong to different clusters, %.8s and %.8s: specify "+
				"directories from only one cluster",
				first.Path, path, first.dir.Cluster, dir.Cluster)
		}
	}
	// Read each directory to find out which replicas it contains, and choose among them.
	var dirs []*salvage.Directory
	var versions wire.VersionMark
	for _, source := range report.Sources {
		err := source.load(ctx, o, func(r *recovery, found *salvage.Directory) error {
			dirs = append(dirs, found)
			r.advanceMark(&versions)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	plan, err := salvage.Choose(report.Sources[0].dir.Partitions, dirs, paths.Prefer)
	if err != nil {
		return nil, err
	}
	for _, source := range report.Sources {
		// Without its users, the new cluster would accept any client.
		if plan.State() == nil && len(source.Corruption) > 0 {
			return nil, fmt.Errorf("the users and settings in %s cannot be read; add the directory of another node: %w",
				source.Path, source.Corruption[0])
		}
	}
	report.describe(plan, dirs)
	if err := report.describeDropped(plan, paths.Drop); err != nil {
		return nil, err
	}

	w := lastCopyWriter{opts: o, plan: plan, report: report}
	w.versionOffset, err = versions.NextOffset(o.Clock())
	if err != nil {
		return nil, err
	}
	if paths.To == "" {
		return report, w.copyAll(ctx)
	}
	if err := w.create(ctx, paths.tempPath()); err != nil {
		return nil, err
	}
	to := filepath.Clean(paths.To)
	return report, errors.Join(o.FS.Rename(paths.tempPath(), to), o.FS.SyncDir(filepath.Dir(to)))
}

// tempPath returns the temporary name that the new directory has until it is complete. This
// prevents a node from starting with partial data.
func (p LastCopyPaths) tempPath() string { return filepath.Clean(p.To) + ".unfinished" }

// check verifies that the sources are distinct, that every preferred path is a source, and that the
// destination neither exists nor is inside a source.
func (p LastCopyPaths) check(fs vfs.FS) error {
	for _, path := range p.Prefer {
		if !slices.Contains(p.From, path) {
			return fmt.Errorf("--prefer %s: must be one of %s", path, strings.Join(p.From, ", "))
		}
	}
	for i, path := range p.From {
		if slices.ContainsFunc(p.From[:i], func(other string) bool { return realPath(other) == realPath(path) }) {
			return fmt.Errorf("%s is listed twice", path)
		}
		if p.To != "" && strings.HasPrefix(realPath(p.To), realPath(path)+string(filepath.Separator)) {
			return fmt.Errorf("%s is inside %s, which must not be modified: choose a directory elsewhere", p.To, path)
		}
	}
	if p.To == "" {
		return nil
	}
	for _, path := range []string{p.To, p.tempPath()} {
		if _, err := fs.Stat(path); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(err, fmt.Errorf("%s exists: choose a new directory, or remove it", path))
		}
	}
	return nil
}

// realPath returns the absolute form of path, with symbolic links resolved in the portion that
// exists.
func realPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(realPath(parent), filepath.Base(path))
	}
	return path
}

// describe fills in the fields that are derived from the plan. dirs must be in the same order as
// c.Sources.
func (c *LastCopy) describe(plan *salvage.Plan, dirs []*salvage.Directory) {
	c.Cluster = c.Sources[0].dir.Cluster.String()
	c.Partitions = len(plan.Partitions)
	c.Torn = plan.Torn()
	c.Unconfirmed = plan.Unconfirmed()
	for number, choice := range plan.Partitions {
		if choice.Copy == nil {
			c.Missing = append(c.Missing, number)
			continue
		}
		source := c.Sources[slices.Index(dirs, choice.Dir)]
		source.Supplies = append(source.Supplies, number)
		if choice.Behind {
			c.Behind = append(c.Behind, number)
		}
	}
	for _, commit := range plan.Commits {
		if commit {
			c.CommittedBatches++
		} else {
			c.DroppedBatches++
		}
	}
	if state := plan.State(); state != nil {
		c.Users = state.UsersDoc
		c.MinReplicas = state.MinReplicas()
		c.MetaFrom = plan.Meta.Dir.Path
		c.MetaBehind = plan.Meta.Behind
	}
}
