//go:build integration || long

package embedded

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests how nodes join a cluster with --join, whose addresses are called seeds. A node
// that must not join has to fail with an error that explains why, and existing members must find
// each other again after their addresses change.

// secretFile holds the cluster secret shared by all nodes in these tests.
const secretFile = "testdata/cluster.secret"

// onDisk returns an option that gives a node a data directory and a peer port, and sets the address
// it joins.
func onDisk(dir, join string) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.PeerAddr = "127.0.0.1:0"
		c.Join = join
		c.Partitions = 0
		c.ClusterSecretFile = secretFile
	}
}

// startError starts a node that is expected to fail within a few seconds, and returns the error
// message.
func startError(t *testing.T, options ...func(*vegadb.Config)) string {
	t.Helper()
	cfg := vegadb.DefaultConfig()
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = ""
	cfg.DataDir = t.TempDir()
	cfg.LogSegmentBytes = 8 << 20
	cfg.MaxValueBytes = 1 << 20
	cfg.OnFatal = func(err error) { t.Errorf("vegadb: %v", err) }
	cfg.Machine = &node.Machine{Network: bubble.Network(t)}
	for _, option := range options {
		option(&cfg)
	}
	node, err := vegadb.Start(cfg)
	if err == nil {
		node.Close(context.Background())
		t.Fatal("Start succeeded, want an error")
	}
	return err.Error()
}

// wantErrorText checks that the error message msg contains all of the given phrases. what describes
// the rejected node.
func wantErrorText(t *testing.T, what, msg string, phrases ...string) {
	t.Helper()
	for _, phrase := range phrases {
		if !strings.Contains(msg, phrase) {
			t.Errorf("%s was rejected with %q, want the error to contain %q", what, msg, phrase)
		}
	}
}

func TestJoin_RejectionsExplainTheReason(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := vegadbtest.Start(t, onDisk(t.TempDir(), ""), func(c *vegadb.Config) { c.AdminAddr = "127.0.0.1:0" })

		// Starting and stopping a node without --join leaves a separate cluster in its directory.
		other := t.TempDir()
		vegadbtest.Stop(t, vegadbtest.Start(t, onDisk(other, "")))
		wantErrorText(t, "a node in another cluster", startError(t, onDisk(other, first.PeerAddr())),
			"belongs to cluster", "remove --join")
		// An existing node starts even if its seeds are unreachable.
		vegadbtest.Stop(t, vegadbtest.Start(t, onDisk(other, "127.0.0.1:1")))

		wantErrorText(t, "a different number of partitions",
			startError(t, onDisk(t.TempDir(), first.PeerAddr()), func(c *vegadb.Config) { c.Partitions = 8 }),
			// The error must state the cluster's partition count and the remedy.
			fmt.Sprint(first.Facts().Node.Partitions)+" partitions", "omit --partitions")
		wantErrorText(t, "a client port for a seed", startError(t, onDisk(t.TempDir(), first.Addr())),
			first.Addr()+" is not a node's peer port", "it is the client port", "8344")
		wantErrorText(t, "an admin port for a seed", startError(t, onDisk(t.TempDir(), first.AdminAddr())),
			first.AdminAddr()+" is not a node's peer port", "it is an HTTP server", "8344")
		wantErrorText(t, "an in-memory node",
			startError(t, func(c *vegadb.Config) { c.InMemory, c.Join = true, first.PeerAddr() }), "in-memory")

		// A node started on a copy of a member's data directory has the same identity as that
		// member.
		member := t.TempDir()
		second := vegadbtest.Start(t, onDisk(member, first.PeerAddr()))
		suite.Eventually(t, "the second node is ready", func() bool { return second.State().Ready })
		duplicate := t.TempDir()
		copyLive(t, duplicate, member)
		cfg := vegadb.DefaultConfig()
		cfg.Addr = "127.0.0.1:0"
		cfg.AdminAddr = ""
		cfg.DataDir = duplicate
		cfg.PeerAddr = "127.0.0.1:0"
		cfg.ClusterSecretFile = secretFile
		cfg.LogSegmentBytes = 8 << 20
		cfg.MaxValueBytes = 1 << 20
		cfg.Machine = &node.Machine{Network: bubble.Network(t)}
		copied, err := vegadb.Start(cfg)
		// The copy may start, but it cannot serve clients, because the members do not talk to it.
		if err == nil {
			if copied.Facts().State.Ready && copied.Facts().Node.Keys > 0 {
				t.Error("the node started from the copy is serving data")
			}
			copied.Close(context.Background())
		}
		if !second.Facts().State.Ready {
			t.Error("the original member is no longer ready after its copy was started")
		}
	})
}

