//go:build faketime

package world

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

const (
	logDir      = dataDir + "/log"
	snapshotDir = dataDir + "/snapshots"
	sectorBytes = 512
)

// corruptFiles powers off m and corrupts the files that choose selects on its disk. It does nothing
// unless the cluster can survive the loss of m.
func (w *World) corruptFiles(m *machine, choose func(*disk) []string) {
	if !m.joined || !w.mayLose(m) {
		return
	}
	w.cutPower(m)
	for _, name := range choose(m.disk) {
		if err := m.disk.corruptFile(name); err != nil {
			w.fail("the simulator failed to corrupt %s: %v", name, err)
		}
	}
}

// contentOf returns the contents of a file.
func contentOf(fs vfs.FS, name string) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, unlimited))
}

// overwrite replaces the contents of a file and syncs it.
func overwrite(fs vfs.FS, name string, content []byte) error {
	f, err := fs.OpenReadWrite(name)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// anyFile selects one random file.
func (d *disk) anyFile() []string {
	return []string{pick(d.rng, slices.Concat(d.filesIn(dataDir), d.filesIn(logDir), d.filesIn(snapshotDir)))}
}

// snapshotsOfRandomPartition selects all snapshots of one random partition.
func (d *disk) snapshotsOfRandomPartition() []string {
	name := snapshot.FileName(uint32(1+d.rng.IntN(d.w.cfg.Partitions)), 0)
	// Strip the log index, leaving the prefix that all of the partition's snapshots share.
	prefix := name[:strings.LastIndex(name, "-")+1]
	return slices.DeleteFunc(d.filesIn(snapshotDir), func(file string) bool {
		return !strings.HasPrefix(path.Base(file), prefix)
	})
}

// filesIn returns the paths of the non-empty files in dir.
func (d *disk) filesIn(dir string) (files []string) {
	names, _ := d.mem.List(dir) // treat a missing directory as empty
	for _, name := range names {
		if info, err := d.mem.Stat(path.Join(dir, name)); err == nil && info.Size > 0 {
			files = append(files, path.Join(dir, name))
		}
	}
	return files
}

// corruptFile flips a bit in the named file, or copies one of its sectors to the wrong offset.
//
// It undoes the change if it hit the last batch of records in the log, because a node cannot
// distinguish such corruption from an interrupted write. See "Not in the model" in the package
// documentation.
func (d *disk) corruptFile(name string) error {
	content, err := contentOf(d.mem, name)
	if err != nil {
		return err
	}
	before := d.logBatches()
	corrupted, how := d.corrupt(slices.Clone(content))
	if err := overwrite(d.mem, name, corrupted); err != nil {
		return err
	}
	// A log that looks intact but has fewer batches has lost its tail undetectably.
	if after := d.logBatches(); after >= 0 && after < before {
		return overwrite(d.mem, name, content)
	}
	d.corrupted = true
	d.harmed = true
	d.w.log.Info("FAULT "+how, "file", name)
	d.w.countEvent("file corrupted")
	return nil
}

// corrupt modifies b in place, and returns it with a description of the change.
func (d *disk) corrupt(b []byte) (corrupted []byte, how string) {
	if sectors := len(b) / sectorBytes; sectors > 1 && d.rng.IntN(3) == 0 {
		from := d.rng.IntN(sectors) * sectorBytes
		to := d.rng.IntN(sectors) * sectorBytes
		copy(b[to:], b[from:from+sectorBytes])
		return b, fmt.Sprintf("sector copied from offset %d to %d", from, to)
	}
	at := d.rng.IntN(len(b))
	b[at] ^= 1 << d.rng.IntN(8)
	return b, fmt.Sprintf("bit flipped at offset %d", at)
}

// logBatches returns the number of record batches in the log, or -1 if the log has corruption that
// a node would detect.
func (d *disk) logBatches() int {
	report, err := wal.Check(d.mem, logDir)
	if err != nil || report.Corruption != nil {
		return -1
	}
	return int(report.Batches)
}
