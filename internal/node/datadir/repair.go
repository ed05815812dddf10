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
	// Apply makes Repair carry out its changes. By default, Repair only describes them.
	Apply bool
	// Rehearse, if non-nil, runs a node's recovery on a directory that was opened as by OpenCopy, and
	// returns the error with which startup would fail. Its result decides Report.Starts.
	Rehearse func(*Dir, vfs.FS) error
}

// ErrNotRehearsed is the result of an Options.Rehearse that could not reach a conclusion.
var ErrNotRehearsed = errors.New("the recovery could not be rehearsed")

// Repair repairs a corrupt directory so that a server can start with as much data as possible. It
// never deletes files, but moves them to damaged/ or renames them in place. For each problem, the
// report lists the file and offset, the repair, and any data that is permanently lost.
//
// If o.Apply is set, Repair checks the directory again afterward, and returns an error if a server
// would still not start. If Repair is interrupted by a crash, run it again.
func Repair(fs vfs.FS, dir string, o Options) (Report, error) {
	lock, err := lockIfExists(fs, dir)
	if err != nil {
		return Report{Dir: dir}, err
	}
	defer lock.Close()
	in, err := inspect(readOnly(fs), dir, o)
	if err != nil {
		return Report{Dir: dir}, err
	}
	if !o.Apply || len(in.plan) == 0 {
		return in.report, nil
	}
	// Startable is false if any problem has no repair. A partial repair would change the directory
	// without letting a server start.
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
	after, err := inspect(readOnly(fs), dir, o)
	if err != nil {
		return in.report, err
	}
	in.report.Starts = after.report.Starts
	if after.report.Verdict != OK {
		in.report.Startable = false
		in.report.Findings = append(in.report.Findings, after.report.Findings...)
		return in.report, fmt.Errorf("data directory %s: the repair is complete, but a new check still reports: %s",
			dir, after.report.Verdict)
	}
	return in.report, nil
}

// lockIfExists locks the directory so that no server can start on it, and returns an error if a
// server is already running. If the lock file does not exist, as in a copied directory,
// lockIfExists does not create it, because a check must not modify the directory.
func lockIfExists(fs vfs.FS, dir string) (io.Closer, error) {
	_, err := fs.Stat(filepath.Join(dir, lockFile))
	if errors.Is(err, os.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, inDir(dir, err)
	}
	return acquireLock(fs, dir)
}
