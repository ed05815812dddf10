package app

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// queryTop sends a query to every node and router, and returns one answer for each, even if it did
// not reply. It implements session.Options.QueryTop.
func (n *Node) queryTop(ctx context.Context, q wire.TopQuery) []wire.TopAnswer {
	self, others := n.node.Status().MemberNames()
	answers := make([]wire.TopAnswer, 1+len(others))
	var wg sync.WaitGroup
	for i, id := range slices.Sorted(maps.Keys(others)) {
		wg.Go(func() { answers[i+1] = n.queryNode(ctx, id, others[id], q) })
	}
	answers[0] = top.Named(n.server.Admin.AnswerTop(q), cmp.Or(self, n.name), false)
	routers := n.server.QueryRouters(ctx, q)
	wg.Wait()

	// A router can be asked only by the nodes that it polls.
	asked := map[string]bool{}
	for _, a := range routers {
		asked[a.Servers[0].Name] = true
	}
	for _, a := range answers {
		for _, name := range a.Routers {
			if !asked[name] {
				asked[name] = true
				routers = append(routers, top.Unknown(name, true, "it is not connected to node "+self))
			}
		}
	}
	return append(answers, routers...)
}

// queryNode returns the answer of another node.
func (n *Node) queryNode(ctx context.Context, id, name string, q wire.TopQuery) wire.TopAnswer {
	var a wire.TopAnswer
	node, err := ring.ParseNodeID(id)
	if err == nil {
		err = n.node.Network().CallJSON(ctx, node, peers.CallTop, q, &a)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return top.Unknown(name, false, "it did not reply in time")
	case err != nil:
		return top.Unknown(name, false, "it cannot be queried: "+err.Error())
	}
	return top.Named(a, name, false)
}

// answerTop handles a peers.CallTop request from another node's queryTop.
func (n *Node) answerTop(_ context.Context, request []byte) ([]byte, error) {
	select {
	case <-n.ready:
	default:
		return nil, errors.New("it is still starting")
	}
	var q wire.TopQuery
	if err := json.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	a := n.server.Admin.AnswerTop(q)
	for _, router := range n.server.Routers() {
		a.Routers = append(a.Routers, router.Name)
	}
	return json.Marshal(a)
}
