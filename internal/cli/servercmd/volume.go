package servercmd

import (
	"crypto/sha256"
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
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/tools/redisconf"
)

// volume is the directory in which Redis may have left its data. The server only reads Redis's files. It
// either has their data, or refuses to start: see plan.
type volume struct {
	fs    vfs.FS // of the data directory
	dir   string
	names *redisconf.Result // of Redis's files
}

// locate returns the data directory for the setting dir. That is dir itself if it is empty or has VegaDB's
// data. If it has files of Redis, or the server takes the place of Redis, it is a subdirectory. Otherwise
// the other files suggest a mistake, and the start fails.
func (v *volume) locate(dir string, asRedis bool) string {
	files, _ := v.files() // plan reports the error
	return dataDirIn(v.fs, dir, asRedis || len(files) > 0)
}

// dataDirIn returns the subdirectory for VegaDB's files if dir has the files of another program, and that
// subdirectory exists or may be created. Otherwise it returns dir.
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

// files returns Redis's data files by their paths. A file also counts if only its extension suggests that,
// because the name may have been set in another way. Unfinished and empty files do not count.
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

func (v *volume) isDataFile(path string) bool {
	name := filepath.Base(path)
	isNamed := path == v.snapshot() || name == v.names.AppendFile
	hasExtension := filepath.Ext(name) == ".rdb" || filepath.Ext(name) == ".aof"
	return isNamed || (hasExtension && !strings.HasPrefix(name, "temp-"))
}

// plan decides what to do about Redis's files. It sets c.Import and c.RedisFiles, or returns an error:
//
//	the data directory   Redis's files                    result
//	is used              as at its first start, or fewer  start
//	is used              changed or new                   refuse
//	is new, or none      any, with --import               the operator has chosen the data
//	is new, or none      a snapshot with the latest data  import it, unless the node has peers
//	is new, or none      anything else                    refuse
func (v *volume) plan(c *vegadb.Config) error {
	// As in Redis, dir must exist. Otherwise a misspelled name would look like lost data.
	if _, err := os.Stat(v.names.Dir); err != nil && v.names.Dir != "" {
		return fmt.Errorf("dir: %w: correct the name, or create the directory to start without data", err)
	}
	files, err := v.files()
	if err != nil {
		return fmt.Errorf("cannot look for Redis's data: %w", err)
	}
	if !c.InMemory {
		if isNew, err := v.compareWithFirstStart(c, files); !isNew || err != nil {
			return err
		}
	}
	if len(files) == 0 || c.Import != "" {
		return nil
	}
	if err := v.checkSnapshot(files); err != nil {
		return err
	}
	if c.HasPeers() {
		return fmt.Errorf("%s has Redis's data, and a node with a peer address never imports it by itself: "+
			"to create a new cluster with this data, add --import %[1]s; otherwise move Redis's files away",
			v.snapshot())
	}
	c.Import = v.snapshot()
	return nil
}

// compareWithFirstStart returns an error if Redis's files have changed since the data directory was created. For
// a new data directory, it stores their checksums in c instead.
func (v *volume) compareWithFirstStart(c *vegadb.Config, files map[string]fs.FileInfo) (isNew bool, err error) {
	used, recorded, err := datadir.Peek(v.fs, c.DataDir)
	if err != nil || len(files)+len(recorded) == 0 {
		return !used, err
	}
	checksums := []string{} // not nil, so that it replaces the record of a failed import
	for path := range files {
		sum, err := checksum(path)
		if err != nil {
			return false, err
		}
		if used && !slices.Contains(recorded, sum) {
			return false, fmt.Errorf("%s is new or has changed since VegaDB first started here, "+
				"so it may have other data than %s: to keep VegaDB's data, move Redis's files out of %s; "+
				"to import Redis's data instead, move VegaDB's files away", path, c.DataDir, v.dir)
		}
		checksums = append(checksums, sum)
	}
	if !used {
		c.RedisFiles = checksums
	}
	return !used, nil
}

// clockSlack covers the coarse clock of file systems, and the time from Redis's fork to its first write.
const clockSlack = 100 * time.Millisecond

// checkSnapshot returns an error unless the snapshot exists, and is newer than all append-only files. It uses
// the time in the snapshot, because the file's time is that of the end of a save, or of a later copy.
func (v *volume) checkSnapshot(files map[string]fs.FileInfo) error {
	var savedAt time.Time
	if f, err := os.Open(v.snapshot()); err == nil { // the import reports errors
		defer f.Close()
		if r, err := rdb.NewReader(f); err == nil {
			r.Next()
			savedAt = time.Unix(r.SavedAt, 0)
		}
	}
	for path, info := range files {
		isAppendOnly := rdb.HasAppendOnlyName(path) || info.Name() == v.names.AppendFile
		if isAppendOnly && info.ModTime().Add(clockSlack).After(savedAt) {
			return fmt.Errorf("the append-only file %s may have writes that are not in %s, "+
				"and VegaDB imports only snapshots: start Redis again, stop its clients, "+
				"wait two seconds, and run redis-cli SHUTDOWN SAVE; "+
				"or move the append-only files away to do without them", path, v.snapshot())
		}
		if !isAppendOnly && files[v.snapshot()] == nil {
			return fmt.Errorf("%s looks like Redis's data, but there is no %s: "+
				"to import it, add --dbfilename %s; otherwise move it away", path, v.snapshot(), info.Name())
		}
	}
	return nil
}

// checksum returns the name of a file with the SHA-256 of its content. Unlike the time of the file, both
// survive a copy of the volume.
func checksum(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return fmt.Sprintf("%s %x", filepath.Base(path), hash.Sum(nil)), err
}
