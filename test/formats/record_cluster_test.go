//go:build unix && (integration || long) && record

package formats

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// tailValue identifies the tail in a log. Its key would not, because the meta group's entries contain that word too.
const tailValue = "only-on-the-leader"

// If one of the checks fails, record again. The last steps race against the coordinator, which aborts
// the transaction after 200 ms, and the partitions' leader may not lead the meta group.
func TestRecord_Cluster(t *testing.T) {
	r := record(t, "cluster")
	cluster := r.startCluster(clustertest.Options{Nodes: 3, Partitions: 2, Network: clustertest.Proxied},
		"--history", "0")
	if r.release.version <= clusterversion.V5 { // later releases do not have this setting
		r.runClient(cluster.Node(1), "cluster", "settings", "split-rate", "0")
	} else {
		r.runClient(cluster.Node(1), "cluster", "settings", "split-busy", "0")
	}
	r.runClient(cluster.Node(1), "cluster", "settings", "leaders", "together")
	var leader *clustertest.Node
	suite.Eventually(t, "one node leads both partitions", func() bool {
		leader = must(cluster.Leader(t.Context(), 0))
		return leader == must(cluster.Leader(t.Context(), 1))
	})
	status := must(leader.Status(t.Context()))
	r.require(status.Meta.Leader == status.Node, "a node that also leads the meta group")
	follower, lagging := cluster.Others(leader)[0], cluster.Others(leader)[1]
	nodes := map[string]*clustertest.Node{"leader": leader, "follower": follower, "lagging": lagging}
	c := contents{Queries: r.writeBase(leader), PeerAddrs: peerAddrs(t, nodes)}
	r.snapshotDuringTransaction(leader, lagging)
	lagging.Kill()

	pipeline(dial(t, leader.Addr), values("log:"))
	r.writeFixCases(leader)

	// Hide the follower's acknowledgments from the leader, so that neither the split nor the
	// transaction can finish.
	must(0, cluster.Network.Block(follower.Number, leader.Number))
	partition := cluster.PartitionOf("{b}")
	go leader.Command(t.Context(), wire.AdminRequest{Op: wire.AdminSplit, Partition: &partition}, nil)
	suite.Eventually(t, "the split is in the log", func() bool { return logContains(follower, `"type":"split"`) })
	send := func(conn *redis.Conn, line string, receiver *clustertest.Node, keys ...string) {
		conn.Send(words(line)...)
		must(0, conn.Flush())
		suite.Eventually(t, line+" is in the log", func() bool { return logContains(receiver, keys...) })
	}
	send(dial(t, leader.Addr), "MSET {a}prepared 1 {b}prepared 1", follower, "{a}prepared", "{b}prepared")
	follower.Kill()
	send(dial(t, leader.Addr), "SET "+tailKey+" "+tailValue, leader, tailValue)
	leader.Kill()
	c.EndMs = time.Now().UnixMilli()
	for name, n := range nodes {
		r.keep(n, name)
	}
	r.checkClusterLogs(leader, follower, lagging)

	// The expected contents are those that the release itself recovers.
	must(0, cluster.Network.Unblock(follower.Number, leader.Number))
	must(0, leader.Launch())
	must(0, lagging.Start(t.Context()))
	must(0, leader.WaitReady(t.Context()))
	awaitStatus(t, leader.Addr, "the reserved split has finished", func(s *wire.ClusterStatus) bool {
		return len(s.Partitions) == 3 && s.Partitions[2].Leader != ""
	})
	recovered := must(dial(t, leader.Addr).Do("EXISTS", "{a}prepared", "{b}prepared", tailKey))
	r.require(recovered.N == 3, "the writes of the transaction and the tail")
	r.save(leader, "cluster", c)
	r.pack()
}

// A rollback leaves files that the previous release does not know, and therefore does not update. For
// example, 0.4.0 deletes log segments that the checkpoint of 0.5.0 still lists as needed.
func TestRecord_Rollback(t *testing.T) {
	r := record(t, "rollback")
	old := filepath.Join(*previous, "vega-server")
	cluster := r.startCluster(clustertest.Options{Nodes: 3, Partitions: 1, Server: old}, "--history", "0")
	n := cluster.Node(1)
	nodes := map[string]*clustertest.Node{"rolled-back": n, "second": cluster.Node(2), "third": cluster.Node(3)}
	c := contents{Queries: r.writeBase(n), PeerAddrs: peerAddrs(t, nodes)}

	must(0, n.Upgrade(t.Context(), program("vega-server")))
	must(0, cluster.WaitSettled(t.Context()))
	pipeline(dial(t, n.Addr), values("upgraded:"))
	r.snapshot(n)
	must(0, n.Upgrade(t.Context(), old))
	must(0, cluster.WaitSettled(t.Context()))
	segments := must(filepath.Glob(n.DataDir + "/log/*.wal"))
	suite.Eventually(t, "the log of the upgraded node is truncated", func() bool {
		pipeline(dial(t, n.Addr), times(40, "SET filler "+strings.Repeat("x", 60_000)))
		for _, n := range nodes {
			r.snapshot(n)
		}
		return must(filepath.Glob(n.DataDir + "/log/*.wal"))[0] > slices.Max(segments)
	})
	pipeline(dial(t, n.Addr), values("log:"))
	r.save(n, "cluster", c)
	for name, n := range nodes {
		n.Kill()
		r.keep(n, name)
	}
	r.requireFiles("rolled-back/CHECKPOINT")
	r.pack()
}

