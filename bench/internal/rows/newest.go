package rows

import (
	"context"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// newest is our server beside the newest Redis and the newest Valkey, which are installed when a
// row needs them first.
func (e *Env) newest(ctx context.Context) ([]*side, error) {
	sides := []*side{{kind: e.Ours, ours: true}}
	for _, release := range []peer.Release{peer.Redis8, peer.Valkey9} {
		kind, err := release.Find(ctx, e.Installed, e.Log)
		if err != nil {
			return nil, err
		}
		sides = append(sides, &side{kind: kind})
	}
	return sides, nil
}

// rounds collects one metric on any number of sides; ours is the first.
type rounds struct {
	sides []*side
	seen  map[*side]stats.Series
}

func newRounds(sides []*side) rounds { return rounds{sides: sides, seen: map[*side]stats.Series{}} }

func (r rounds) add(s *side, v float64) { r.seen[s] = append(r.seen[s], v) }

// result compares ours with the peer that has the lowest median, and notes what the others have.
// atMost is the promise about their ratio; 0: none.
func (r rounds) result(row, work, metric, unit string, atMost float64) stats.Result {
	best := r.sides[1]
	for _, s := range r.sides[2:] {
		if r.seen[s].Median() < r.seen[best].Median() {
			best = s
		}
	}
	result := stats.Result{
		Row:    row,
		Work:   work,
		Metric: metric,
		Unit:   unit,
		Ours:   r.seen[r.sides[0]],
		Peer:   best.name(),
		Theirs: r.seen[best],
	}
	if atMost > 0 {
		result.Promise = stats.Promise{Kind: stats.RatioAtMost, Limit: atMost}
	}
	for _, s := range r.sides[1:] {
		if s != best {
			result.Others = append(result.Others, stats.Other{Peer: s.name(), Series: r.seen[s]})
		}
	}
	return result
}
