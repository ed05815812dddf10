package status

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestCheckFitness_OnlyFaultsAreProblems(t *testing.T) {
	for _, c := range []struct {
		node      wire.NodeStatus
		isProblem bool
		want      string
	}{
		{wire.NodeStatus{Avoided: 40_000}, false, "node db has been avoided for 1m0s"},
		{wire.NodeStatus{Fitness: &wire.Fitness{Cause: "distance", Held: true}}, false, "leaves leadership"},
		{wire.NodeStatus{Fitness: &wire.Fitness{Cause: "cpu", Fault: true}}, true, "sick, but may lead"},
		{wire.NodeStatus{Fitness: &wire.Fitness{Cause: "heat", Fault: true}}, true, "the cause is heat"},
		{
			wire.NodeStatus{Fitness: &wire.Fitness{Cause: "crashes", Fault: true, Held: true, SinceMs: 95_000, Crashes: 2}},
			true, "held back from leading: it keeps crashing (2 times in a row)",
		},
	} {
		var h Health
		c.node.Name = "db"
		h.checkFitness(&c.node, 100_000)
		text := h.Line()
		if h.Passes() == c.isProblem || h.Verdict != Healthy || !strings.Contains(text, c.want) {
			t.Errorf("got %+v, want %q (as a problem: %v)", h, c.want, c.isProblem)
		}
	}
}
