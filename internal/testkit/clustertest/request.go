//go:build unix

package clustertest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file sends requests directly to one node, using the native protocol (package wire). Tests
// use these methods instead of a client when they need to see that particular node's reply, which
// may be a redirect or an error status.

// Ask sends one request to the node over a new connection and returns the reply. Unlike a client,
// it does not follow redirects or retry. It returns an error only if no reply was received.
func (n *Node) Ask(ctx context.Context, req wire.Request) (r wire.Response, err error) {
	err = n.Flood(ctx, 1, func(int) wire.Request { return req }, func(_ int, reply wire.Response) { r = reply })
	if err != nil {
		return r, fmt.Errorf("%s: %s request: %w", n, req.Op.Name(), err)
	}
	return r, nil
}

// Get reads a key from the node at the given consistency level.
func (n *Node) Get(ctx context.Context, key string, level wire.Consistency) (wire.Response, error) {
	return n.Ask(ctx, wire.Request{Op: wire.OpGet, Flags: wire.FlagConsistency, Consistency: level, Body: []byte(key)})
}

// Put sends a write of one key to this node. A rejection is reported in the response's status, not
// as an error.
func (n *Node) Put(ctx context.Context, key, value string) (wire.Response, error) {
	// The zeros request a plain write: no flags, no expiry and no version condition.
	return n.Ask(ctx, wire.Request{Op: wire.OpPut, Body: wire.AppendPut(nil, 0, key, value, 0, 0)})
}

// Command sends an administrative request to the node and decodes the JSON response into reply,
// unless reply is nil.
func (n *Node) Command(ctx context.Context, req wire.AdminRequest, reply any) error {
	r, err := n.Ask(ctx, wire.Request{Op: wire.OpAdmin, Body: req.Append(nil)})
	if err != nil {
		return err
	}
	if r.Status != wire.OK {
		return fmt.Errorf("%s: %s request failed: %s: %s", n, req.Op, r.Status, r.Body)
	}
	if reply == nil {
		return nil
	}
	return json.Unmarshal(r.Body, reply)
}

// Status returns the node's view of the cluster status.
func (n *Node) Status(ctx context.Context) (s wire.ClusterStatus, err error) {
	err = n.Command(ctx, wire.AdminRequest{Op: wire.AdminStatus}, &s)
	return s, err
}

// leads reports whether the node considers itself the leader of a partition. It returns false if
// the node cannot be queried.
func (n *Node) leads(ctx context.Context, partition int) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := n.Ask(ctx, wire.Request{Op: wire.OpTopology})
	var t wire.Topology
	if err != nil || r.Status != wire.OK || t.Decode(r.Body) != nil || partition >= len(t.Partitions) {
		return false
	}
	id, err := n.ID()
	// Leader is an index into t.Nodes.
	leader := t.Partitions[partition].Leader
	return err == nil && leader != wire.NoLeader && t.Nodes[leader].ID == id
}

// errNoLeader means that no node considers itself the leader.
var errNoLeader = errors.New("no node reports being the leader")
