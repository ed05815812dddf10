//go:build simulated

package world

import (
	"errors"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// rollBackOneNode restarts the cluster after replacing one node's disk with an old copy that was
// taken while the node was running, as if an operator had restored a volume snapshot. That node has
// forgotten log entries and votes that the others rely on, so the cluster status must identify it.
//
// All other runs test for false positives, because their wait for a healthy cluster
// (awaitConvergence) fails if an intact node is rejected.
func (w *World) rollBackOneNode() {
	all := w.present()
	// The cluster is not repaired afterward, so no later phase may need it. That is the case after
	// the rewind phase, which rolls back all disks, unless a standby cluster remains to be
	// promoted.
	isLastPhase := w.rewound && w.workloads.standby == nil
	if !isLastPhase || len(all) < 3 || !w.awaitConvergence() {
		return
	}
	w.phase("set back")
	u := w.newUser(featureRewind, 1)
	m := pick(u.rng, all)
	// Copy the disk's synced data, and then let the node restart and run on, so that the copy
	// becomes outdated.
	old := m.disk.mem.CrashClone(nil)
	m.restart()
	time.Sleep(10 * time.Second)
	w.restartAll(func() { m.disk.mem = old })
	ctx, cancel := w.liveness()
	defer cancel()
	w.eventually(ctx, "waiting for the status to report the rolled-back node", func() error {
		st, err := w.operator.status()
		if err != nil {
			return err
		}
		if line := new(status.Evaluate(st)).Line(); !strings.Contains(line, "was set back") {
			return errors.New(line)
		}
		return nil
	})
}

// restartAll cuts the power to all machines, calls change to replace some of their disks, and then
// starts them again.
func (w *World) restartAll(change func()) {
	for _, m := range w.present() {
		m.cutPower()
	}
	change()
	for _, m := range w.present() {
		m.start()
	}
}
