package servercmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
)

// volume is a directory in which Redis may have left its data. The server never discards Redis's
// files, and it never silently ignores them: unless it has their data or the operator chose other
// data, it fails to start. See plan for the rules.
type volume struct {
	fs    vfs.FS // file system of the data directory
	dir   string
	names *redisconf.Result // provides the names of Redis's files
}

// locate returns the data directory to use when data-dir is set to dir.
//
// If dir is empty or already holds VegaDB's data, that is dir itself. If dir contains Redis's
// files, or the server is replacing Redis, it is a subdirectory of dir. Any other files suggest
// that the setting is a mistake, so locate returns dir and startup fails later.
func (v *volume) locate(dir string, asRedis bool) string {
	files, _ := v.files() // plan reports the error
	return dataDirIn(v.fs, dir, asRedis || len(files) > 0)
}

// dataDirIn returns VegaDB's subdirectory of dir if dir contains another program's files and either
// the subdirectory exists or mayCreate is true. Otherwise it returns dir.
func dataDirIn(fsys vfs.FS, dir string, mayCreate bool) string {
	if _, err := datadir.Exists(fsys, dir); !errors.Is(err, datadir.ErrForeign) {
		return dir
	}
	inner := filepath.Join(dir, redisconf.Subdirectory)
	if _, err := fsys.Stat(inner); err == nil || mayCreate {
		return inner
	}
	return dir
}

// snapshot returns the path of the snapshot that Redis would load.
func (v *volume) snapshot() string { return filepath.Join(v.dir, v.names.SnapshotFile) }

// files returns Redis's data files, keyed by path. Any file with an .rdb or .aof extension is
// included, because Redis may have been configured with a file name that we do not know about.
// Temporary files are skipped, and so are empty files other than the snapshot.
func (v *volume) files() (map[string]fs.FileInfo, error) {
	files := map[string]fs.FileInfo{}
	for _, sub := range []string{"", v.names.AppendDir, "appendonlydir"} {
		dir := filepath.Join(v.dir, sub)
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, entry := range entries {
			path := filepath.Join(dir, entry.Name())
			if !v.isDataFile(path) {
				continue
			}
			info, err := os.Stat(path)
			if err != nil {
				return nil, err
			}
			if info.Size() > 0 || path == v.snapshot() {
				files[path] = info
			}
		}
	}
	return files, nil
}

// isDataFile reports whether path names a Redis snapshot or append-only file.
func (v *volume) isDataFile(path string) bool {
	name := filepath.Base(path)
	isNamed := path == v.snapshot() || name == v.names.AppendFile
	hasExtension := filepath.Ext(name) == ".rdb" || filepath.Ext(name) == ".aof"
	return isNamed || (hasExtension && !strings.HasPrefix(name, "temp-"))
}

// isAppendOnly reports whether path names an append-only file, or a part of one.
func (v *volume) isAppendOnly(path string) bool {
	return rdb.HasAppendOnlyName(path) || filepath.Base(path) == v.names.AppendFile
}

// plan decides how to handle Redis's files at startup. It either sets c.Import, c.RedisFiles and
// c.DumpFile as needed, or returns an error that prevents startup. The outcome depends on whether
// VegaDB has already used its data directory ("none" means that the server runs in memory):
//
//	Data directory  Redis's files                          Result
//	in use          unchanged or removed since first start start normally
//	in use          an older or a foreign snapshot         fail (see dumpfile.Verify)
//	in use          other exports, or empty files          ignore them
//	in use          changed or added                       fail
//	new or none     any, and --import is given             use the operator's choice
//	new or none     a snapshot with the latest data        import it, or fail if the node has peers
//	new or none     anything else                          fail
//
// from holds the origins of the settings, and asRedis reports whether the server was started under
// Redis's name or with Redis arguments.
func (v *volume) plan(c *vegadb.Config, from config.Origins, asRedis bool) error {
	// As in Redis, the directory named by the dir setting must exist. Otherwise a typo would look
	// like data loss.
	if _, err := os.Stat(v.names.Dir); err != nil && v.names.Dir != "" {
		return fmt.Errorf("dir: %w: correct the name, or create the directory to start without data", err)
	}
	used, recorded, err := datadir.Peek(v.fs, c.DataDir)
	if err != nil && !c.InMemory {
		return err
	}
	// A converted configuration names the subdirectory itself, but Redis's files are next to it.
	dataDir := filepath.Clean(c.DataDir)
	if !c.InMemory && v.dir == c.DataDir && filepath.Base(dataDir) == redisconf.Subdirectory {
		parent := filepath.Dir(dataDir)
		if len(recorded) > 0 || sameFile(c.Import, filepath.Join(parent, v.names.SnapshotFile)) {
			v.dir = parent
		}
	}
	files, err := v.files()
	if err != nil {
		return fmt.Errorf("cannot look for Redis's data: %w", err)
	}
	var last *dumpfile.LastSave
	if used && !c.InMemory {
		_ = datadir.PeekState(v.fs, c.DataDir, datadir.SavedFile, &last) // see dumpfile.Options.Last
		if files[v.snapshot()] != nil {
			if err := dumpfile.Verify(v.snapshot(), recorded, last); err != nil {
				return conflict(v.snapshot(), err, c.DataDir)
			}
		}
	}
	// An export is never newer than the data from which it was made. An in-memory server has no
	// such data, so it loads an export that has the snapshot's name, as Redis would. An export that
	// serves as an append-only file is a copy of the snapshot, and matters only in its absence.
	needsCopy := v.names.AppendOnly && files[v.snapshot()] == nil
	for path := range files {
		mayLoad := !used && (!c.InMemory || path == v.snapshot()) && (needsCopy || !v.isAppendOnly(path))
		if !mayLoad && dumpfile.IsDisposable(path) {
			delete(files, path)
		}
	}
	if !c.InMemory {
		if err := v.compareWithFirstStart(c, files, used, recorded); err != nil {
			return err
		}
	}
	if !used {
		recorded = c.RedisFiles
	}
	if asRedis || len(files)+len(recorded) > 0 || (c.Save != "" && !c.InMemory) {
		o := dumpfile.Options{Imported: recorded, Last: last, NewDataDir: !used}
		if err := v.planSaves(c, from, o); err != nil {
			return err
		}
	}
	if (used && !c.InMemory) || len(files) == 0 || c.Import != "" {
		return nil
	}
	if err := v.checkSnapshot(files); err != nil {
		return err
	}
	if c.HasPeers() {
		return fmt.Errorf("%s contains Redis data, which a node with a peer address never imports "+
			"automatically: to create a new cluster with this data, add --import %[1]s; otherwise move "+
			"Redis's files away",
			v.snapshot())
	}
	c.Import = v.snapshot()
	if c.DumpFile != nil {
		c.DumpFile.Importing = true
	}
	return nil
}

