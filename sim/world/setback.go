//go:build faketime

package world

import (
	"errors"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// setBackOneNode restarts the cluster with an old copy of one node's disk, which was taken while the node ran. The
// status must name that node. In all other runs, awaitConvergence fails if an honest node is refused.
func (w *World) setBackOneNode() {
	all := w.present()
	isLastPhase := w.rewound && w.workloads.standby == nil
	if !isLastPhase || len(all) < 3 || !w.awaitConvergence() {
		return
	}
	w.phase("set back")
	u := w.newUser(featureRewind, 1)
	m := pick(u.rng, all)
	old := m.disk.mem.CrashClone(nil)
	m.restart()
	time.Sleep(10 * time.Second)
	w.restartAll(func() { m.disk.mem = old })
	ctx, cancel := w.liveness()
	defer cancel()
	w.eventually(ctx, "the status names the node that was set back", func() error {
		st, err := w.operator.status()
		if err != nil {
			return err
		}
		if line := new(status.Judge(st)).Line(); !strings.Contains(line, "was set back") {
			return errors.New(line)
		}
		return nil
	})
}

// restartAll cuts the power of all machines, and starts them again after change has replaced some disks.
func (w *World) restartAll(change func()) {
	for _, m := range w.present() {
		m.cutPower()
	}
	change()
	for _, m := range w.present() {
		m.start()
	}
}
