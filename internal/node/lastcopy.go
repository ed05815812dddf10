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
)

// LastCopyPaths are the data directories of RecoverLastCopy.
type LastCopyPaths struct {
	From   []string // of stopped nodes of one cluster
	Prefer []string // those of From that win a contradiction, in this order
	To     string   // of the only node of the new cluster; "": write nothing
}

// LastCopy describes the data that is left of a cluster that has permanently lost its majority.
type LastCopy struct {
	Sources    []*LastCopySource
	Cluster    string
	Partitions int
	Keys       int64
	Missing    []int // partitions without a copy: their data is lost
	Behind     []int // partitions whose latest writes may be lost: see salvage.Choice
	Torn       []int // see salvage.Plan.Torn

	// CommittedBatches and DroppedBatches count the pending transactions across partitions that recovery has
	// committed and dropped. Other nodes may have committed a dropped one.
	CommittedBatches, DroppedBatches int

	Unconfirmed int    // number of writes that may not have been committed; they are kept
	Users       string // an ACL file; "": the first start takes the users from its settings
	MetaFrom    string // the directory with the newest users, settings and functions; "": none
	MetaBehind  bool   // their latest changes may be lost
	NewCluster  string // "": nothing was written

	MinReplicas int // of the old cluster; 0: unknown. The new cluster has 1
}

// LastCopySource is one of the directories of a LastCopy.
type LastCopySource struct {
	Path     string
	Node     string  // its name, as in metagroup.Replica.NameOf
	Supplies []int   // the partitions that are taken from it
	Damage   []error // what could be read only in part

	dir      *datadir.Dir
	readOnly vfs.FS
}

// RecoverLastCopy joins the newest data of several directories, as package salvage describes, and does not change
// them. The new directory gets the entries with their versions, the sessions of clients, and the cluster's
// settings, users and functions. o.Dir is not used.
//
// Only one directory is in memory at a time. So each is read once for the plan, and again if it supplies data.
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
			return nil, fmt.Errorf("%s is not a VegaDB data directory: name the --data-dir of each node", path)
		case err != nil:
			return nil, err
		}
		defer dir.Close()
		report.Sources = append(report.Sources, &LastCopySource{Path: path, dir: dir, readOnly: readOnly})
		if first := report.Sources[0]; dir.Cluster != first.dir.Cluster {
			return nil, fmt.Errorf("%s and %s belong to different clusters, %.8s and %.8s: name directories of only one",
				first.Path, path, first.dir.Cluster, dir.Cluster)
		}
	}
	var dirs []*salvage.Directory
	for _, source := range report.Sources {
		err := source.load(ctx, o, func(_ *recovery, found *salvage.Directory) error {
			dirs = append(dirs, found)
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
		if plan.State() == nil && len(source.Damage) > 0 { // the new cluster would let everybody in
			return nil, fmt.Errorf("the users and settings in %s cannot be read; add the directory of another node: %w",
				source.Path, source.Damage[0])
		}
	}
	report.describe(plan, dirs)

	w := lastCopyWriter{opts: o, plan: plan, report: report}
	if paths.To == "" {
		return report, w.copyAll(ctx)
	}
	if err := w.create(ctx, paths.unfinished()); err != nil {
		return nil, err
	}
	to := filepath.Clean(paths.To)
	return report, errors.Join(o.FS.Rename(paths.unfinished(), to), o.FS.SyncDir(filepath.Dir(to)))
}

// unfinished is the name of the new directory until it is complete, so that no node starts on partial data.
func (p LastCopyPaths) unfinished() string { return filepath.Clean(p.To) + ".unfinished" }

func (p LastCopyPaths) check(fs vfs.FS) error {
	for _, path := range p.Prefer {
		if !slices.Contains(p.From, path) {
			return fmt.Errorf("--prefer %s: name one of %s", path, strings.Join(p.From, ", "))
		}
	}
	for i, path := range p.From {
		if slices.ContainsFunc(p.From[:i], func(other string) bool { return realPath(other) == realPath(path) }) {
			return fmt.Errorf("%s is named twice", path)
		}
		if p.To != "" && strings.HasPrefix(realPath(p.To), realPath(path)+string(filepath.Separator)) {
			return fmt.Errorf("%s is inside %s, which must not change: name a directory elsewhere", p.To, path)
		}
	}
	if p.To == "" {
		return nil
	}
	for _, path := range []string{p.To, p.unfinished()} {
		if _, err := fs.Stat(path); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(err, fmt.Errorf("%s exists: name a new directory, or remove it", path))
		}
	}
	return nil
}

// realPath returns an absolute path without symbolic links, as far as the path exists.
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

// describe sets the fields that follow from the plan. dirs are in the order of the sources.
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
