package rows

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/load"
	"github.com/prakashpandey/vegadb/bench/internal/peer"
	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// The rows about transactions across partitions. Each checks its data at the end.
const (
	manyPartitions     = 12 // for all rows that need several
	transactionCallers = 256
	hotAccountCallers  = 64
)

// partitionTags returns a hash tag for each of manyPartitions.
func partitionTags() []string {
	tags := keyOfEach(manyPartitions)
	for i, key := range tags {
		tags[i] = "{" + key + "}"
	}
	return tags
}

// bankSide is a running cluster with accounts.
type bankSide struct {
	*load.Bank
	cluster *peer.Cluster
	ledger  load.Ledger
}

// withBanks starts a cluster of each kind for run, and checks the accounts afterwards.
func (e *Env) withBanks(
	ctx context.Context, kinds []peer.ClusterKind, run func(banks []*bankSide) ([]stats.Result, error),
) (results []stats.Result, err error) {
	var banks []*bankSide
	for _, kind := range kinds {
		b := &bankSide{}
		if b.cluster, err = kind.Start(ctx, e.Dir); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, b.cluster.Stop()) }()
		if _, ours := kind.(peer.VegaCluster); ours {
			b.ledger, err = load.OpenVega(ctx, b.cluster.Addrs()...)
		} else {
			b.ledger, err = load.OpenEtcd(b.cluster.Addrs(), e.Clusters.EtcdClients)
		}
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, b.ledger.Close()) }()
		b.Bank, err = load.OpenBank(ctx, b.ledger, partitionTags(), int(e.scaled(clusterKeys))/manyPartitions)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", kind.Name(), err)
		}
		banks = append(banks, b)
	}
	if results, err = run(banks); err != nil {
		return nil, err
	}
	for _, b := range banks {
		if err := b.Audit(ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", b.cluster.Name, err)
		}
	}
	return results, nil
}

func (b *bankSide) vega() *load.Vega { return b.ledger.(*load.Vega) }

// contender is one side of a comparison of calls.
type contender struct {
	label   string // "": the name of the cluster
	cluster *peer.Cluster
	call    load.Call
}

// race lets some callers repeat the call of each contender in turn. The first contender is our side.
// Profiles, if any are taken, are named after profiles.
func (e *Env) race(
	ctx context.Context, profiles string, callers int, contenders ...contender,
) (throughput, cpu rounds, err error) {
	sides := make([]*side, len(contenders))
	calls := map[*side]load.Call{}
	for i, c := range contenders {
		sides[i] = &side{cluster: c.cluster, label: c.label, ours: i == 0}
		calls[sides[i]] = c.call
	}
	err = e.alternate(sides, func(round int, s *side) error {
		stopProfiles := e.profile(ctx, s, profiles, round)
		runtime.GC()
		err := cost(s, &throughput, &cpu, func() (int64, time.Duration, error) {
			return calls[s].Repeat(ctx, callers, e.measureFor())
		})
		return errors.Join(err, stopProfiles())
	})
	return throughput, cpu, err
}

// withoutFirstPeer returns the rounds without the first peer.
func (r rounds) withoutFirstPeer() rounds { return rounds{ours: r.ours, peers: r.peers[1:]} }

// inverse converts the rates of one caller to the times of its calls, in ms.
func (r rounds) inverse() rounds {
	invert := func(rates stats.Series) (times stats.Series) {
		for _, rate := range rates {
			times = append(times, 1000/rate)
		}
		return times
	}
	out := rounds{ours: invert(r.ours)}
	for _, p := range r.peers {
		out.peers = append(out.peers, stats.Other{Peer: p.Peer, Series: invert(p.Series)})
	}
	return out
}

// ourKinds returns our cluster with a setting for its leaders. With --against, the other build follows:
// it runs the work within one partition, for which the last kind is used.
func (e *Env) ourKinds(leaders string) []peer.ClusterKind {
	ours := e.Clusters.Vega.WithPartitions(manyPartitions)
	ours.Leaders = leaders
	if other, ok := e.Clusters.Etcd.(peer.VegaCluster); ok {
		return []peer.ClusterKind{ours, other.WithPartitions(manyPartitions)}
	}
	return []peer.ClusterKind{ours}
}

