package status

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// IsHeld reports whether a node gives up its leaderships, by its own verdict or an operator's order.
func IsHeld(n *wire.NodeStatus) bool { return n.Avoided != 0 || (n.Fitness != nil && n.Fitness.Held) }

// checkFitness reports a node that is sick as a finding. A node that is only distant or avoided is
// worth a note.
func (h *Health) checkFitness(n *wire.NodeStatus, nowMs int64) {
	if n.Avoided != 0 {
		h.note("node %s has been avoided%s: it leads only where no other node can, until you run "+
			"vega-client cluster avoid %[1]s --clear", n.Name, since(n.Avoided, nowMs))
	}
	switch f := n.Fitness; {
	case f == nil:
	case f.Fault:
		h.raiseSickness(n.Name, f)
	case f.Held:
		h.note("node %s leaves leadership to other zones: %s", n.Name, symptom(f))
	}
}

// raiseSickness adds the finding for a node whose verdict is a fault.
func (h *Health) raiseSickness(node string, f *wire.Fitness) {
	text := "is held back from leading: " + symptom(f)
	if !f.Held {
		text = "is sick, but may lead because other nodes are held back: " + symptom(f)
	} else if f.RemainingMs > 0 {
		text += fmt.Sprintf(", and it must be well for %v before it leads again", seconds(f.RemainingMs))
	}
	code := health.NodeSlow
	switch f.Cause {
	case fitness.Crashes.String():
		code = health.NodeCrashes
	case fitness.Clock.String():
		code = health.ClockOffset
	}
	finding := h.raise(code, node, "node %s %s", node, text)
	finding.SinceMs = f.SinceMs
	if f.Crashes > 0 {
		finding.Measured(float64(f.Crashes), "crashes")
	} else if f.MeasuredMs != 0 {
		finding.Measured(f.MeasuredMs/1000, "seconds")
	}
}

func seconds(ms int64) time.Duration {
	return (time.Duration(ms) * time.Millisecond).Round(time.Second)
}

// since says how long something has lasted, or nothing if that is unknown.
func since(beganMs, nowMs int64) string {
	if beganMs == 0 || beganMs > nowMs {
		return ""
	}
	return fmt.Sprintf(" for %v", seconds(nowMs-beganMs))
}

// symptom describes the cause of a verdict, and the measurement if it is known.
func symptom(f *wire.Fitness) string {
	var text string
	measured := fmt.Sprintf("%.0f ms per write, against %.1f ms on its peers", f.MeasuredMs, f.UsualMs)
	switch f.Cause {
	case fitness.Disk.String():
		text = "its disk is slow"
	case fitness.Network.String():
		text = "its network is slow or loses packets"
	case fitness.CPU.String():
		text = "it is short of CPU time"
	case fitness.Distance.String():
		text = "it is far from them"
	case fitness.Stalls.String():
		text = "its disk or its process stalls"
		measured = fmt.Sprintf("last for at least %.0f ms", f.MeasuredMs)
	case fitness.Crashes.String():
		text = "it keeps crashing"
		measured = CountOf(f.Crashes, "time") + " in a row"
	case fitness.Clock.String():
		text = "its clock is wrong"
		measured = fmt.Sprintf("an offset of %+.1f s from its peers", f.MeasuredMs/1000)
	default: // a cause that a later release has added
		return "the cause is " + f.Cause
	}
	if f.MeasuredMs == 0 && f.Crashes == 0 {
		return text
	}
	return text + " (" + measured + ")"
}
