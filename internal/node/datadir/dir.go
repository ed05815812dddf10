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

// hintFiles lists the checksummed text files that a node can start without. If one of them is
// corrupt, the component that reads it makes the cautious assumption.
var hintFiles = []string{
	checkpointFile, usersFile, redisFile, SavedFile, StartsFile, JoiningFile, IndexesFile, PowerFile,
}

// otherFiles lists the remaining names that can appear at the top level of a data directory.
var otherFiles = []string{
	manifestFile, lockFile, watermarksFile, haltedFile, importFile, operatorFile, dictionaryFile,
	logDir, snapshotsDir, sideloadDir, changeLogDir, damagedDir,
}

var (
	// ErrInUse means that another server has locked the directory.
	ErrInUse = errors.New("in use by another vega-server")
	// ErrForeign means that the directory contains files that do not belong to VegaDB.
	ErrForeign = errors.New("not a VegaDB data directory, and not empty")
	// ErrCluster means that the directory belongs to a different cluster.
	ErrCluster = errors.New("a data directory cannot be moved to another cluster")
	// ErrLogLost means that the log was used but no longer exists, so the node has lost its
	// acknowledged writes and its votes.
	ErrLogLost = errors.New("the log is missing")
	// ErrPartitions means that the directory's partition count differs from the requested count.
	ErrPartitions = errors.New("the number of partitions is fixed when a data directory is created")
)

// Want describes the data directory that the caller of Open expects, and supplies the sources of
// time and randomness for creating one.
type Want struct {
	// Partitions is the number of partitions. An existing directory must have been created with the
	// same number. Zero accepts any existing directory, and uses Default for a new one.
	Partitions int
	Default    int // partitions of a new directory; 0 means 1
	// Cluster is the ID of the cluster to join. A new directory is created as a member of this
	// cluster, and an existing directory must already belong to it. The zero value accepts any
	// existing directory, and generates a new cluster ID for a new one.
	Cluster ID
	// Former is the ID of the cluster from whose last copy a new directory is being recovered, or
	// zero otherwise.
	Former ID
	// Import indicates that data will be imported into the directory, which must therefore be
	// unused. See Dir.BeginImport.
	Import bool
	// RedisFiles describes the Redis files that were found next to a new directory. If it is not
	// nil, Open records it in the directory.
	RedisFiles []string
	Rand       io.Reader        // crypto/rand.Reader, except in tests
	Now        func() time.Time // time.Now, except in tests
}

// Dir is an open, locked data directory, which holds a node's identity (the manifest), its
// write-ahead log and its snapshots.
//
// Dir also maintains the FLOORS file. That file stores the low watermark of each group (a partition
// or the meta group), which is the index up to which the group's log may be truncated. It lets the
// next startup tell a truncated log from a lost one.
type Dir struct {
	Manifest
	Created bool // whether Open created the directory

	fs   vfs.FS
	path string
	lock io.Closer

	mu         sync.Mutex
	watermarks watermarks // guarded by mu; mirrors FLOORS
	inUse      bool       // guarded by mu; whether FLOORS exists
	checkpoint Checkpoint // guarded by mu; mirrors CHECKPOINT

	hadPeers atomic.Bool  // copy of watermarks.clustered that can be read without mu
	halted   atomic.Value // holds a []uint32; see Halted
}