const withTags = "VegaDB with hash tags:"

// transfersRow moves money between accounts in two partitions.
func transfersRow() Row {
	const name = "transfers"
	return Row{
		Name:  name,
		Title: "transfers across partitions, beside etcd and beside the same with hash tags",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			kinds := env.ourKinds(peer.LeadersSpread)
			tagged := len(kinds) - 1
			if tagged == 0 {
				kinds = append(kinds, env.Clusters.Etcd)
			}
			return env.withBanks(ctx, kinds, func(banks []*bankSide) ([]stats.Result, error) {
				if tagged > 0 {
					return env.transfers(ctx, name, banks[0], banks[1], nil)
				}
				return env.transfers(ctx, name, banks[0], banks[0], banks[1])
			})
		},
	}
}

// transfers measures the row. etcd may be nil.
func (e *Env) transfers(ctx context.Context, row string, ours, tagged, etcd *bankSide) ([]stats.Result, error) {
	const work = "transfers between random accounts in two partitions, 256 callers"
	all := []contender{{"", ours.cluster, ours.Across}, {withTags, tagged.cluster, tagged.Within}}
	if etcd != nil {
		all = append(all, contender{"", etcd.cluster, etcd.Across})
	}
	rate, cpu, err := e.race(ctx, row, transactionCallers, all...)
	if err != nil {
		return nil, err
	}
	results := []stats.Result{
		rate.besideFirst(row, work, "throughput", "op/s", atLeast(0.55)),
		cpu.besideFirst(row, work, "CPU of all servers per op", "µs", stats.Promise{}),
	}
	if etcd == nil {
		return results, nil
	}
	hot, _, err := e.race(ctx, row+"-hot", hotAccountCallers,
		contender{"", ours.cluster, ours.Hot}, contender{"", etcd.cluster, etcd.Hot})
	return append(results,
		rate.withoutFirstPeer().besideFirst(row, "the same beside etcd's `Txn`", "throughput", "op/s", atLeast(5)),
		hot.besideFirst(row, "transfers between two hot accounts, 64 callers", "throughput", "op/s", atLeast(50)),
	), err
}

// leadersRow compares work across partitions with the same work in one partition, for a value of the
// setting leaders. The limits are for the rate of the queue and for the time of a transfer.
func leadersRow(leaders string, leastRate, mostTime float64) Row {
	name := "leaders-" + leaders
	const inOne = "VegaDB in one partition:"
	return Row{
		Name:  name,
		Title: "hot keys and one caller across partitions, leaders " + leaders + ", beside one partition",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			return env.withBanks(ctx, env.ourKinds(leaders), func(banks []*bankSide) ([]stats.Result, error) {
				ours, base := banks[0], banks[len(banks)-1]
				apart, together := &load.HotKeys{Vega: ours.vega()}, &load.HotKeys{Vega: base.vega()}
				tags := partitionTags()
				for i := range load.HotKeyCount {
					apart.Keys[i] = tags[2*i] + "apart" + strconv.Itoa(i)
					together.Keys[i] = tags[0] + "together" + strconv.Itoa(i)
				}
				queue, _, err := env.race(ctx, name, transactionCallers,
					contender{"", ours.cluster, apart.Call}, contender{inOne, base.cluster, together.Call})
				if err != nil {
					return nil, err
				}
				alone, _, err := env.race(ctx, name+"-alone", 1,
					contender{"", ours.cluster, ours.Across}, contender{inOne, base.cluster, base.Within})
				if err != nil {
					return nil, err
				}
				return []stats.Result{
					queue.besideFirst(name,
						"a queue's script on 6 hot keys in 6 partitions, 256 callers, leaders "+leaders,
						"throughput", "op/s", atLeast(leastRate)),
					alone.inverse().besideFirst(name, "transfers across partitions, one caller, leaders "+leaders,
						"mean time", "ms", atMost(mostTime)),
				}, errors.Join(apart.Audit(ctx), together.Audit(ctx))
			})
		},
	}
}

