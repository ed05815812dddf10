package metagroup

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// TestLogger_NamesANodeEvenAfterItsRemoval logs the same line before a node joins, while it is a
// member, and after its removal. The node's ID must appear as its first eight digits at first, and
// as the name "db2" from then on. An ID that is part of a file name must be left alone.
func TestLogger_NamesANodeEvenAfterItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// r is the only replica of a meta group. Its Logger method wraps a logger so that node IDs
		// are printed as names.
		r, _ := startReplica(t)
		id := ring.NodeID{2}
		var out strings.Builder
		logger := r.Logger(slog.New(slog.NewTextHandler(&out, nil))).With("part", "test")
		// checkName commits ops, logs the line, and checks that it refers to the node as name.
		checkName := func(name string, ops ...meta.Op) {
			t.Helper()
			for _, op := range ops {
				if _, err := r.Commit(t.Context(), op); err != nil {
					t.Fatal(err)
				}
			}
			out.Reset()
			// The ID appears in each kind of attribute that is rewritten: a NodeID, an error and a
			// string.
			logger.Info("lost", "peer", id, "err", fmt.Errorf("node %v: no file %[1]v.log", id), "tries", 3,
				"said", "node "+id.String())
			want := fmt.Sprintf(`part=test peer=%s err="node %[1]s: no file %v.log" tries=3 said="node %[1]s"`, name, id)
			if !strings.Contains(out.String(), want) {
				t.Errorf("got log line %swant it to contain %s", out.String(), want)
			}
		}
		// These are the first eight hexadecimal digits of NodeID{2}.
		checkName("02000000")
		node := meta.NodeInfo{ID: id, Name: "db2", Addr: "b:1", PeerAddr: "b:2"}
		checkName("db2", &meta.Join{Cluster: r.View().Cluster, Node: node})
		// Forget deletes the removed member from the state, so the name must now come from the
		// replica's own record.
		checkName("db2", &meta.Remove{Node: id}, &meta.Forget{Node: id})
		if r.View().Member(id) != nil {
			t.Error("the node is still a member after Remove and Forget")
		}
	})
}