// peerAddrs returns the addresses that the nodes advertise to each other.
func peerAddrs(t *testing.T, nodes map[string]*clustertest.Node) map[string]string {
	addrs := map[string]string{}
	for name, n := range nodes {
		status := must(n.Status(t.Context()))
		i := slices.IndexFunc(status.Nodes, func(s wire.NodeStatus) bool { return s.ID == status.Node })
		addrs[name] = status.Nodes[i].PeerAddr
	}
	return addrs
}

// snapshotDuringTransaction makes a follower write snapshots while the leader commits transactions,
// until one of them contains a prepared transaction.
func (r recording) snapshotDuringTransaction(leader, follower *clustertest.Node) {
	conn := dial(r.T, leader.Addr)
	for attempt := range 20 {
		var writer sync.WaitGroup
		writer.Go(func() {
			for _, args := range times(20, fmt.Sprintf("MSET {a}txn:%d:# 1 {b}txn:%[1]d:# 1", attempt)) {
				must(conn.Do(args...))
			}
		})
		suite.Eventually(r.T, "the transactions have begun", func() bool {
			return logContains(follower, fmt.Sprintf("txn:%d:2", attempt))
		})
		r.snapshot(follower)
		writer.Wait()
		newest := slices.Max(must(filepath.Glob(follower.DataDir + "/snapshots/p00001-*.snap")))
		var index uint64
		must(fmt.Sscanf(filepath.Base(newest), "p00001-%d.snap", &index))
		if endsPrepared(r.readLog(follower.DataDir), 1, index) {
			return
		}
	}
	r.require(false, "a snapshot with a prepared transaction")
}

// checkClusterLogs checks that the logs end as cluster_test.go shows.
func (r recording) checkClusterLogs(leader, follower, lagging *clustertest.Node) {
	r.require(logContains(follower, "{a}overflow") && !logContains(lagging, "{a}overflow"), "a lagging follower")
	r.require(!logContains(follower, tailValue), "an uncommitted tail")
	for _, n := range []*clustertest.Node{leader, follower} {
		log := r.readLog(n.DataDir)
		r.require(endsPrepared(log, 1, math.MaxUint64) && endsPrepared(log, 2, math.MaxUint64), "a prepared transaction")
		for _, entry := range log {
			_, isSplit := command.SplitOf(entry.Payload)
			r.require(!isSplit, "an unfinished split")
		}
	}
}

// endsPrepared reports whether a group's last transaction message up to index is a Prepare.
func endsPrepared(log []wal.Record, group uint32, index uint64) (isPrepared bool) {
	for _, entry := range log {
		message, ok := command.TransactionOf(entry.Payload)
		if ok && entry.Group == group && entry.Index <= index {
			_, isPrepared = must(txn.Decode(message)).(*txn.Prepare)
		}
	}
	return isPrepared
}

// readLog returns the entries of all partitions in a data directory.
func (r recording) readLog(dataDir string) (entries []wal.Record) {
	dir := r.TempDir() // opening a log modifies it
	must(0, os.CopyFS(dir, os.DirFS(dataDir+"/log")))
	log := must(wal.Open(wal.Options{FS: vfs.OS(), Dir: dir}, func(record wal.Record) error {
		if record.Type == raftgroup.RecordEntry && record.Group > 0 {
			record.Payload = bytes.Clone(record.Payload)
			entries = append(entries, record)
		}
		return nil
	}))
	must(0, log.Close())
	return entries
}

// logContains reports whether each of the keys appears in a node's log files.
func logContains(n *clustertest.Node, keys ...string) bool {
	keys = slices.Clone(keys)
	for _, segment := range must(filepath.Glob(n.DataDir + "/log/*.wal")) {
		data := must(os.ReadFile(segment))
		keys = slices.DeleteFunc(keys, func(key string) bool { return bytes.Contains(data, []byte(key)) })
	}
	return len(keys) == 0
}
