package node

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/replicas"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Check examines the data directory o.Dir, and repairs it if apply is set (see datadir.Repair). To
// decide whether a node starts, it runs the node's recovery without modifying the directory, which
// takes as much memory as a startup. If the data exceeds o.Budget, only the files are verified.
func Check(ctx context.Context, o Options, apply bool) (datadir.Report, error) {
	o = withDefaults(o)
	var shortage error
	rehearse := func(dir *datadir.Dir, readOnly vfs.FS) error {
		err := recoverCopy(o, dir, readOnly, func(r *recovery) error { return r.rehearse(ctx) })
		if errors.Is(err, ErrDataDoesNotFit) {
			shortage = err
			return datadir.ErrNotRehearsed
		}
		return err
	}
	report, err := datadir.Repair(o.FS, o.Dir, datadir.Options{Apply: apply, Rehearse: rehearse})
	if shortage != nil {
		what := "the files were verified, but the log was not applied, because " + shortage.Error()
		report.Findings = append(report.Findings, datadir.Finding{Severity: datadir.Note, What: what})
	}
	return report, err
}

// recoverCopy calls run to recover a directory from datadir.OpenCopy into a temporary node that has
// no network and no goroutines, and then frees the node's memory.
//
// If an entry panics, recoverCopy returns an error instead of crashing. In that case, run never
// finishes, and the memory is not freed.
func recoverCopy(o Options, dir *datadir.Dir, readOnly vfs.FS, run func(*recovery) error) error {
	result := make(chan error, 1)
	o.onPanic = func(err error) { result <- err }
	o.FS = readOnly
	o.Dir = dir.Path()
	o.Partitions = dir.Partitions
	n := newNode(o)
	n.dir = dir
	if dictionary := n.dictionaryCopy(); dictionary != nil { // without it, the data may not fit in memory
		n.opts.Compression = dictionary.Codec()
	}
	n.createComponents(0)
	go func() {
		err := run(n.newRecovery())
		n.sideloaded.Close()
		n.set.CloseTables()
		result <- err
	}()
	return <-result
}

// rehearse runs the steps of Node.load that read the directory and can reject it.
func (r *recovery) rehearse(ctx context.Context) error {
	local := peers.Local{Dir: r.dir, Meta: r.meta, Logger: r.logger}
	r.remover = &replicas.Remover{Config: replicas.Config{Local: local, Partitions: r.set, Lost: r.lost}, FS: r.opts.FS}
	if err := r.loadSnapshots(ctx); err != nil {
		return err
	}
	finish := func() error { return finishRecovery(r.groups, r.quarantine) }
	if _, err := r.replayLog(ctx, wal.Options{}, finish); err != nil {
		return err
	}
	if err := r.addSplits(); err != nil {
		return err
	}
	return r.describe().CheckGroups(r.groups)
}
