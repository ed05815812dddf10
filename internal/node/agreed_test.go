package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/testkit/bubble"
	"github.com/prakashpandey/vegadb/testkit/suite"
)

// nextVersion stands for the peer protocol of a later release.
const nextVersion = transport.NewestVersion + 1

func TestAgreedVersion_NodesOfTwoVersionsServeTogetherUntilAllSpeakTheNewerOne(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: transport.OldestVersion}
		for range 3 {
			c.add(wal.Always)
		}
		c.settled(3)
		c.put("key", "value")
		for i := range c.nodes {
			for _, n := range c.nodes {
				if v := metagroup.AgreedVersion(n.meta.View()); v != transport.OldestVersion {
					t.Fatalf("version %d is agreed on after %d of 3 upgrades", v, i)
				}
			}
			c.stop(i)
			c.opts[i].Cluster.NewestVersion = nextVersion
			c.start(i)
			// Any node may lead the meta group, so the test does not wait for the controller.
			view := c.nodes[i].meta.View()
			if op := c.nodes[i].network.RaiseVersion(view); i < 2 && (op != nil || metagroup.AgreedVersion(view) != transport.OldestVersion) {
				t.Fatalf("after %d of 3 upgrades, version %d is agreed on, and the upgraded node would propose %v", i+1, metagroup.AgreedVersion(view), op)
			}
			c.settled(3)
			if got := c.get("key"); got != "value" {
				t.Fatalf("after %d upgrades: read %q", i+1, got)
			}
		}
		for i, n := range c.nodes {
			suite.Eventually(t, "the newest version is agreed on", func() bool { return metagroup.AgreedVersion(n.meta.View()) == nextVersion })
			if got := c.get("key"); got != "value" {
				t.Fatalf("read %q when node %d knew", got, i)
			}
		}
	})
}

// The second node comes before the first one's controller has run.
func TestAgreedVersion_NewClusterNeverRefusesWhatItsFirstNodeCouldDo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: nextVersion}
		c.add(wal.Always)
		c.add(wal.Always)
		view := c.nodes[0].meta.View()
		if v := metagroup.AgreedVersion(view); v != nextVersion {
			t.Errorf("%d members, and the agreed version is %d", len(view.Members), v)
		}
	})
}