// copyLive copies the data directory of a running node. It ignores files that disappear during the
// copy.
func copyLive(t *testing.T, to, from string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		name, err := filepath.Rel(from, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), data, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// A node that has lost its log must not vote under its old identity (fault 11 in
// test/faults/README.md).
func TestJoin_NodeWhoseDiskWasWipedDoesNotStartUnderItsOldIdentity(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		first := vegadbtest.Start(t, onDisk(t.TempDir(), ""))
		dir := t.TempDir()
		vegadbtest.Stop(t, vegadbtest.Start(t, onDisk(dir, first.PeerAddr())))
		// Delete the node's data, but keep the file that holds its identity.
		for _, part := range []string{"log", "snapshots"} {
			err := filepath.WalkDir(filepath.Join(dir, part), func(path string, d fs.DirEntry, err error) error {
				if err != nil || d.IsDir() {
					return err
				}
				return os.Remove(path)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		wantErrorText(t, "a wiped node", startError(t, onDisk(dir, first.PeerAddr())), "the log is missing", "--join")
	})
}

func TestPeers_AuthenticateWithCertificates(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		ca := t.TempDir()
		cert, key, _ := writeCertificate(t, ca, "peers")
		otherCA := t.TempDir()
		otherCert, otherKey, _ := writeCertificate(t, otherCA, "strangers")
		withTLS := func(cert, key, ca string) func(*vegadb.Config) {
			return func(c *vegadb.Config) {
				c.PeerTLSCert = cert
				c.PeerTLSKey = key
				c.PeerTLSCA = ca
				c.ClusterSecretFile = ""
			}
		}
		// The certificates are self-signed, so each one is also its own CA.
		first := vegadbtest.Start(t, onDisk(t.TempDir(), ""), withTLS(cert, key, cert))
		second := vegadbtest.Start(t, onDisk(t.TempDir(), first.PeerAddr()), withTLS(cert, key, cert))
		if second.Facts().Node.ClusterID != first.Facts().Node.ClusterID {
			t.Error("the second node has a different cluster ID, want it to join the first node's cluster")
		}
		wantErrorText(t, "an untrusted certificate",
			startError(t, onDisk(t.TempDir(), first.PeerAddr()), withTLS(otherCert, otherKey, otherCert)),
			"cannot join a cluster", "certificate")
	})
}

// All nodes restart on new addresses, so every address in the cluster's replicated metadata is
// stale and no node can announce its new one. The nodes must find each other through --join.
func TestJoin_NodesThatHaveAllMovedFindEachOtherByJoin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		nodes := make([]*vegadb.Node, len(dirs))
		start := func() {
			seed := ""
			for i, dir := range dirs {
				nodes[i] = vegadbtest.Start(t, onDisk(dir, seed)) // on new, previously unknown ports
				seed = nodes[0].PeerAddr()
			}
		}
		start()
		awaitHealthy(t, nodes)
		var stops sync.WaitGroup
		for _, node := range nodes {
			stops.Go(func() { vegadbtest.Stop(t, node) })
		}
		stops.Wait()
		start()
		awaitHealthy(t, nodes)
	})
}

// Two of three nodes restart, one of them on a new address. The other can learn that address only
// from the moved node itself.
func TestJoin_MovedNodeAnnouncesItsAddressToAPeerThatCannotReachIt(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		nodes := make([]*vegadb.Node, len(dirs))
		seed := ""
		for i, dir := range dirs {
			nodes[i] = vegadbtest.Start(t, onDisk(dir, seed))
			seed = nodes[0].PeerAddr()
		}
		awaitHealthy(t, nodes)
		var stops sync.WaitGroup
		for _, node := range nodes {
			stops.Go(func() { vegadbtest.Stop(t, node) })
		}
		stops.Wait()

		// The third node returns on a new port, and the first node later returns on its old one.
		// Neither has a seed.
		vegadbtest.Start(t, onDisk(dirs[2], ""))
		// Wait until the network has dropped the frames that the node sends at startup.
		time.Sleep(time.Second)
		stayed := vegadbtest.Start(t, onDisk(dirs[0], ""), func(c *vegadb.Config) { c.PeerAddr = seed })
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		db := inprocess.Open(t, client.Options{Addresses: []string{stayed.Addr()}})
		if _, err := db.Put(ctx, "k", []byte("v")); err != nil {
			t.Fatalf("Put failed, so the two nodes have not formed a majority: %v", err)
		}
	})
}

// awaitHealthy waits until all nodes are members at their current addresses and hold their
// replicas.
func awaitHealthy(t *testing.T, nodes []*vegadb.Node) {
	t.Helper()
	suite.Eventually(t, "the cluster is healthy", func() bool {
		c := nodes[2].Facts().Cluster
		return c != nil && c.Partitions.WithoutLeader+c.Partitions.Degraded == 0 && len(c.Members) == len(nodes) && c.Raft.Followers > 0 && everyMemberAt(c, nodes)
	})
}

// everyMemberAt reports whether the cluster lists an active member at each node's peer address.
func everyMemberAt(c *stats.Cluster, nodes []*vegadb.Node) bool {
	active := map[string]bool{}
	for i := range c.Members {
		if c.Members[i].State == "active" {
			active[c.Members[i].PeerAddr] = true
		}
	}
	for _, node := range nodes {
		if !active[node.PeerAddr()] {
			return false
		}
	}
	return true
}
