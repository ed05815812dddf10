package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

const (
	manifestFile   = "VEGA"
	lockFile       = "LOCK"
	watermarksFile = "FLOORS"
	logDir         = "log"
	snapshotsDir   = "snapshots"
	sideloadDir    = "sideloaded"
	changeLogDir   = "history"
	damagedDir     = "damaged"
)

var (
	// ErrInUse means that another server has locked the directory.
	ErrInUse = errors.New("in use by another vega-server")
	// ErrForeign means that the directory contains files that do not belong to VegaDB.
	ErrForeign = errors.New("not a VegaDB data directory, and not empty")
	// ErrCluster means that the directory belongs to another cluster.
	ErrCluster = errors.New("a data directory cannot change its cluster")
	// ErrLogLost means that the log was used but no longer exists. The node's acknowledged writes and its
	// votes are lost with it.
	ErrLogLost = errors.New("the log is missing")
	// ErrPartitions means that the directory has another number of partitions than requested.
	ErrPartitions = errors.New("the number of partitions is fixed when a data directory is created")
)

// Want contains the caller's requirements for a data directory, and the sources of time and randomness.
type Want struct {
	// Partitions is the number of partitions for a new directory; an existing directory must have the same
	// number. 0 accepts the existing number, and means Default for a new directory.
	Partitions int
	Default    int // 0 counts as 1
	// Cluster is the cluster to join. A new directory is created for a member of this cluster, and an
	// existing directory must belong to it. Zero accepts the existing id, and creates a new id for a new
	// directory.
	Cluster ID
	// Former is the cluster whose last copy a new directory gets; zero: none.
	Former ID
	// Import means that the directory will be filled with other data, so it must be new: see BeginImport.
	Import bool
	// RedisFiles describes the files of Redis next to a new directory. Open records them unless this is nil.
	RedisFiles []string
	Rand       io.Reader        // crypto/rand.Reader, except in tests
	Now        func() time.Time // time.Now, except in tests
}

// Dir is an open, locked data directory.
type Dir struct {
	Manifest
	Created bool // created by this call of Open

	fs   vfs.FS
	path string
	lock io.Closer

	mu         sync.Mutex
	watermarks watermarks // guarded by mu; same content as on disk
	marked     bool       // guarded by mu; FLOORS exists on disk

	hadPeers atomic.Bool  // watermarks.clustered, for callers that must not wait for mu
	halted   atomic.Value // []uint32: see Halted
}

