package vegadb_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file contains end-to-end smoke tests for durability and failover. They use a simulated
// clock, network and disk, so that they can run as part of a plain "go test ./...". The integration
// tests cover the same scenarios with real processes.

// A single node loses power, and with it everything that it has not synced to disk. After a
// restart, it must still have every write that it acknowledged.
func TestNode_RecoversItsDataAfterAPowerFailure(t *testing.T) {
	withSimulatedNetwork(t, func(t *testing.T, network *simnet.Network) {
		m := newMachine(network, 1)
		m.start(t)
		db := connect(t, m)
		writeKeys(t, db, "before")

		m.cutPower()
		m.start(t)
		wantKeys(t, db, "before")
	})
}

func TestCluster_SurvivesTheLossOfItsLeader(t *testing.T) {
	withSimulatedNetwork(t, func(t *testing.T, network *simnet.Network) {
		var machines []*machine
		for i := range 3 {
			m := newMachine(network, i+1)
			m.cfg.PeerAddr = m.host + ":8344"
			if i > 0 {
				m.cfg.Join = machines[0].cfg.PeerAddr
			}
			m.start(t)
			machines = append(machines, m)
		}
		db := connect(t, machines...)
		leader := awaitLeader(t, db, machines)
		writeKeys(t, db, "before")

		// The two remaining nodes are a majority. They must elect a new leader that has every
		// acknowledged write and accepts new writes.
		leader.cutPower()
		wantKeys(t, db, "before")
		writeKeys(t, db, "after")
		wantKeys(t, db, "after")
	})
}

// Packages net/http/pprof and expvar add handlers to http.DefaultServeMux when they are imported. An
// application that serves that mux would then publish its profiles and its command line.
func TestImport_AddsNoHandlersToTheDefaultMux(t *testing.T) {
	for _, path := range []string{"/", "/debug/pprof/", "/debug/vars", "/debug/requests", "/metrics"} {
		if _, pattern := http.DefaultServeMux.Handler(&http.Request{URL: &url.URL{Path: path}}); pattern != "" {
			t.Errorf("http.DefaultServeMux serves %s; only the binaries may import the package that adds it", path)
		}
	}
}

// withSimulatedNetwork runs test with a new simulated network, inside a testing/synctest bubble.
// The bubble has a fake clock that jumps ahead whenever all goroutines are blocked, so election
// timeouts and sleeps take no real time. The network's random seed is fixed at 1.
func withSimulatedNetwork(t *testing.T, test func(*testing.T, *simnet.Network)) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		t.Cleanup(func() {
			time.Sleep(time.Minute) // let sleeping goroutines exit
			network.Close()
		})
		test(t, network)
	})
}

// A machine is a simulated host that runs one node. The node keeps all keys in a single partition,
// which is one Raft group, so a cluster of machines has exactly one leader for its data.
type machine struct {
	network *simnet.Network
	host    string
	disk    *vfs.Mem
	cfg     vegadb.Config
	node    *vegadb.Node // nil while the power is off
}

// newMachine returns a powered-off machine with an empty disk and the IP address 192.0.2.number.
func newMachine(network *simnet.Network, number int) *machine {
	host := fmt.Sprint("192.0.2.", number)
	cfg := vegadb.DefaultConfig()
	cfg.Addr = host + ":8342"
	cfg.AdminAddr = ""
	cfg.AllowNoAuth = true
	cfg.DataDir = "/data"
	cfg.Partitions = 1
	cfg.LogSegmentBytes = 1 << 20
	cfg.MaxValueBytes = 64 << 10
	cfg.OnFatal = func(error) {} // disk errors are expected after a power failure
	return &machine{network: network, host: host, disk: vfs.NewMem(), cfg: cfg}
}

// start powers on the machine and starts a node with the current contents of its disk.
func (m *machine) start(t *testing.T) {
	t.Helper()
	m.cfg.Machine = &node.Machine{FS: m.disk, Network: m.network.Start(m.host)}
	started, err := vegadb.Start(m.cfg)
	if err != nil {
		t.Fatalf("Start: %v", err)
	}
	m.node = started
	t.Cleanup(m.cutPower)
}

// cutPower simulates a power failure. The node stops without sending any further messages, and all
// data that it has not synced to disk is lost.
func (m *machine) cutPower() {
	if m.node == nil {
		return
	}
	m.network.PowerOff(m.host)
	m.disk = m.disk.CutPower(nil)
	_ = m.node.Close(context.Background()) // only to release goroutines and memory
	m.node = nil
}

// connect opens a client for the given machines. The client runs on a simulated host of its own.
func connect(t *testing.T, machines ...*machine) *client.Client {
	t.Helper()
	options := client.Options{Timeout: time.Minute, Dial: machines[0].network.Start("192.0.2.9").DialContext}
	for _, m := range machines {
		options.Addresses = append(options.Addresses, m.cfg.Addr)
	}
	db, err := client.Open(t.Context(), options)
	if err != nil {
		t.Fatalf("Open: %v", err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// awaitLeader waits until every machine holds a voting replica of the partition, and returns the
// machine that is the leader.
func awaitLeader(t *testing.T, db *client.Client, machines []*machine) *machine {
	t.Helper()
	var st wire.ClusterStatus
	suite.Eventually(t, "each machine has a replica", func() bool {
		st = wire.ClusterStatus{}
		reply, err := db.Admin(t.Context(), (&wire.AdminRequest{Op: wire.AdminStatus}).Append(nil))
		if err != nil || json.Unmarshal(reply, &st) != nil {
			return false
		}
		return status.Converged(&st) == nil && len(st.Partitions[0].Voters) == len(machines)
	})
	// Leads is the number of partitions that a node leads, and there is only one partition.
	leader := st.Nodes[slices.IndexFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.Leads > 0 })]
	return machines[slices.IndexFunc(machines, func(m *machine) bool { return m.cfg.Addr == leader.Addr })]
}

const smokeKeys = 50

// writeKeys sets each of the smokeKeys test keys to value.
func writeKeys(t *testing.T, db *client.Client, value string) {
	t.Helper()
	for i := range smokeKeys {
		if _, err := db.Put(t.Context(), fmt.Sprint("key:", i), []byte(value)); err != nil {
			t.Fatalf("Put(key:%d): %v", i, err)
		}
	}
}

// wantKeys fails the test unless every key written by writeKeys has the value want.
func wantKeys(t *testing.T, db *client.Client, want string) {
	t.Helper()
	for i := range smokeKeys {
		if got, err := db.Get(t.Context(), fmt.Sprint("key:", i)); err != nil || string(got) != want {
			t.Fatalf("Get(key:%d) = %q, %v, want %q", i, got, err, want)
		}
	}
}
