//go:build integration || long

package clientcmd

import (
	"encoding/json"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/fakenode"
)

// fakeAdminServer is a fake server that speaks just enough of the native protocol to handle ADMIN
// requests. It serves a cluster status that tests can modify.
type fakeAdminServer struct {
	t        testing.TB
	listener net.Listener

	mu       sync.Mutex
	status   wire.ClusterStatus     // guarded by mu
	requests []wire.AdminRequest    // guarded by mu; excludes status requests
	polls    int                    // guarded by mu; number of status requests
	onPoll   func(*fakeAdminServer) // guarded by mu; hook run under mu before each status
	reject   *wire.Error            // guarded by mu; if set, fails all but status requests
	dropNext int                    // guarded by mu; replies to drop by disconnecting
	users    wire.AdminUsersReply   // guarded by mu
	settings map[string]string      // guarded by mu
}

// IDs of the fake cluster's nodes. The first two share a prefix.
const (
	nodeA = "3f2a11c0a1b2c3d4e5f60718293a4b5c"
	nodeB = "3f2a99d1a1b2c3d4e5f60718293a4b5c"
	nodeC = "91bc77aa00b2c3d4e5f60718293a4b5c"
)

// threeNodes returns the status of a healthy three-node cluster.
func threeNodes() wire.ClusterStatus {
	st := wire.ClusterStatus{ClusterID: "c0ffee00c0ffee00c0ffee00c0ffee00", Node: nodeA, Epoch: 12, Replicas: 3,
		Meta: wire.MetaStatus{Leader: nodeA, Term: 2, Voters: []string{nodeA, nodeB, nodeC}}, Moves: []wire.MoveStatus{}}
	ids := []string{nodeA, nodeB, nodeC}
	for i, id := range ids {
		port := string(rune('1' + i))
		st.Nodes = append(st.Nodes, wire.NodeStatus{ID: id, Name: "db" + port, Addr: "10.0.0." + port + ":8342", PeerAddr: "10.0.0." + port + ":8344", Capacity: 1,
			Zone: "rack-" + port, State: wire.NodeActive, Version: "0.4.0", Meta: wire.ReplicaVoter, Replicas: 8, Target: 8, Keys: 12000, Bytes: 3 << 20})
	}
	for p := range 8 {
		leader := ids[p%3]
		st.Nodes[p%3].Leads++
		part := wire.PartitionStatus{Number: p, Leader: leader, Term: 3, Epoch: 1, Commit: 5000, Keys: 1500, Bytes: 400 << 10}
		// The 16384 slots are divided evenly among the 8 partitions.
		part.Slots = [2]int{p * 2048, p*2048 + 2047}
		for i := range ids {
			id := ids[(p+i)%3]
			state := "replicate"
			if id == leader {
				state = ""
			}
			part.Replicas = append(part.Replicas, wire.ReplicaStatus{Node: id, ID: uint64(i + 1), Role: wire.ReplicaVoter, Match: 5000, State: state})
			part.Target = append(part.Target, id)
		}
		st.Partitions = append(st.Partitions, part)
	}
	return st
}

