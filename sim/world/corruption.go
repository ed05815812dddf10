//go:build simulated

package world

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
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
	if !m.joined || m.disk.decayed || !w.mayLose(m) {
		return
	}
	w.cutPower(m)
	for _, name := range choose(m.disk) {
		m.disk.corrupted = m.disk.corruptFile(name) || m.disk.corrupted
	}
}

// corruptRedundantFile powers off m and corrupts one file that its recovery does not need. This can
// happen to every machine, so the cluster may depend on m starting again. Each disk is hit only
// once, because two files can each make the other redundant.
func (w *World) corruptRedundantFile(m *machine) {
	if !m.joined || m.disk.decayed || m.disk.corrupted {
		return
	}
	w.cutPower(m)
	kinds := slices.DeleteFunc(m.disk.redundantFiles(), func(files []string) bool { return len(files) == 0 })
	if len(kinds) > 0 {
		m.disk.decayed = m.disk.corruptFile(pick(m.disk.rng, pick(m.disk.rng, kinds)))
	}
}

// redundantFiles returns the files that a node must be able to start without, grouped by kind. See
// the invariants of package datadir.
func (d *disk) redundantFiles() [][]string {
	small := slices.DeleteFunc(d.filesIn(dataDir), func(file string) bool {
		return slices.Contains([]string{"VEGA", "FLOORS", "HALTED"}, path.Base(file))
	})
	var checkpoint datadir.Checkpoint
	text, _ := contentOf(d.mem, dataDir+"/CHECKPOINT") // without this file, the whole log is needed
	if start := bytes.IndexByte(text, '{'); start >= 0 {
		_ = json.NewDecoder(bytes.NewReader(text[start:])).Decode(&checkpoint)
	}
	segments := slices.DeleteFunc(d.filesIn(logDir), func(file string) bool {
		return path.Base(file) >= fmt.Sprintf("%016d.wal", checkpoint.Segment)
	})
	olderSnapshots := slices.DeleteFunc(d.filesIn(snapshotDir), func(file string) bool {
		group, index, ok := snapshot.ParseName(path.Base(file))
		return !ok || index >= checkpoint.Snapshots[group]
	})
	return [][]string{small, segments, olderSnapshots, d.filesIn(dataDir + "/history")}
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
func (d *disk) corruptFile(name string) (changed bool) {
	content, err := contentOf(d.mem, name)
	if err != nil {
		d.w.fail("the simulator failed to read %s: %v", name, err)
		return false
	}
	write := func(b []byte) {
		if err := overwrite(d.mem, name, b); err != nil {
			d.w.fail("the simulator failed to overwrite %s: %v", name, err)
		}
	}
	before := d.logBatches()
	corrupted, how := d.corrupt(slices.Clone(content))
	write(corrupted)
	// A log that looks intact but has fewer batches has lost its tail undetectably.
	if after := d.logBatches(); after >= 0 && after < before {
		write(content)
		return false
	}
	d.harmed = true
	d.w.log.Info("FAULT "+how, "file", name)
	d.w.countEvent("file corrupted in " + path.Dir(name))
	return true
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
