//go:build integration || long

package local

import (
	"errors"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/types"
)

// An in-memory standalone node supports neither snapshots nor cluster administration. Each
// resulting error must match its nodeapi sentinel, and must also carry a wire status that can be
// sent to a client.
func TestLocal_ErrorsMatchTheirCauseAndHaveAStatus(t *testing.T) {
	n, err := node.Open(node.Options{Commands: types.Table(), Partitions: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	l := New(n, n.PartitionSet().Reader, n.TopologyCache())
	_, startErr := l.Snapshots.Start()
	_, executeErr := l.Admin.Execute(t.Context(), (&wire.AdminRequest{Op: wire.AdminPause}).Append(nil))
	for _, c := range []struct{ got, want error }{
		{startErr, nodeapi.ErrNotPersistent},
		{l.Snapshots.Write(t.Context()), nodeapi.ErrNotPersistent},
		{executeErr, nodeapi.ErrNotClustered},
	} {
		wireErr, ok := errors.AsType[*wire.Error](c.got)
		if !errors.Is(c.got, c.want) || !ok || wireErr.Status != wire.Unsupported {
			t.Errorf("got error %v (as a wire error: %v), want %v with status Unsupported", c.got, wireErr, c.want)
		}
	}
	// A standalone node holds and leads both of its partitions.
	if st := l.Stats(); st.Node.Led != 2 || st.Node.Replicated != 2 || st.Cluster != nil {
		t.Errorf("Stats() = %+v, want 2 partitions led, 2 replicated and no cluster section", st)
	}
}
