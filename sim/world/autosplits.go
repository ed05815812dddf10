//go:build faketime

package world

import (
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// splitPeriod replaces the 10 seconds for which nodes count requests, so that a short run has splits for load.
const splitPeriod = 300 * time.Millisecond

func (o *operator) set(key, value string) error {
	return o.ask(wire.AdminRequest{Op: wire.AdminSettings, Key: key, Value: value})
}

// allowSplits turns automatic splits on, and changes the limit for size or load.
func (o *operator) allowSplits(*machine) {
	_ = o.set("auto-split", "on")
	_ = o.set(pick(o.rng, []string{"split-bytes", "split-rate"}), pick(o.rng, []string{"0", "1", "10"}))
}

// endsAutoSplits checks that the splits for balance come to their end. Then it turns automatic splits off,
// so that the partitions stay as they are for the last checks.
func (w *World) endsAutoSplits() bool {
	if !w.cfg.uses(featureAutoSplits) {
		return true
	}
	if !w.sets("split-bytes", "0") || !w.sets("split-rate", "0") || !w.sets("auto-split", "on") || !w.awaitConvergence() {
		return false
	}
	st := w.placed
	prevented := len(st.Splits.Crossed)+len(st.Splits.NoMemory) > 0
	nodes := status.New(st).Members() // without those that are drained
	if nodes > st.Replicas && len(st.Partitions)*st.Replicas < 4*nodes && !prevented {
		w.fail("%d nodes have only %d partitions with %d replicas", nodes, len(st.Partitions), st.Replicas)
	}
	return w.sets("auto-split", "off")
}

// setEventually changes a setting of the cluster. If that fails for too long, the run fails.
func (w *World) setEventually(key, value string) bool {
	ctx, cancel := w.liveness()
	defer cancel()
	return w.eventually(ctx, "the setting "+key, func() error { return w.operator.set(key, value) })
}

// sets is setEventually, and waits until all nodes know the setting.
func (w *World) sets(key, value string) bool {
	defer time.Sleep(splitPeriod)
	return w.setEventually(key, value)
}

// countAutoSplit counts the splits in the nodes' logs, by their reason.
func (w *World) countAutoSplit(r *slog.Record) {
	if r.Message == "automatic split" {
		w.countEvent("split for " + attribute(r, "for").String())
	}
}
