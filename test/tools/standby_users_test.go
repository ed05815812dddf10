//go:build integration || long

package tools

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// startNode(t, 1) starts a node with one partition, which can be restarted with new settings.
// startFollower starts the process that copies the source's writes to the standby, and its await
// method waits until the standby has caught up. standby.Promote makes the standby writable.
// bubble.Test runs a test on a simulated clock and network, so sleeps and timeouts take no real
// time.

// A standby cluster mirrors its source's data but not its ACL users, so applications might be
// unable to log in after a failover. The standby's status must name the users that differ, remember
// them across a restart without a follower, and report them on promotion.
func TestStandby_ReportsDifferingUsersEvenAfterARestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		fastHash := func(c *vegadb.Config) { c.ACLPasswordHash = "sha256" }
		source := startNode(t, 1)
		target := startNode(t, 1)
		source.restart(fastHash)
		target.restart(fastHash)
		setUser := func(n *node, args ...string) {
			t.Helper()
			if _, err := dial(t, n.Addr()).Do(append([]string{"ACL", "SETUSER"}, args...)...); err != nil {
				t.Fatal(err)
			}
		}
		expect := func(want string) {
			t.Helper()
			suite.EventuallySucceeds(t, func() error {
				var status wire.ClusterStatus
				text, err := target.db.Admin(t.Context(), []byte(`{"op":"status"}`))
				if err == nil {
					err = json.Unmarshal(text, &status)
				}
				if err != nil || status.Standby == nil || status.Standby.DifferingUsers != want {
					return fmt.Errorf("standby status = %+v (error: %v), want the differing users %q",
						status.Standby, err, want)
				}
				return nil
			})
		}
		setUser(source, "shop", "on", ">old")
		setUser(target, "shop", "on", ">old")
		f := startFollower(t, &standby.Follower{Source: source.db, Target: target.db})
		f.await()
		expect("none")

		// Change shop's password on the source only, and add a user on the standby only.
		setUser(source, "shop", "resetpass", ">new")
		setUser(target, "former", "on", ">old")
		expect("former, shop")
		f.stop()
		target.restart()
		expect("former, shop")
		if p, err := standby.Promote(t.Context(), target.db, false); err != nil || p.DifferingUsers != "former, shop" {
			t.Errorf("Promote reported the differing users %q (error: %v), want former and shop",
				p.DifferingUsers, err)
		}
	})
}
