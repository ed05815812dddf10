package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Options configure Repair.
type Options struct {
	// Apply makes the changes. Without it, Repair only describes them and changes nothing.
	Apply bool
}

// Repair repairs a damaged directory, so that a server can start with as much data as possible. It moves files to
// damaged/ or to a new name beside the old one, and deletes none. The report lists, with file and offset, each
// problem, its repair, and the data that is permanently lost.
//
// With Apply, Repair checks the directory again at the end, and returns an error if a server would still
// not start. After a crash in the middle, run Repair again.
func Repair(fs vfs.FS, dir string, o Options) (Report, error) {
	lock, err := lockIfThere(fs, dir)
	if err != nil {
		return Report{Dir: dir}, err
	}
	defer lock.Close()
	in, err := inspect(readOnly(fs), dir)
	if err != nil {
		return Report{Dir: dir}, err
	}
	if !o.Apply || len(in.plan) == 0 {
		return in.report, nil
	}
	if !in.report.Startable {
		return in.report, fmt.Errorf(
			"data directory %s: nothing was changed, "+
				"because some problems cannot be repaired automatically: see the advice above",
			dir)
	}
	for _, change := range in.plan {
		if err := change(fs); err != nil {
			return in.report, fmt.Errorf("repair data directory %s: %w", dir, err)
		}
	}
	in.report.Applied = true
	after, err := inspect(readOnly(fs), dir)
	if err != nil {
		return in.report, err
	}
	if after.report.Verdict != OK {
		in.report.Startable = false
		return in.report, fmt.Errorf("data directory %s: the repair is complete, but a new check still reports: %s",
			dir, after.report.Verdict)
	}
	return in.report, nil
}

// lockIfThere locks the directory, so that no server can start meanwhile. It returns an error if a server
// is running. It does not create a missing lock file, for example in a copy, because a check must change
// nothing.
func lockIfThere(fs vfs.FS, dir string) (io.Closer, error) {
	_, err := fs.Stat(filepath.Join(dir, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, inDir(dir, err)
	}
	return takeLock(fs, dir)
}
