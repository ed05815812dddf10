// Command cluster measures three nodes of VegaDB beside three of etcd, and Redis and Valkey with
// replicas, all on this machine, and what becomes of requests when a node is killed and when one joins.
//
//	make bench-cluster                            every row, five rounds: about half an hour
//	make bench-cluster ROWS=quorum-writes         some rows
//	make bench-cluster ARGS=--quick               a look in a few minutes; not to be quoted
//	make bench-cluster ARGS=--update-docs         and write the tables of the docs
//
// It starts every server itself, on free loopback ports, and ends every one it started. Raw results
// are kept by row in bench/results. With --server-profiles it fetches CPU profiles of our servers,
// and with --against it compares with another build of ours; results are not kept then.
package main

import (
	"cmp"
	"context"
	"flag"
	"path/filepath"
	"sync"

	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/report"
	"github.com/prakashpandey/vegadb/bench/internal/rows"
	"github.com/prakashpandey/vegadb/bench/internal/suite"
)

// commitBefore is the last commit without transactions across partitions.
const commitBefore = "4c6bd26a"

func main() {
	clients := flag.Int("etcd-clients", 1, "clients of etcd, each with a connection of its own, that share the callers")
	before := flag.String("before", "",
		"a vega-server of commit "+commitBefore+", for the row before-transactions (default: build it)")
	suite.Suite{
		Program: "cluster",
		Rows:    rows.Cluster(),
		Set: func(ctx context.Context, o suite.Options, env *rows.Env, machine *report.Machine) error {
			env.Clusters.EtcdClients = *clients
			env.Clusters.Before = func(ctx context.Context) (kind peer.VegaCluster, err error) {
				if given := cmp.Or(*before, o.Against); given != "" {
					kind.Program, err = filepath.Abs(given)
				} else {
					kind.Program, err = peer.BuildCommit(ctx, o.Repository, commitBefore, env.Installed)
				}
				return kind, err
			}
			return setUp(ctx, o, env, machine)
		},
		Table: report.ClusterTablePlace,
	}.Main()
}

// builtLate builds its program only if a row needs it, because that takes minutes.
type builtLate struct {
	peer.ClusterKind
	build func() error
}

func (b builtLate) Start(ctx context.Context, dir string) (*peer.Cluster, error) {
	if err := b.build(); err != nil {
		return nil, err
	}
	return b.ClusterKind.Start(ctx, dir)
}

// setUp says who is compared.
func setUp(ctx context.Context, o suite.Options, env *rows.Env, machine *report.Machine) error {
	env.Clusters.Vega = peer.VegaCluster{Program: o.Server, Debug: env.Profiles != ""}
	if o.Against != "" {
		before := peer.VegaCluster{Program: o.Against}
		env.Clusters.Etcd, env.Clusters.Redis = before, []peer.ClusterKind{before}
		return nil
	}
	etcd := filepath.Join(env.Dir, "etcdnode")
	build := sync.OnceValue(func() error {
		return peer.Build(ctx, filepath.Join(o.Repository, "bench"), "./cmd/etcdnode", etcd)
	})
	releases, err := peer.Releases(ctx, env.Installed, env.Log)
	if err != nil {
		return err
	}
	env.Clusters.Etcd = builtLate{peer.EtcdCluster{Program: etcd}, build}
	for _, server := range releases {
		env.Clusters.Redis = append(env.Clusters.Redis, peer.RedisReplication{Server: server})
	}
	machine.Rueidis = suite.ModuleVersion("github.com/redis/rueidis")
	machine.Etcd = suite.ModuleVersion("go.etcd.io/etcd/client/v3")
	return nil
}
