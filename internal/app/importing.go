package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/recovery/archive"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/recovery/undo"
)

// This file opens the source from which a new node imports its initial data (see Config.Import).
// Besides a single snapshot file, the source can be one of two kinds of directory. A backup holds a
// cluster's data as of one moment. An archive is written continuously by a running cluster, and
// holds base copies of the data together with the changes that followed them.

// checkImport returns an error if Config.Import names a location that this binary cannot read.
func (c *Config) checkImport() error {
	if backup.IsObjectURL(c.Import) && c.ObjectStore == nil {
		return errNoObjectStore
	}
	return backup.CheckPlace(c.Import)
}

// An importSource is an opened Config.Import.
type importSource struct {
	importer.Source
	setup backup.Setup
	// setupErr is the reason why an archive's setup cannot be read. The data is usable without it.
	setupErr error
}

// importOpener returns the function for node.Options.OpenImport. It must be called before the node
// is opened.
func (n *Node) importOpener() func(context.Context) (importer.Source, error) {
	partitions := n.cfg.Partitions
	return func(ctx context.Context) (importer.Source, error) {
		src, err := n.cfg.openImport(ctx)
		if err != nil {
			return src.Source, err
		}
		if src.File != nil {
			n.logger.Info("users and cluster settings are not imported, because an RDB file contains none")
			return src.Source, nil
		}
		src.Users, err = n.importUsers(ctx, src.setup, src.setupErr)
		if err == nil && src.setupErr == nil {
			src.Settings = n.importSettings(src.setup, partitions)
		}
		return src.Source, err
	}
}

// openImport opens the source named by Config.Import. The source can be a single file, a backup or
// an archive, and can be stored locally or in object storage. A directory is tried first as a
// backup and then as an archive.
func (c *Config) openImport(ctx context.Context) (src importSource, err error) {
	location := c.Import
	dir := backup.Local(vfs.OS(), filepath.Dir(location))
	// name is the file to import from dir. It is empty if dir itself is the source.
	name := filepath.Base(location)
	if backup.IsObjectURL(location) {
		dir, name, err = c.splitObjectURL(ctx, location)
		if err != nil {
			return src, err
		}
	} else if info, err := os.Stat(location); err == nil && info.IsDir() {
		dir = backup.Local(vfs.OS(), location)
		name = ""
	}
	if name != "" {
		if rdb.HasAppendOnlyName(name) {
			return src, fmt.Errorf("%s: %w", location, rdb.ErrAppendOnly)
		}
		f, err := dir.Open(name)
		if !backup.IsObjectURL(location) || !errors.Is(err, os.ErrNotExist) {
			src.File = f
			return src, err
		}
		// A URL can name either an object or a prefix. No such object exists, so treat it as a
		// prefix.
		dir = dir.Sub(name)
	}
	b, err := backup.Open(dir)
	if errors.Is(err, backup.ErrNoBackup) {
		if src, err := c.importArchive(ctx, dir); !errors.Is(err, archive.ErrNoArchive) {
			return src, err
		}
		// The directory is neither a backup nor an archive. It may be a Redis append-only
		// directory, so include the advice for that case.
		err = fmt.Errorf("not a snapshot file, and %w; %w", err, rdb.ErrAppendOnly)
	}
	if err != nil {
		return src, err
	}
	src.Source = importer.Source{
		Load: b.Load, Entries: b.Entries, Bytes: b.Bytes, Libraries: b.LibrarySources(),
		Versions: b.Versions(),
	}
	src.setup = b.Setup
	return src, nil
}

// importArchive opens the archive in dir as an import source that restores the most recent state.
// If the archive holds several timelines (histories that have diverged), Config.ImportTimeline
// selects one.
func (c *Config) importArchive(ctx context.Context, dir backup.Folder) (src importSource, err error) {
	if inBrowser {
		return src, archive.ErrNoArchive
	}
	r, err := archive.Open(ctx, dir, c.ImportTimeline)
	if errors.Is(err, archive.ErrFork) {
		err = fmt.Errorf("%w\nchoose a timeline with --import-timeline", err)
	}
	if err != nil {
		return src, err
	}
	// The plan selects the base copy and the changes that together produce the latest state.
	plan, err := undo.FromArchive(r).Plan(ctx, undo.Latest())
	if err != nil {
		return src, fmt.Errorf("%w; vega-client undo --archive may be able to restore an earlier point in time", err)
	}
	c.Logger.Info("importing " + plan.Describe())
	if warning := plan.Warning(); warning != "" {
		c.Logger.Warn(warning)
	}
	functions, err := r.Functions(ctx)
	if functions != nil {
		src.Libraries, err = rdb.RestoreLibraries(functions)
	}
	src.setup, src.setupErr = r.Setup()
	src.Load = plan.Load
	src.Versions = plan.Versions()
	src.Entries, src.Bytes = plan.BaseSize()
	return src, err
}

// splitObjectURL splits an object storage URL into its parent directory and its final path element.
// The name is empty if the URL refers to a bucket or ends with a slash.
func (c *Config) splitObjectURL(ctx context.Context, url string) (dir backup.Folder, name string, err error) {
	if slash := strings.LastIndexByte(url, '/'); slash >= len(backup.ObjectScheme) {
		name = url[slash+1:]
		url = url[:slash]
	}
	dir, err = c.ObjectStore(ctx, url)
	return dir, name, err
}