// newFakeAdminServer starts a fake server with the status from threeNodes, and returns it along
// with a testEnv that connects to it.
func newFakeAdminServer(t testing.TB) (*fakeAdminServer, testEnv) {
	t.Helper()
	l, err := bubble.Listen(t, "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeAdminServer{t: t, listener: l, status: threeNodes(), settings: map[string]string{"replicas": "3"}}
	s := &fakenode.Server{
		Hello: func(wire.ClientHello) wire.ServerHello {
			return wire.ServerHello{Version: wire.Version1, Limits: wire.DefaultLimits(), Epoch: 12, NodeID: nodeA, ClusterID: "c0ffee"}
		},
		Handle: func(c *fakenode.Conn, r *wire.Request) {
			if c.Closed() {
				return
			}
			if reply, lost := f.handle(r); lost {
				c.Close()
			} else {
				c.Out = append(c.Out, reply...)
			}
		},
	}
	s.Serve(l)
	t.Cleanup(func() {
		s.Stop()
		if n := s.Malformed.Load(); n > 0 {
			t.Errorf("the fake cluster received %d malformed requests, want none", n)
		}
	})
	return f, testEnv{env: map[string]string{"VEGA_ADDR": l.Addr().String()}}
}

// handle executes a request and returns the reply frame. If lost is true, the caller must close the
// connection instead of replying.
func (f *fakeAdminServer) handle(req *wire.Request) (reply []byte, lost bool) {
	switch req.Op {
	case wire.OpTopology:
		t := wire.Topology{Epoch: 12, ClusterID: "c0ffee", Nodes: []wire.TopologyNode{{ID: nodeA}}, Partitions: []wire.TopologyPartition{{Replicas: []uint16{0}}}}
		return wire.AppendReply(nil, req.ID, wire.OK, 0, t.Append(nil)), false
	case wire.OpPing:
		return wire.AppendReply(nil, req.ID, wire.OK, 0, req.Body), false
	case wire.OpAdmin:
	default:
		return wire.AppendErrorReply(nil, req.ID, wire.Unsupported, 0, "not in this fake"), false
	}
	var admin wire.AdminRequest
	var rejected *wire.Error
	var body any
	err := admin.Decode(req.Body)
	if err == nil {
		body, err = f.admin(&admin)
	}
	if errors.As(err, &rejected) {
		return wire.AppendErrorReply(nil, req.ID, rejected.Status, 0, rejected.Text), false
	}
	text, err := json.Marshal(body)
	if err != nil {
		f.t.Error(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dropNext > 0 {
		f.dropNext--
		return nil, true
	}
	return wire.AppendReply(nil, req.ID, wire.OK, 0, text), false
}

// admin records an administrative request, applies it to the fake's state, and returns the reply
// body. Requests that the fake does not model succeed without any effect.
func (f *fakeAdminServer) admin(r *wire.AdminRequest) (any, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Op == wire.AdminStatus {
		f.polls++
		if f.onPoll != nil {
			f.onPoll(f)
		}
		st := f.status
		return st, nil
	}
	f.requests = append(f.requests, *r)
	if f.reject != nil {
		return nil, f.reject
	}
	reply := wire.AdminReply{Epoch: f.status.Epoch + 1, Changed: true}
	switch r.Op {
	case wire.AdminDrain, wire.AdminUndrain:
		state := wire.NodeDraining
		if r.Op == wire.AdminUndrain {
			state = wire.NodeActive
		}
		n := f.node(r.Node)
		reply.Changed = n.State != state
		n.State = state
		n.Draining = r.Op == wire.AdminDrain
	case wire.AdminPause, wire.AdminResume:
		reply.Changed = f.status.Paused != (r.Op == wire.AdminPause)
		f.status.Paused = r.Op == wire.AdminPause
	case wire.AdminSettings:
		if r.Key != "" {
			f.settings[r.Key] = r.Value
		}
		out := wire.AdminSettingsReply{Epoch: reply.Epoch, Changed: r.Key != ""}
		for key, value := range f.settings {
			out.Settings = append(out.Settings, wire.AdminSetting{Key: key, Value: value, Default: "3", Describe: "replicas of each partition"})
		}
		return out, nil
	case wire.AdminUsers:
		out := f.users
		out.Changed = r.Document != ""
		return out, nil
	}
	return reply, nil
}

// node returns the node with the given ID. f.mu must be held.
func (f *fakeAdminServer) node(id string) *wire.NodeStatus {
	for i := range f.status.Nodes {
		if f.status.Nodes[i].ID == id {
			return &f.status.Nodes[i]
		}
	}
	f.t.Errorf("the fake cluster has no node with ID %s", id)
	return &wire.NodeStatus{}
}

// change calls edit with f.mu held, so that a test can modify the fake's state.
func (f *fakeAdminServer) change(edit func(*fakeAdminServer)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	edit(f)
}

// received returns the requests received so far, excluding status requests.
func (f *fakeAdminServer) received() []wire.AdminRequest {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]wire.AdminRequest(nil), f.requests...)
}
