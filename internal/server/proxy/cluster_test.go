//go:build integration || long

package proxy

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// storeView is called with every polled View. It must log "the cluster has changed" when the number
// of nodes, partitions or down nodes changes, but not when only the epoch does. Each step is
// compared with the previous one, and want is a fragment of the expected log line.
func TestCluster_LogsOnlyChangesThatAnOperatorCanSee(t *testing.T) {
	var log strings.Builder
	c := &Cluster{opts: Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}}
	// The first view is the baseline. ring.Even(n) is a slot table with n partitions.
	c.storeView(&View{Epoch: 1, Nodes: 3, Slots: ring.Even(1)}, nil)
	for _, step := range []struct {
		view View
		want string // empty if nothing should be logged
	}{
		{View{Epoch: 2, Nodes: 3, Slots: ring.Even(1)}, ""},
		{View{Epoch: 3, Nodes: 4, Slots: ring.Even(1)}, `changed" nodes=4 partitions=1 down=0`},
		{View{Epoch: 4, Nodes: 4, Slots: ring.Even(2)}, `changed" nodes=4 partitions=2 down=0`},
		{View{Epoch: 4, Nodes: 4, Slots: ring.Even(2), NodesDown: 1}, `changed" nodes=4 partitions=2 down=1`},
	} {
		log.Reset()
		c.storeView(&step.view, nil)
		if got := log.String(); !strings.Contains(got, step.want) || (step.want == "" && got != "") {
			t.Errorf("storeView(%+v) logged %q, want %q", step.view, got, step.want)
		}
	}
}
