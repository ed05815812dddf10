//go:build integration || long

package embedded

import (
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Two of five nodes die and are replaced without an operator. Everything must then survive the loss
// of a third node, and the dead nodes must be able to return.
func TestReplacedNodes_CountTowardNoMajorityUntilTheyReturn(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 5)
		addrs := cluster.Addrs()
		db := inprocess.Open(t, client.Options{Addresses: addrs[:1]})
		setting := wire.AdminRequest{Op: wire.AdminSettings, Key: "replace-after", Value: "5s"}
		if _, err := db.Admin(t.Context(), setting.Append(nil)); err != nil {
			t.Fatal(err)
		}
		awaitExcluded := func(want int) {
			suite.Eventually(t, "exactly the dead nodes are excluded", func() bool {
				// The request fails if it is sent to a node that has just crashed.
				reply, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
				return err == nil && strings.Count(string(reply), `"excluded":true`) == want
			})
		}
		crash := func(i int) {
			if err := cluster.Crash(i); err != nil {
				t.Fatal(err)
			}
		}
		// publishTo checks that a message from the first node reaches a subscriber on node i.
		publishTo := func(i int) {
			subscriber := resptest.Dial(t, addrs[i])
			defer subscriber.Close()
			subscriber.Want([]any{"subscribe", "news", 1}, "SUBSCRIBE news")
			resptest.Dial(t, addrs[0]).Want(resptest.Contains(":"), "PUBLISH news hello")
			subscriber.WantNext([]any{"message", "news", "hello"})
		}

		crash(4)
		awaitExcluded(1)
		crash(3)
		awaitExcluded(2)
		crash(2)
		time.Sleep(5 * time.Second) // simulated time, for elections
		publishTo(1)
		resptest.Dial(t, addrs[1]).Want("+OK", "ACL SETUSER ann on")

		for i := 2; i < 5; i++ {
			if _, err := cluster.Restart(i); err != nil {
				t.Fatal(err)
			}
		}
		awaitExcluded(0)
		restartNode(t, cluster, 1) // also waits for the cluster to settle
		publishTo(4)
	})
}