// beforeRow shows what transactions across partitions cost requests that worked without them.
func beforeRow() Row {
	const name = "before-transactions"
	return Row{
		Name:  name,
		Title: "requests within a partition, and MGET, beside the last build without transactions across partitions",
		Run: func(ctx context.Context, env *Env) ([]stats.Result, error) {
			before, err := env.Clusters.Before(ctx)
			if err != nil {
				return nil, err
			}
			kinds := []peer.ClusterKind{
				env.Clusters.Vega.WithPartitions(manyPartitions), before.WithPartitions(manyPartitions),
			}
			return env.withBanks(ctx, kinds, func(banks []*bankSide) ([]stats.Result, error) {
				return env.besideBefore(ctx, name, banks[0], banks[1])
			})
		},
	}
}

const theBuildBefore = "the build before:"

func (e *Env) besideBefore(ctx context.Context, row string, ours, before *bankSide) ([]stats.Result, error) {
	keys, value := shuffledKeys(int(e.scaled(clusterKeys))), clusterValue()
	for _, b := range []*bankSide{ours, before} {
		if err := load.FillLibrary(ctx, b.ledger, 0, uint64(len(keys)), value, 1000); err != nil {
			return nil, err
		}
	}
	single := func(set bool) func(*bankSide) load.Call {
		return func(b *bankSide) load.Call {
			return load.Callers{Library: b.ledger, Batch: 1, Set: set, Keys: keys, Value: value}.Call
		}
	}
	var results []stats.Result
	var all []rounds
	for _, kind := range []struct {
		name string
		call func(*bankSide) load.Call
	}{
		{"reads", single(false)},
		{"writes", single(true)},
		{"transfers", func(b *bankSide) load.Call { return b.Within }},
	} {
		_, cpu, err := e.race(ctx, row+"-"+kind.name, transactionCallers,
			contender{"", ours.cluster, kind.call(ours)}, contender{theBuildBefore, before.cluster, kind.call(before)})
		if err != nil {
			return nil, err
		}
		all = append(all, cpu)
		results = append(results, cpu.besideFirst(row, kind.name+" within one partition, 256 callers",
			"CPU of all servers per op", "µs", stats.Promise{}))
	}
	results = append(results, geometricMean(all).besideFirst(row, "requests within one partition: geometric mean",
		"CPU of all servers per op", "µs", atMost(1.02)))
	mget, err := e.mget(ctx, uint64(len(keys)), ours.cluster, before.cluster)
	return append(results, mget.besideFirst(row,
		"MGET of 10 keys at a proxy port (before: not atomic), 50 connections",
		"throughput", "op/s", atLeast(0.55))), err
}

// mget reads 10 of the first n keys at a time. It checks the values of one reply.
func (e *Env) mget(ctx context.Context, n uint64, ours, before *peer.Cluster) (rate rounds, err error) {
	const atOnce = 10
	text, first := "MGET", make([]string, atOnce)
	for i := range first {
		text += fmt.Sprintf(" key:{id+%d}", i)
		first[i] = load.Key(uint64(i))
	}
	request, err := load.ParseTemplate(text)
	if err != nil {
		return rate, err
	}
	sides := []*side{{cluster: ours, ours: true}, {cluster: before, label: theBuildBefore}}
	var cpu rounds
	err = e.alternate(sides, func(round int, s *side) error {
		proxy := &peer.Server{Addr: s.cluster.Nodes[round%len(s.cluster.Nodes)].ProxyAddr}
		c := proxy.Client()
		defer c.Close()
		values, err := c.MGet(ctx, first...).Result()
		if err != nil {
			return err
		}
		for i, value := range values {
			if value != clusterValue() {
				return fmt.Errorf("MGET returns %v for %s", value, first[i])
			}
		}
		r := load.Repeat{Addr: proxy.Addr, Request: request, Connections: 50, Pipeline: 1,
			Numbers: n - atOnce, Times: million, For: e.measureFor()}
		return cost(s, &rate, &cpu, func() (int64, time.Duration, error) { return r.Run(ctx) })
	})
	return rate, err
}