// compareWithFirstStart returns an error if any Redis file has changed or been added since the data
// directory was created. If the data directory is new, it instead stores the files' checksums in c,
// so that they are recorded for later comparisons. used and recorded come from datadir.Peek.
func (v *volume) compareWithFirstStart(
	c *vegadb.Config, files map[string]fs.FileInfo, used bool, recorded []string,
) error {
	if len(files)+len(recorded) == 0 {
		return nil
	}
	checksums := []string{} // non-nil, so that it overwrites the record left by a failed import
	for path := range files {
		if used && path == v.snapshot() {
			continue // plan has verified it
		}
		sum, err := dumpfile.Checksum(path)
		if err != nil {
			return err
		}
		if used && !slices.Contains(recorded, sum) {
			return conflict(path, dumpfile.ErrChanged, c.DataDir)
		}
		checksums = append(checksums, sum)
	}
	if !used {
		c.RedisFiles = checksums
	}
	return nil
}

// conflict returns the error for one of Redis's files whose data may differ from the data directory.
func conflict(path string, reason error, dataDir string) error {
	return fmt.Errorf("%s %w, so nothing was changed: to keep VegaDB's data, move that file away, "+
		"with any others that Redis has written; to restore the file's data instead, move VegaDB's own "+
		"files out of %s", path, reason, dataDir)
}

// planSaves makes the server write Redis's snapshot file, on Redis's default schedule unless the
// save setting has been given. o holds what the data directory knows about the file.
func (v *volume) planSaves(c *vegadb.Config, from config.Origins, o dumpfile.Options) error {
	if v.names.SnapshotFile == "" {
		return nil
	}
	if from["save"] == config.FromDefault && !c.InMemory && !c.HasPeers() {
		c.Save = config.RedisSaveSchedule
	}
	dir, err := filepath.Abs(v.dir)
	o.FS = v.fs
	o.Path = filepath.Join(dir, v.names.SnapshotFile)
	o.AppendFile = filepath.Join(dir, v.names.AppendFile)
	o.AppendDir = filepath.Join(dir, v.names.AppendDir)
	o.InMemory = c.InMemory
	c.DumpFile = &o
	return err
}

// clockSlack allows for the coarse granularity of file timestamps, and for the delay between
// Redis's fork and its first write.
const clockSlack = 100 * time.Millisecond

// checkSnapshot returns an error unless the snapshot exists and is newer than every append-only
// file. It uses the timestamp stored inside the snapshot, because the file's modification time
// shows when the save finished or when the file was last copied.
func (v *volume) checkSnapshot(files map[string]fs.FileInfo) error {
	var savedAt time.Time
	if f, err := os.Open(v.snapshot()); err == nil { // the import reports errors
		defer f.Close()
		const headerBytes = 1 << 20 // the first value may be too large for memory
		if r, err := rdb.NewReader(io.NewSectionReader(f, 0, headerBytes), rdb.Options{}); err == nil {
			// Advancing to the first key parses the header fields, including SavedAt. If the time
			// is unknown, every append-only file counts as newer.
			r.Next()
			savedAt = time.Unix(r.Header().SavedAt, 0)
		}
		// An export has no timestamp, and Redis was not running while it was written.
		if info := files[v.snapshot()]; info != nil && rdb.IsExport(f) {
			savedAt = info.ModTime()
		}
	}
	for path, info := range files {
		isAppendOnly := v.isAppendOnly(path)
		if isAppendOnly && info.ModTime().Add(clockSlack).After(savedAt) {
			return fmt.Errorf("the append-only file %s may have writes that are not in %s, and VegaDB "+
				"imports only snapshots: start Redis again, stop its clients, wait two seconds, and run "+
				"redis-cli SHUTDOWN SAVE; or move the append-only files away to ignore their writes",
				path, v.snapshot())
		}
		if !isAppendOnly && files[v.snapshot()] == nil {
			return fmt.Errorf("%s looks like Redis's data, but there is no %s: "+
				"to import it, add --dbfilename %s; otherwise move it away", path, v.snapshot(), info.Name())
		}
	}
	return nil
}
