//go:build unix && (integration || long)

package clustertest

import (
	"os"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

func TestMain(m *testing.M) {
	echoIfAsked()
	os.Exit(Main(m))
}

func TestTorment_FindsNoViolationInAHealthyNode(t *testing.T) {
	t.Parallel()
	c := Start(t, Options{})
	n := Nemesis{Seed: 1, Count: 2, Faults: []Fault{Kill(AnyNode, 50*time.Millisecond), Pause(AnyNode, 50*time.Millisecond)}}
	c.Torment(t, history.Workload{Seed: 1, Pause: time.Millisecond}, time.Minute, n)
}
