package clientcmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// This file reports nodes whose advertised addresses cannot be reached from this machine, as is
// common when the nodes run in containers.

const advertisedHint = "if the node is running but this machine cannot reach its advertised address, " +
	"list the published address of every node in --addr"

// failedMember returns the address at which the request failed if the cluster advertised that
// address, and "" if the user supplied it.
func (a *app) failedMember(err error) string {
	failed, ok := errors.AsType[*client.Error](err)
	if !ok || a.client == nil || slices.Contains(strings.Split(a.conn.address, ","), failed.Node) {
		return ""
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // use only the topology that the client already has
	t, _ := a.client.Topology(ctx)
	advertises := func(n client.TopologyNode) bool { return n.Address == failed.Node }
	if len(t.Nodes) < 2 || !slices.ContainsFunc(t.Nodes, advertises) {
		return ""
	}
	return failed.Node
}

// warnOfUnreachableLeaders is called by commands that wait for every partition's leader, and would
// otherwise stay silent while one of them cannot be reached.
func (a *app) warnOfUnreachableLeaders(ctx context.Context, db *client.Client) {
	const pingTimeout = 2 * time.Second
	t, err := db.Topology(ctx)
	if err != nil || len(t.Nodes) < 2 {
		return // the command itself reports an error
	}
	var leaders []client.TopologyNode
	for _, p := range t.Partitions {
		if p.Leader >= 0 && !slices.Contains(leaders, t.Nodes[p.Leader]) {
			leaders = append(leaders, t.Nodes[p.Leader])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	unreachable, _ := client.Gather(ctx, leaders, func(ctx context.Context, n client.TopologyNode) (bool, error) {
		return errors.Is(db.Ping(ctx, client.WithNode(n.ID)), client.ErrUnavailable), nil
	})
	for i, isUnreachable := range unreachable {
		if isUnreachable {
			a.warnf("waiting for the leader at %s; %s", leaders[i].Address, advertisedHint)
		}
	}
}
