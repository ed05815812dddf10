//go:build integration || long

package node

import (
	"errors"
	"math/rand"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests run clusters in one process, with a simulated clock and network (bubble.Test). In a
// testCluster, version is the newest protocol version that its nodes support. add(wal.Always)
// starts a node that syncs every write, and startPeers starts several. powerOff(i) cuts the power
// to node i, and start(i) restarts it with the options in opts[i]. awaitConverged(n) waits until
// the cluster has settled with n replicas per partition.
//
// The agreed version is stored in the meta group, and n.meta.View() is a node's copy of that state.
// A background controller raises the version. This release supports the versions from
// clusterversion.Oldest to clusterversion.Newest.

// nextVersion simulates the peer protocol of a later release.
const nextVersion = clusterversion.Newest + 1

// The agreed version is the peer protocol version that the whole cluster uses. This test upgrades
// three nodes one at a time. The cluster must keep serving at the old version until the last node
// has been upgraded.
func TestAgreedVersion_IsRaisedOnlyAfterAllNodesAreUpgraded(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: clusterversion.Oldest}
		for range 3 {
			c.add(wal.Always)
		}
		c.awaitConverged(3)
		c.put("key", "value")
		for i := range c.nodes {
			for _, n := range c.nodes {
				if v := metagroup.AgreedVersion(n.meta.View()); v != clusterversion.Oldest {
					t.Fatalf("after %d of 3 upgrades, AgreedVersion() = %d, want %d", i, v, clusterversion.Oldest)
				}
			}
			c.powerOff(i)
			c.opts[i].Cluster.NewestVersion = nextVersion
			c.start(i)
			// The controller runs on the meta group's leader, which may be any node. Instead of
			// waiting for it, check directly what the upgraded node would propose.
			view := c.nodes[i].meta.View()
			if op := c.nodes[i].network.RaiseVersion(view); i < 2 &&
				(op != nil || metagroup.AgreedVersion(view) != clusterversion.Oldest) {
				t.Fatalf("after %d of 3 upgrades, AgreedVersion() = %d and RaiseVersion() = %v, want the "+
					"oldest version and nil", i+1, metagroup.AgreedVersion(view), op)
			}
			c.awaitConverged(3)
			if got := c.get("key"); got != "value" {
				t.Fatalf("after %d upgrades, get(key) = %q, want %q", i+1, got, "value")
			}
		}
		for i, n := range c.nodes {
			suite.Eventually(t, "the newest version is agreed on", func() bool { return metagroup.AgreedVersion(n.meta.View()) == nextVersion })
			if got := c.get("key"); got != "value" {
				t.Fatalf("after node %d learned the new version, get(key) = %q, want %q", i, got, "value")
			}
		}
	})
}

// Release 0.5.0 stores split-rate, whose value 0 disables splits for load.
func TestSettings_ZeroSplitRateBecomesZeroSplitBusy(t *testing.T) {
	t.Parallel()
	for rate, wantBusy := range map[string]int64{"0": 0, "500": 70} {
		bubble.Test(t, func(t *testing.T) {
			c := startPeers(t, 2, wal.Always)
			c.awaitConverged(2)
			set := func(key, value string) error {
				_, err := c.nodes[0].meta.Commit(t.Context(), &meta.SetSetting{Key: key, Value: value})
				return err
			}
			if err := errors.Join(set("split-busy", "70"), set("split-rate", rate)); err != nil {
				t.Fatal(err)
			}
			suite.Eventually(t, "split-rate has been converted", func() bool {
				view := c.nodes[0].meta.View()
				if got := metagroup.SplitRules(view).BusyPercent; got != wantBusy {
					t.Fatalf("with split-rate %s, split-busy is %d, want %d", rate, got, wantBusy)
				}
				return view.Setting("split-rate") == ""
			})
			if err := set("split-busy", "30"); err != nil {
				t.Errorf("setting split-busy after the conversion returned %v, want nil", err)
			}
		})
	}
}

// The meta group holds a version that is older than any this release supports, as an old release
// would have left it, and one member is permanently down. The version must still be raised to
// Oldest.
func TestAgreedVersion_BelowOldestIsRaisedWithoutWaitingForAllMembers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 3, wal.Always)
		c.awaitConverged(3)
		c.powerOff(2)
		// Restart the other nodes so that they no longer know the version of the stopped node.
		for i := range 2 {
			c.powerOff(i)
			c.start(i)
		}
		n := c.nodes[0]
		suite.Eventually(t, "version 1 is recorded", func() bool {
			_, err := n.meta.Commit(t.Context(), &meta.SetSetting{Key: metagroup.SettingAgreedVersion, Value: "1"})
			return err == nil
		})
		suite.Eventually(t, "the version is raised to Oldest", func() bool {
			return metagroup.AgreedVersion(n.meta.View()) == clusterversion.Oldest
		})
	})
}

