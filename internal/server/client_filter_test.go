//go:build integration || long

package server_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// These tests cover the filters of CLIENT LIST and CLIENT KILL, and the safety checks of SHUTDOWN.
// harness.New runs a server in the test process, and Connect returns a client that drives a session
// (the server-side state of one connection) directly, without a socket.
//
// The SHUTDOWN tests simulate a cluster member. NewWithPeer replaces Raft with a fake whose
// topology the test sets, and withProxy adds the component that would forward requests to other
// nodes. threeNodes(8) describes 8 partitions (Raft groups), each replicated on all three nodes.
// The Shutdown callback only records that the server would have stopped.

// The test opens three connections: "idle", "busy", and an unnamed one that runs CLIENT LIST. Each
// expected value is either an error, or the names of the matching clients with a semicolon after
// each. For example, "idle;;" means the idle client and the unnamed one.
func TestClientList_SupportsValkeyFilters(t *testing.T) {
	h := harness.New(t, harness.Options{})
	h.Connect().DoAll("CLIENT SETNAME idle", "CLIENT SETINFO lib-name x", "CLIENT CAPA other redirect")
	h.Clock.Advance(time.Minute)
	h.Connect().DoAll("CLIENT SETNAME busy", "CLIENT SETINFO lib-ver 1", "SELECT 3", "CLIENT TRACKING ON", "MULTI")
	c := h.Connect()
	// The clients have IDs 1 to 3. In FLAGS, t means tracking, x means inside MULTI, b means
	// blocked, and N means no flags. CAPA r is the redirect capability.
	names := regexp.MustCompile(` name=(\w*)`)
	for filter, want := range map[string]string{
		"NAME busy": "busy;", "NOT-NAME busy": "idle;;", `NAME ""`: "", "IDLE 60": "idle;", "IDLE 61": "",
		"LIB-NAME x": "idle;", "LIB-VER 1": "busy;", "NOT-LIB-VER 1 SKIPME yes": "idle;",
		"DB 3": "busy;", "NOT-DB 0": "busy;", "CAPA r": "idle;", "NOT-CAPA r NOT-DB 3": ";",
		"FLAGS tx": "busy;", "FLAGS tb": "", "NOT-FLAGS N": "busy;", "NOT-ID 1 3 TYPE normal": "busy;",
		"IP 127.0.0.1": "idle;busy;;", "NOT-IP 127.0.0.1": "", "NOT-TYPE pubsub ID 1": "idle;",
		"FLAGS tZx":    "-ERR Unknown flags found in the provided filter: tZx\r\n",
		"NOT-CAPA x":   "-ERR Unknown capa found in the NOT-CAPA filter: x\r\n",
		"NOT-DB 16":    "-ERR NOT-DB number should be between 0 and 15\r\n",
		"IDLE 0":       "-ERR idle should be greater than 0\r\n",
		"NOT-MAXAGE 1": "-ERR syntax error\r\n",
	} {
		got := c.Do("CLIENT LIST " + filter)
		if got[0] != '-' {
			var found strings.Builder
			for _, match := range names.FindAllStringSubmatch(got, -1) {
				found.WriteString(match[1] + ";")
			}
			got = found.String()
		}
		if got != want {
			t.Errorf("CLIENT LIST %s = %q, want %q", filter, got, want)
		}
	}
	c.Want(1, "CLIENT KILL ID 1 2 NOT-NAME idle")
}

// One of three nodes is already down, so stopping this node would leave all 8 partitions without a
// majority. SHUTDOWN SAFE must fail until the other node is back.
func TestShutdown_SafeFailsIfAQuorumWouldBeLost(t *testing.T) {
	stopped := false
	h, p := harness.NewWithPeer(t, harness.Options{Server: func(o *server.Options) {
		withProxy(t, o)
		o.Shutdown = func() { stopped = true }
	}})
	p.NodeID = nodeIDs[0]
	topology := threeNodes(8)
	topology.Nodes[2].State = wire.StateDown
	p.SetTopology(topology)
	c := h.Connect()
	if got := c.Exchange(resptest.Inline("SHUTDOWN SAFE FAILOVER")); !strings.Contains(got,
		"8 partitions would have no majority") || stopped {
		t.Fatalf("SHUTDOWN SAFE returned %q (stopped: %v), want an error that mentions 8 partitions", got, stopped)
	}
	// With all three nodes up, stopping this one leaves a majority.
	p.SetTopology(threeNodes(8))
	if got := c.Exchange(resptest.Inline("SHUTDOWN SAFE FAILOVER")); !stopped {
		t.Errorf("SHUTDOWN SAFE returned %q, want the node to stop", got)
	}
}

func TestShutdown_SaveKeepsAnInMemoryNodeRunningUnlessForced(t *testing.T) {
	stopped := false
	h, _ := harness.NewWithPeer(t, harness.Options{Server: func(o *server.Options) {
		withProxy(t, o)
		o.Shutdown = func() { stopped = true }
	}})
	c := h.Connect()
	if got := c.Exchange(resptest.Inline("SHUTDOWN SAVE")); !strings.Contains(got, "cannot write snapshots") ||
		stopped {
		t.Fatalf("SHUTDOWN SAVE returned %q (stopped: %t), want an error and a running server", got, stopped)
	}
	if got := h.Connect().Exchange(resptest.Inline("SHUTDOWN SAVE FORCE")); !stopped {
		t.Errorf("SHUTDOWN SAVE FORCE returned %q, want the server to stop", got)
	}
}
