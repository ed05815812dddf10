package redis

import (
	"context"
	"encoding/json"
	"maps"
	"sync"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/top"
)

// QueryRouters sends a query of package top to the routers that this node knows, and returns one
// named answer for each.
func (s *Service) QueryRouters(ctx context.Context, q wire.TopQuery) (answers []wire.TopAnswer) {
	s.routers.all() // forgets the routers that are gone
	s.routers.mu.Lock()
	known := maps.Clone(s.routers.byName)
	s.routers.mu.Unlock()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for name, router := range known {
		wg.Go(func() {
			a := s.queryRouter(ctx, name, router, q)
			mu.Lock()
			defer mu.Unlock()
			answers = append(answers, a)
		})
	}
	wg.Wait()
	return answers
}

func (s *Service) queryRouter(ctx context.Context, name string, router *routerState, q wire.TopQuery) wire.TopAnswer {
	if router.conn.Closed() {
		return top.Unknown(name, true, "it has disconnected")
	}
	var a wire.TopAnswer
	reply, err := s.routers.send(ctx, router, wire.RouterCall{ID: s.routers.lastID.Add(1), Top: &q})
	if err != nil || json.Unmarshal(reply, &a) != nil {
		return top.Unknown(name, true, "it did not reply in time")
	}
	return top.Named(a, name, true)
}
