package rows

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// inPartitions returns a row about one node in which that node has manyPartitions.
func inPartitions(row Row) Row {
	run := row.Run
	row.Run = func(ctx context.Context, env *Env) ([]stats.Result, error) {
		divided := *env
		if ours, ok := env.Ours.(peer.Vega); ok {
			ours.More = append(slices.Clip(ours.More), "--partitions", strconv.Itoa(manyPartitions))
			divided.Ours = ours
		}
		return run(ctx, &divided)
	}
	return row
}

// groupsRow shows what the number of Raft groups costs.
func groupsRow() Row {
	const name = "groups"
	return Row{
		Name:  name,
		Title: "quorum writes with 12 and with 64 partitions, beside the default",
		Run: func(ctx context.Context, env *Env) (results []stats.Result, err error) {
			for _, partitions := range []int{manyPartitions, 64} {
				some, err := env.withPartitions(ctx, name, partitions)
				if err != nil {
					return nil, err
				}
				results = append(results, some...)
			}
			return results, nil
		},
	}
}

func (e *Env) withPartitions(ctx context.Context, row string, partitions int) (results []stats.Result, err error) {
	other := e.Clusters.Vega.WithPartitions(partitions)
	sides, closeAll, err := e.clusterSides(ctx, other, e.Clusters.Vega)
	if err != nil {
		return nil, err
	}
	defer closeAll(&err)
	work := fmt.Sprintf("quorum writes with `--partitions %d` against the default, 1,000 callers", partitions)
	if results, err = e.compare(ctx, sides, true, row, row, work, stats.Promise{}); err == nil {
		results[1].Promise = stats.Promise{Kind: stats.AtMost, Limit: 16}
	}
	return results, err
}

// hotScriptRow runs a rate limiter's script on one key, with rueidis on both sides.
func hotScriptRow() Row {
	const name = "hot-script"
	return Row{
		Name:  name,
		Title: "a script on one key, 1,000 callers, beside Redis's asynchronous replication",
		Run: func(ctx context.Context, env *Env) (results []stats.Result, err error) {
			sides, closeAll, err := env.clusterSides(ctx, env.Clusters.withRedis(env.Clusters.Vega)...)
			if err != nil {
				return nil, err
			}
			defer closeAll(&err)
			var scripts []*clusterSide
			for _, s := range sides {
				r, err := load.OpenRueidis(s.cluster.Nodes[0].Addr)
				if err != nil {
					return nil, err
				}
				defer r.Close()
				scripts = append(scripts, &clusterSide{side: s.side, library: r.Limiter()})
			}
			return env.compare(ctx, scripts, true, name, name,
				"EVALSHA of INCR, EXPIRE and a comparison on one key, 1,000 callers, fsync always",
				stats.Promise{Kind: stats.AtLeast, Limit: 10_000})
		},
	}
}