// Open creates or opens the data directory at path and locks it until Close is called. If Open
// fails, it leaves a nonempty directory unmodified.
func Open(fs vfs.FS, path string, want Want) (*Dir, error) {
	if want.Partitions < 0 || want.Partitions > MaxPartitions {
		return nil, fmt.Errorf("partition count %d is outside the range 1 to %d", want.Partitions, MaxPartitions)
	}
	// Validate the directory before creating the lock file, so that an unsuitable directory is not
	// modified. openLocked validates it again, because another process may change it before the
	// lock is acquired.
	d := &Dir{fs: fs, path: path}
	if _, err := d.validate(want); err != nil {
		return nil, err
	}
	if err := mkdirDurably(fs, path); err != nil {
		return nil, fmt.Errorf("create data directory %s: %w", path, err)
	}
	var err error
	d.lock, err = acquireLock(fs, path)
	if err != nil {
		return nil, err
	}
	if err := d.openLocked(want); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// validate reads the manifest, if there is one, and returns an error if the directory does not
// match want. It does not modify the directory.
func (d *Dir) validate(want Want) (exists bool, err error) {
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
	// After an interrupted import, the state of the log is irrelevant, because reopen deletes it.
	if interrupted, err := d.checkImport(want); interrupted || err != nil {
		return true, err
	}
	return true, inDir(d.path, d.checkLog())
}

// checkLog returns ErrLogLost if the log was used but no longer exists.
//
// FLOORS is created when the log is first opened, before anything relies on the log (see
// MarkInUse), and a log always has at least one segment. FLOORS without a segment therefore means
// that the log was lost. checkLog looks for FLOORS first, because the log is created before FLOORS
// during the very first startup. If FLOORS is missing too, a snapshot serves as the same evidence,
// because no snapshot is published without a log.
func (d *Dir) checkLog() error {
	if used, err := logUsed(d.fs, d.path); err != nil || !used {
		return err
	}
	if exists, err := wal.Exists(d.fs, d.LogDir()); err != nil || exists {
		return err
	}
	return fmt.Errorf("%w: %s or a snapshot shows that it once existed, but %s contains no segment; if the "+
		"node belongs to a cluster, start it with a new, empty --data-dir and --join, so that it gets a "+
		"new identity and copies its data from the other nodes; if it is a single node, restore %s from a "+
		"copy, or try 'vega-server repair'",
		ErrLogLost, watermarksFile, logDir, logDir)
}

// logUsed reports whether the log has ever been used, which is the case if FLOORS, CHECKPOINT or a
// snapshot exists.
func logUsed(fs vfs.FS, path string) (bool, error) {
	for _, name := range []string{watermarksFile, checkpointFile} {
		if _, err := fs.Stat(filepath.Join(path, name)); !errors.Is(err, os.ErrNotExist) {
			return err == nil, err
		}
	}
	published, err := snapshot.List(fs, filepath.Join(path, snapshotsDir))
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return len(published) > 0, err
}

// Exists reports whether there is a data directory at path. It returns an error for a directory
// that has no manifest but is not empty.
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
	missingManifest := func(found string) error {
		return fmt.Errorf("data directory %s: %s is missing, but %s exists: without its manifest "+
			"the directory has no identity; restore %s from a copy, or use another --data-dir",
			path, manifestFile, found, manifestFile)
	}
	// An interrupted creation can leave some files and empty directories behind. They contain no
	// data and are ignored.
	for _, name := range names {
		switch name {
		case lockFile, manifestFile + ".tmp":
		case logDir, snapshotsDir:
			inside, err := fs.List(filepath.Join(path, name))
			if err != nil {
				return false, inDir(path, err)
			}
			if len(inside) > 0 {
				return false, missingManifest(filepath.Join(name, inside[0]))
			}
		// These are created only after the manifest, so the manifest must have been lost.
		case watermarksFile, checkpointFile, damagedDir:
			return false, missingManifest(name)
		default:
			return false, fmt.Errorf(
				"data directory %s: %w: it contains %q; nothing was changed; use an empty --data-dir",
				path, ErrForeign, name)
		}
	}
	return false, nil
}

// mkdirDurably creates a directory and syncs its parent. If the directory already exists, it does
// nothing, so the parent does not have to be readable.
func mkdirDurably(fs vfs.FS, path string) error {
	if _, err := fs.Stat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return vfs.MkdirAllSync(fs, path)
}

// acquireLock locks the directory's LOCK file. It returns ErrInUse if another server holds the
// lock.
func acquireLock(fs vfs.FS, path string) (io.Closer, error) {
	lock, err := fs.Lock(filepath.Join(path, lockFile))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("data directory %s: %w; stop that server, or use another --data-dir", path, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	return lock, nil
}

// openLocked completes Open once the directory is locked.
func (d *Dir) openLocked(want Want) error {
	exists, err := d.validate(want)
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

// inDir wraps err with the path of the data directory. It returns nil if err is nil.
func inDir(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("data directory %s: %w", path, err)
}

// reopen loads the state of an existing directory, after removing the remains of an interrupted
// import.
func (d *Dir) reopen() (err error) {
	if _, err := d.fs.Stat(d.file(importFile)); err == nil {
		if err := d.clearImport(); err != nil {
			return err
		}
	}
	// A killed process may have renamed VEGA or FLOORS without syncing the directory. Sync it now,
	// so that a power failure cannot revert the files that this process is about to read.
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	if err := d.readState(); err != nil {
		return err
	}
	// Both directories were created before the manifest, but an operator may have removed one that
	// was empty.
	for _, sub := range []string{d.LogDir(), d.SnapshotDir()} {
		if err := mkdirDurably(d.fs, sub); err != nil {
			return err
		}
	}
	return nil
}

// create initializes a new directory. It writes the manifest last, so that a crash leaves either a
// complete directory or one without a manifest.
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
	// Make both directories durable before writing the manifest, which implies that they exist.
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	// Also sync the parent directory, because an earlier process may have created the data
	// directory and been killed before syncing. If the parent is not readable, another user created
	// the data directory and is responsible for making it durable.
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

// MissingManifest returns the path of the manifest if that file no longer exists, which usually
// means that the whole directory was deleted, moved or unmounted. Otherwise, it returns "".
func (d *Dir) MissingManifest() string {
	if _, err := d.fs.Stat(d.file(manifestFile)); errors.Is(err, os.ErrNotExist) {
		return d.file(manifestFile)
	}
	return ""
}

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// LogDir returns the directory of the write-ahead log (package wal).
func (d *Dir) LogDir() string { return d.file(logDir) }

// SnapshotDir returns the directory of the snapshot files (package snapshot).
func (d *Dir) SnapshotDir() string { return d.file(snapshotsDir) }

// SideloadDir returns the directory of sideloaded values (package sideload). It may not exist.
func (d *Dir) SideloadDir() string { return d.file(sideloadDir) }

// ChangeLogDir returns the directory of the change log (package recorder). It may not exist.
func (d *Dir) ChangeLogDir() string { return d.file(changeLogDir) }

// LowWatermarks returns, for each group, the index up to which the log may be truncated.
func (d *Dir) LowWatermarks() map[uint32]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.watermarks.byGroup)
}

