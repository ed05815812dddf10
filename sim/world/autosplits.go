//go:build simulated

package world

import (
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file tests automatic partition splits. During the run, the simulated operator enables them
// with low thresholds. At the end, the cluster must have enough partitions to spread its data
// evenly, unless the status explains why it cannot split.

// splitPeriod replaces the 10-second period over which nodes measure request rates, so that
// load-based splits occur even in a short run.
const splitPeriod = 300 * time.Millisecond

// requestCost is the time that nodes count for each request, because the simulated clock does not
// advance while a request executes.
const requestCost = time.Millisecond

// set changes a cluster setting.
func (o *operator) set(key, value string) error {
	return o.request(wire.AdminRequest{Op: wire.AdminSettings, Key: key, Value: value})
}

// allowSplits enables automatic splits and sets the size or load threshold to a random value. It
// ignores errors, because it runs while faults are injected.
func (o *operator) allowSplits(*machine) {
	_ = o.set("auto-split", "on")
	_ = o.set(pick(o.rng, []string{"split-bytes", "split-busy"}), pick(o.rng, []string{"0", "1", "10"}))
}

// finishAutoSplits checks that automatic splits for balance eventually produce enough partitions
// and then stop. It then disables automatic splits, so that the partitions do not change during the
// final checks.
func (w *World) finishAutoSplits() bool {
	if !w.cfg.uses(featureAutoSplits) {
		return true
	}
	if !w.setAndWait("split-bytes", "0") || !w.setAndWait("split-busy", "0") ||
		!w.setAndWait("auto-split", "on") || !w.awaitConvergence() {
		return false
	}
	// w.placed is the status that awaitConvergence saw once all replica moves and splits had
	// finished. The cluster must split until its fullest node is within 25% of the ideal, or until it
	// averages four replicas per node, unless the status lists splits that were prevented.
	st := w.placed
	prevented := len(st.Splits.Verdicts)+len(st.Splits.Crossed)+len(st.Splits.NoMemory) > 0
	var members []ring.Member
	for i, n := range st.Nodes {
		if status.MayHold(&n) {
			members = append(members, ring.Member{ID: ring.NodeID{byte(i)}, Capacity: uint32(n.Capacity), Zone: n.Zone})
		}
	}
	balanced := ring.Imbalance(members, len(st.Partitions), st.Replicas) <= 125
	if !balanced && len(st.Partitions)*st.Replicas < 4*len(members) && !prevented {
		w.fail("too few automatic splits: %d nodes have only %d partitions with %d replicas each",
			len(members), len(st.Partitions), st.Replicas)
	}
	return w.setAndWait("auto-split", "off")
}

// setEventually changes a cluster setting, retrying on errors. It fails the run if the change does
// not succeed in time.
func (w *World) setEventually(key, value string) bool {
	ctx, cancel := w.liveness()
	defer cancel()
	return w.eventually(ctx, "setting "+key, func() error { return w.operator.set(key, value) })
}

// setAndWait is like setEventually, but also waits for the new value to reach all nodes.
func (w *World) setAndWait(key, value string) bool {
	defer time.Sleep(splitPeriod)
	return w.setEventually(key, value)
}

// countAutoSplit counts r as an event if it reports an automatic split. Splits are counted
// separately for each reason.
func (w *World) countAutoSplit(r *slog.Record) {
	if r.Message == "automatic split" {
		w.countEvent("split for " + attribute(r, "for").String())
	}
}
