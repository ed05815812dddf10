package servercmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
)

// imageVolumeVariable names the container image's volume. The image does not set data-dir itself,
// because that could not be distinguished from the operator's choice.
const imageVolumeVariable = "VEGADB_IMAGE_VOLUME"

// chooseDirInImage sets data-dir in the container image, unless a flag, a variable or Redis's dir
// setting has done so. It prefers data-dir from the configuration file, then the working directory
// if the server replaces Redis, and then the image's volume.
//
// Release 0.4.0 always used the volume in these cases, so data that is found there takes priority.
func (r *redisStart) chooseDirInImage(c *config.Server, from config.Origins) (err error) {
	inImage := volume{fs: r.env.FS, names: r.result, dir: r.env.variable(imageVolumeVariable)}
	preferred := volume{fs: r.env.FS, names: r.result, dir: c.DataDir}
	origin := from["data-dir"]
	if inImage.dir == "" || r.result.Dir != "" || (origin != config.FromDefault && origin != config.FromFile) {
		return nil
	}
	if origin == config.FromDefault {
		from["data-dir"] = config.FromEnv
		preferred.dir, err = filepath.Abs(".")
		if err != nil {
			return err
		}
	}
	inVolume := inImage.contents()
	inPreferred := preferred.contents()
	// Under its own name, the server uses the working directory only to continue with the data that
	// it stored there under Redis's name.
	if origin == config.FromDefault && !r.asRedis() && (inPreferred != ownData || inVolume == ownData) {
		c.DataDir = inImage.dir
		return nil
	}
	c.DataDir = preferred.dir
	isSame := sameFile(dataDirIn(r.env.FS, preferred.dir, false), dataDirIn(r.env.FS, inImage.dir, false))
	if isSame || inVolume == nothing || (inVolume == exports && inPreferred > exports) {
		return nil
	}
	if inPreferred > exports || inPreferred == inVolume {
		return fmt.Errorf("both %s and %s hold data, and earlier releases of this image used %[2]s: choose "+
			"one with --dir %[1]s or --dir %[2]s; the other one is left unchanged", preferred.dir, inImage.dir)
	}
	c.DataDir = inImage.dir
	from["data-dir"] = config.FromEnv
	r.unusedDir = preferred.dir
	return nil
}

// contents classifies the most important files in a volume, in order of increasing importance.
type contents int

const (
	nothing contents = iota
	exports          // only VegaDB's exports, which are never newer than the data in another directory
	redisData
	ownData // a data directory that VegaDB has used, even if it is corrupt
)

// contents returns nothing for a volume that cannot be read. If the server uses that volume, plan
// reports the error.
func (v *volume) contents() (found contents) {
	if _, err := v.fs.List(v.dir); err != nil {
		return nothing
	}
	used, _, err := datadir.Peek(v.fs, dataDirIn(v.fs, v.dir, false))
	if used || (err != nil && !errors.Is(err, datadir.ErrForeign)) {
		return ownData
	}
	files, _ := v.files()
	for path := range files {
		// An export that root made in the container may be unreadable. The image's entry point has
		// already made this check as root.
		if isReadable(path) && !dumpfile.IsDisposable(path) {
			return redisData
		}
		found = exports
	}
	return found
}

func isReadable(path string) bool {
	f, err := os.Open(path)
	return err == nil && f.Close() == nil
}