// SetLowWatermarks raises the low watermarks of the given groups and returns once they are durable.
// Call it before truncating the log. It ignores values below the current low watermark, and writes
// nothing if no value changes.
func (d *Dir) SetLowWatermarks(byGroup map[uint32]uint64) error {
	return d.changeWatermarks(func(next *watermarks) {
		for group, index := range byGroup {
			next.byGroup[group] = max(next.byGroup[group], index)
		}
	})
}

// DropLowWatermark durably removes the low watermark of a group. Call it after removing this node's
// replica of the group, because a later replica starts from scratch and does not have to reach the
// old replica's index.
func (d *Dir) DropLowWatermark(group uint32) error {
	c := d.Checkpoint()
	c.Snapshots = maps.Clone(c.Snapshots)
	delete(c.Snapshots, group)
	if err := d.SetCheckpoint(c); err != nil {
		return err
	}
	return d.changeWatermarks(func(next *watermarks) { delete(next.byGroup, group) })
}

// MarkInUse durably records that the log is in use. From then on, Open returns ErrLogLost if the
// log has no segments. Call it after opening the log, and before acknowledging a write or voting.
func (d *Dir) MarkInUse() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.inUse {
		return nil
	}
	return d.writeWatermarks(d.watermarks)
}

// MarkHadPeers durably records that the node is in a cluster with other nodes. Call it before any
// other node can rely on this one. The mark is permanent. Repair never discards any part of such a
// node's log, because the log contains its votes.
func (d *Dir) MarkHadPeers() error {
	return d.changeWatermarks(func(next *watermarks) { next.clustered = true })
}

// HadPeers reports whether the node was created to join a cluster or MarkHadPeers has ever been
// called on the directory. It does not block on disk I/O.
func (d *Dir) HadPeers() bool { return d.hadPeers.Load() || !d.Joined.IsZero() }

// readState reads the files that recovery relies on, when the directory is opened.
func (d *Dir) readState() (err error) {
	_ = d.Load(checkpointFile, &d.checkpoint) // the file is optional; see CorruptHints
	d.watermarks, d.inUse, err = readWatermarks(d.fs, d.file(watermarksFile))
	d.hadPeers.Store(d.watermarks.clustered)
	return errors.Join(err, d.readHalted())
}

// changeWatermarks calls change on a copy of the contents of FLOORS, and writes the result if it
// differs.
func (d *Dir) changeWatermarks(change func(next *watermarks)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.watermarks
	next.byGroup = maps.Clone(next.byGroup)
	change(&next)
	if next.clustered == d.watermarks.clustered && maps.Equal(next.byGroup, d.watermarks.byGroup) {
		return nil
	}
	return d.writeWatermarks(next)
}

// writeWatermarks durably replaces the contents of FLOORS with next. The caller must hold d.mu.
func (d *Dir) writeWatermarks(next watermarks) error {
	if err := vfs.ReplaceFile(d.fs, d.file(watermarksFile), next.encode()); err != nil {
		return inDir(d.path, err)
	}
	d.watermarks = next
	d.inUse = true
	d.hadPeers.Store(next.clustered)
	return nil
}

// Close releases the directory's lock.
func (d *Dir) Close() error { return d.lock.Close() }