// Open creates or opens the data directory at path, and locks it until Close. If it returns an error, it
// has not changed a directory that had contents.
func Open(fs vfs.FS, path string, want Want) (*Dir, error) {
	if want.Partitions < 0 || want.Partitions > MaxPartitions {
		return nil, fmt.Errorf("%d partitions are outside 1 to %d", want.Partitions, MaxPartitions)
	}
	// Check the directory before creating the lock file, which would already be a change. Check it again
	// under the lock, because another process may have changed it meanwhile.
	d := &Dir{fs: fs, path: path}
	if _, err := d.judge(want); err != nil {
		return nil, err
	}
	if err := mkdirDurably(fs, path); err != nil {
		return nil, fmt.Errorf("create data directory %s: %w", path, err)
	}
	var err error
	d.lock, err = takeLock(fs, path)
	if err != nil {
		return nil, err
	}
	if err := d.openLocked(want); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// judge reads the manifest, if there is one, and returns an error if the directory does not match want. It
// changes nothing.
func (d *Dir) judge(want Want) (exists bool, err error) {
	if exists, err = Exists(d.fs, d.path); !exists || err != nil {
		return exists, err
	}
	d.Manifest, err = readManifest(d.fs, d.file(manifestFile))
	if err != nil {
		return true, inDir(d.path, err)
	}
	if want.Partitions != 0 && want.Partitions != d.Partitions {
		return true, fmt.Errorf(
			"data directory %s has %d partitions, but --partitions is %d: "+
				"%w; remove --partitions, or use another --data-dir",
			d.path, d.Partitions, want.Partitions, ErrPartitions)
	}
	if !want.Cluster.IsZero() && want.Cluster != d.Cluster {
		return true, fmt.Errorf(
			"data directory %s belongs to cluster %s, but --join leads to cluster %s: "+
				"%w; use an empty --data-dir, or remove --join",
			d.path, d.Cluster, want.Cluster, ErrCluster)
	}
	if interrupted, err := d.judgeImport(want); interrupted || err != nil {
		return true, err
	}
	return true, inDir(d.path, d.checkLog())
}

// checkLog returns ErrLogLost if the log was used but no longer exists.
//
// FLOORS exists from the first time that the log was opened, before anything relied on it (MarkInUse), and
// a log always has at least one segment. checkLog looks for FLOORS first, because during the very first
// start the log exists before FLOORS. If FLOORS is missing too, a snapshot proves the same, because no
// snapshot is published without a log.
func (d *Dir) checkLog() error {
	if used, err := logUsed(d.fs, d.path); err != nil || !used {
		return err
	}
	if there, err := wal.Exists(d.fs, d.LogDir()); err != nil || there {
		return err
	}
	return fmt.Errorf("%w: %s or a snapshot proves that there was one, but %s contains no segment; "+
		"if the node belongs to a cluster, start it with a new, empty --data-dir and --join: "+
		"it gets a new identity and copies its data from the other nodes; "+
		"if it is a single node, restore %s from a copy, or try 'vega-server repair'",
		ErrLogLost, watermarksFile, logDir, logDir)
}

// logUsed reports whether the log has been used.
func logUsed(fs vfs.FS, path string) (bool, error) {
	if _, err := fs.Stat(filepath.Join(path, watermarksFile)); !errors.Is(err, os.ErrNotExist) {
		return err == nil, err
	}
	published, err := snapshot.List(fs, filepath.Join(path, snapshotsDir))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return len(published) > 0, err
}

// Exists reports whether there is a data directory at path. A directory without a manifest must be empty;
// otherwise Exists returns an error.
func Exists(fs vfs.FS, path string) (exists bool, err error) {
	if err := vfs.CheckLocal(path); err != nil {
		return false, fmt.Errorf("data directory: %w", err)
	}
	names, err := fs.List(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, inDir(path, err)
	}
	if slices.Contains(names, manifestFile) {
		return true, nil
	}
	lost := func(held string) error {
		return fmt.Errorf("data directory %s: %s is missing, but %s exists: without its manifest "+
			"the directory has no identity; restore %s from a copy, or use another --data-dir",
			path, manifestFile, held, manifestFile)
	}
	// These files remain after an interrupted creation; they contain no data.
	for _, name := range names {
		switch name {
		case lockFile, manifestFile + ".tmp":
		case logDir, snapshotsDir:
			inside, err := fs.List(filepath.Join(path, name))
			if err != nil {
				return false, inDir(path, err)
			}
			if len(inside) > 0 {
				return false, lost(filepath.Join(name, inside[0]))
			}
		case watermarksFile, damagedDir:
			return false, lost(name)
		default:
			return false, fmt.Errorf(
				"data directory %s: %w: it contains %q; nothing was changed; use an empty --data-dir",
				path, ErrForeign, name)
		}
	}
	return false, nil
}

// mkdirDurably creates a directory if it is missing. If it exists, the parent need not be readable.
func mkdirDurably(fs vfs.FS, path string) error {
	if _, err := fs.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return vfs.MkdirAllSync(fs, path)
}

func takeLock(fs vfs.FS, path string) (io.Closer, error) {
	lock, err := fs.Lock(filepath.Join(path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("data directory %s: %w; stop that server, or use another --data-dir", path, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	return lock, nil
}

func (d *Dir) openLocked(want Want) error {
	exists, err := d.judge(want)
	if err != nil {
		return err
	}
	if exists {
		err = d.reopen()
	} else {
		err = d.create(want)
	}
	if err == nil && want.RedisFiles != nil {
		err = d.Store(redisFile, want.RedisFiles)
	}
	return inDir(d.path, err)
}

// inDir adds the path of a data directory to an error. It returns nil for nil.
func inDir(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("data directory %s: %w", path, err)
}

// reopen prepares a directory that has a manifest.
func (d *Dir) reopen() (err error) {
	if _, err := d.fs.Stat(d.file(importFile)); err == nil {
		if err := d.clearImport(); err != nil {
			return err
		}
	}
	// A killed process may have renamed VEGA or FLOORS without syncing the directory. Sync it now, so that
	// a power cut cannot undo what this process reads.
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	if err := d.readWatermarks(); err != nil {
		return err
	}
	if err := d.readHalted(); err != nil {
		return err
	}
	// Both exist since before the manifest, unless an operator has removed an empty directory.
	for _, sub := range []string{d.LogDir(), d.SnapshotDir()} {
		if err := mkdirDurably(d.fs, sub); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dir) create(want Want) (err error) {
	d.Manifest, err = newManifest(cmp.Or(want.Partitions, max(want.Default, 1)), want.Cluster, want.Rand, want.Now())
	if err != nil {
		return err
	}
	d.Former = want.Former
	for _, sub := range []string{d.LogDir(), d.SnapshotDir()} {
		if err := d.fs.MkdirAll(sub); err != nil {
			return err
		}
	}
	// Make both durable before the manifest, which confirms that they exist.
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	// Also sync the parent directory: an earlier process may have created the data directory and been
	// killed before syncing. If we may not read the parent, another user has created the data directory and
	// must make it durable.
	if err := d.fs.SyncDir(filepath.Dir(filepath.Clean(d.path))); err != nil && !errors.Is(err, os.ErrPermission) {
		return err
	}
	if err := vfs.ReplaceFile(d.fs, d.file(manifestFile), d.encode()); err != nil {
		return err
	}
	d.watermarks.byGroup = map[uint32]uint64{}
	d.Created = true
	return nil
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// LogDir returns the directory for package wal.
func (d *Dir) LogDir() string { return d.file(logDir) }

// SnapshotDir returns the directory for package snapshot.
func (d *Dir) SnapshotDir() string { return d.file(snapshotsDir) }

// SideloadDir returns the directory for package sideload. It may not exist.
func (d *Dir) SideloadDir() string { return d.file(sideloadDir) }

// ChangeLogDir returns the directory for package recorder. It may not exist.
func (d *Dir) ChangeLogDir() string { return d.file(changeLogDir) }

// LowWatermarks returns, for each group, the index up to which the log may be truncated.
func (d *Dir) LowWatermarks() map[uint32]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.watermarks.byGroup)
}

// SetLowWatermarks raises the low watermarks of the given groups and returns when they are durable. Call it before
// truncating the log. A low watermark never decreases; if no low watermark rises, SetLowWatermarks writes nothing.
func (d *Dir) SetLowWatermarks(byGroup map[uint32]uint64) error {
	return d.changeWatermarks(func(next *watermarks) {
		for group, index := range byGroup {
			next.byGroup[group] = max(next.byGroup[group], index)
		}
	})
}

// DropLowWatermark durably removes the low watermark of a group. Call it after this node's replica of the group
// has been removed: a later replica of the group starts again, and need not reach the index of the old one.
func (d *Dir) DropLowWatermark(group uint32) error {
	return d.changeWatermarks(func(next *watermarks) { delete(next.byGroup, group) })
}

// MarkInUse durably records that the log is used. From then on, Open returns ErrLogLost if there is no
// segment. Call it after opening the log, and before acknowledging a write or voting.
func (d *Dir) MarkInUse() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.marked {
		return nil
	}
	return d.write(d.watermarks)
}

// MarkHadPeers durably records that the node is a member of a cluster with other nodes. Call it before
// another node may rely on this one. The mark is permanent. Repair never gives up the log of such a node,
// because the log contains its votes.
func (d *Dir) MarkHadPeers() error {
	return d.changeWatermarks(func(next *watermarks) { next.clustered = true })
}

// HadPeers reports whether the node was created to join a cluster, or whether MarkHadPeers was ever
// called for the directory. It does not wait for the disk.
func (d *Dir) HadPeers() bool { return d.hadPeers.Load() || !d.Joined.IsZero() }

// readWatermarks reads FLOORS when the directory is opened.
func (d *Dir) readWatermarks() (err error) {
	d.watermarks, d.marked, err = readWatermarks(d.fs, d.file(watermarksFile))
	d.hadPeers.Store(d.watermarks.clustered)
	return err
}

// changeWatermarks calls change with a copy of the content of FLOORS, and writes the result if it differs.
func (d *Dir) changeWatermarks(change func(next *watermarks)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.watermarks
	next.byGroup = maps.Clone(next.byGroup)
	change(&next)
	if next.clustered == d.watermarks.clustered && maps.Equal(next.byGroup, d.watermarks.byGroup) {
		return nil
	}
	return d.write(next)
}

// write makes next durable as the content of FLOORS. Requires mu.
func (d *Dir) write(next watermarks) error {
	if err := vfs.ReplaceFile(d.fs, d.file(watermarksFile), next.encode()); err != nil {
		return inDir(d.path, err)
	}
	d.watermarks = next
	d.marked = true
	d.hadPeers.Store(next.clustered)
	return nil
}

// Close releases the lock.
func (d *Dir) Close() error { return d.lock.Close() }