// A new cluster must use its first node's version from the beginning, even if a second node joins
// before the first node's controller has run.
func TestAgreedVersion_NewClusterStartsAtItsFirstNodesVersion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: nextVersion}
		c.add(wal.Always)
		c.add(wal.Always)
		view := c.nodes[0].meta.View()
		if v := metagroup.AgreedVersion(view); v != nextVersion {
			t.Errorf("with %d members, AgreedVersion() = %d, want %d", len(view.Members), v, nextVersion)
		}
	})
}

// Three nodes with the same seed list form a cluster, which must start at the lowest of their
// versions. The third node joins late, when the other two could already have agreed on a newer
// version.
func TestAgreedVersion_MixedVersionsBootstrapOneCluster(t *testing.T) {
	t.Parallel()
	const older, newer = clusterversion.Oldest, clusterversion.Newest
	for _, versions := range [][]uint8{{newer, newer, newer}, {newer, newer, older}, {older, newer, newer}} {
		bubble.Test(t, func(t *testing.T) {
			addrs := freeAddrs(t, len(versions))
			var wg sync.WaitGroup
			for i, addr := range addrs {
				wg.Go(func() {
					o := seedOptions(t, addr, addrs)
					o.Cluster.NewestVersion = versions[i]
					n, err := Open(o)
					if err != nil {
						t.Errorf("versions %v: node %d: Open failed: %v", versions, i, err)
						return
					}
					t.Cleanup(func() { n.Close() })
					if i == 2 {
						timeutil.Sleep(t.Context(), 20*time.Second)
					}
					n.network.Advertise(addr, "", "")
					if err := n.Load(t.Context()); err != nil {
						t.Errorf("versions %v: node %d: Load failed: %v", versions, i, err)
						return
					}
					if got, want := metagroup.AgreedVersion(n.meta.View()), slices.Min(versions); got != want {
						t.Errorf("versions %v: node %d starts at version %d, want %d", versions, i, got, want)
					}
				})
			}
			wg.Wait()
		})
	}
}

func TestAgreedVersion_SoleMemberIsUpgradedAtStartup(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, version: clusterversion.Oldest}
		c.add(wal.Always)
		c.powerOff(0)
		// Zero selects this release's newest version, which simulates an upgrade.
		c.opts[0].Cluster.NewestVersion = 0
		c.start(0)
		if got := metagroup.AgreedVersion(c.nodes[0].meta.View()); got != clusterversion.Newest {
			t.Errorf("the upgraded node runs at version %d, want %d", got, clusterversion.Newest)
		}

		// The cluster now uses the newer version, so a node of the older release must not be able
		// to join.
		older := peerOptions(t, vfs.NewMem(), wal.Always, c.nodes[0].network.PeerAddr())
		older.Cluster.NewestVersion = clusterversion.Oldest
		const want = "upgrade the connecting node to a newer release"
		if _, err := Open(older); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Open of an older joining node = %v, want an error containing %q", err, want)
		}
	})
}

// After a crash, the entry that admitted an older node may be in the log without having been
// applied. The restarted node must not conclude that it is the only member and raise the version.
func TestAgreedVersion_StaysIfAnOlderNodeHasJoinedJustBeforeACrash(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		// While it is enabled, the crasher appends to c.crashes the disks that power failures would
		// leave behind.
		c := &crasher{mem: disk, rng: rand.New(rand.NewSource(int64(suite.Seed(t)))), every: 1}
		o := peerOptions(t, vfs.Inject(disk, c.hook), wal.Always)
		o.Cluster.NewestVersion = clusterversion.Oldest
		n := open(t, o)
		c.mu.Lock()
		// Record a disk image before every disk operation while an older node joins.
		c.enabled = true
		c.mu.Unlock()
		older := peerOptions(t, vfs.NewMem(), wal.Always, n.network.PeerAddr())
		older.Cluster.NewestVersion = clusterversion.Oldest
		joiner, err := Open(older)
		if err != nil {
			t.Fatal(err)
		}
		joiner.network.Advertise("client:1", "", "")
		if err := joiner.Load(t.Context()); err != nil {
			t.Error(err)
		}
		closeNode(t, joiner)
		closeNode(t, n)

		// Restart from each image as the newest release. If the join survived, the version must
		// stay unchanged.
		for i, crash := range c.crashes {
			n := open(t, peerOptions(t, crash.disk, wal.Always))
			// Give the controller time to run.
			time.Sleep(3 * time.Second)
			view := n.meta.View()
			if v := metagroup.AgreedVersion(view); len(view.Members) > 1 && v != clusterversion.Oldest {
				t.Errorf("after crash %d, AgreedVersion() = %d, want the oldest version, which the "+
					"second member needs", i, v)
			}
			closeNode(t, n)
		}
	})
}
