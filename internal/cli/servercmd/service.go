package servercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
)

// serviceDirVariable names the default data directory of the systemd service. The unit does not set
// data-dir itself, because that would override the operator's choice.
const serviceDirVariable = "VEGADB_SERVICE_DIR"

// chooseDirInService sets data-dir in the systemd service, unless the operator has done so.
//
// The unit of release 0.4.0 ignored data-dir in variables and files, and systemd kept the data in
// the private subdirectory of /var/lib. If the data is not where this release would look for it,
// chooseDirInService returns an error, so that the server never starts empty or from a stale copy.
func (r *redisStart) chooseDirInService(c *config.Server, from config.Origins) error {
	standard := r.env.variable(serviceDirVariable)
	// A flag means that the operator has replaced the unit's command, which always took effect.
	if standard == "" || from["data-dir"] == config.FromFlag || r.result.Dir != "" {
		return nil
	}
	if from["data-dir"] == config.FromDefault || c.DataDir == "" {
		c.DataDir = standard
		from["data-dir"] = config.FromEnv
	}
	if c.InMemory {
		return nil
	}
	// A directory that cannot be read, for example because the unit failed to change its owner, may
	// hold data too.
	_, err := r.env.FS.List(standard)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && c.DataDir != standard {
		return fmt.Errorf("cannot check whether this service has data in %s: %w", standard, err)
	}
	chosen := dataDirIn(r.env.FS, c.DataDir, false)
	private := filepath.Join(filepath.Dir(standard), "private", filepath.Base(standard))
	for _, dir := range []string{standard, private} {
		former := volume{fs: r.env.FS, names: r.result, dir: dir}
		if former.contents() == ownData && !sameFile(chosen, dataDirIn(r.env.FS, dir, false)) {
			return fmt.Errorf("the data directory is %s, but this service has data in %s, which release "+
				"0.4.0 used regardless of data-dir; nothing was changed: to keep using that data, set data-dir "+
				"to %[2]s or move its files to %[1]s; otherwise move them out of %[2]s", c.DataDir, dir)
		}
	}
	return nil
}

// explainInService adds advice to a startup error that the systemd service's sandbox or user may
// have caused.
func (env *Env) explainInService(err error) error {
	isDenied := errors.Is(err, fs.ErrPermission) || syserr.Is(err, syserr.ReadOnly)
	standard := env.variable(serviceDirVariable)
	if !isDenied || standard == "" {
		return err
	}
	return fmt.Errorf("%w; the service runs as the user vegadb, and can write outside %s only to "+
		"directories that this user owns and that the unit lists in ReadWritePaths", err, standard)
}
