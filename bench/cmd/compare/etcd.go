package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/prakashpandey/vegadb/bench/internal/adapter"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file starts etcd, connects to it, and compares its linearizable reads with VegaDB's.

// etcdReadsRow returns a row that reads at the leader and at a follower. servers begins the tests'
// descriptions.
func etcdReadsRow(name, servers string, u setup) row {
	r := row{name: name, setup: u, withEtcd: true, withoutRedis: true, withLease: true}
	for _, callers := range []int{1, 64} {
		details := fmt.Sprintf(", %d callers sharing a client", callers)
		if callers == 1 {
			details = ", one caller"
		}
		r.tests = append(r.tests,
			test{desc: servers + "linearizable GET at the leader" + details, load: readsAt(atLeader, callers)},
			test{desc: servers + "linearizable GET at a follower" + details, load: readsAt(atReplica, callers)})
	}
	return r
}

// readsAt returns a load whose callers share a client that uses only one server. It reports the
// latency of a single caller, or the throughput and CPU time of several.
func readsAt(at port, callers int) load {
	return func(ctx context.Context, b *bench, s *side) (round, error) {
		cfg := records(b.scaled(10_000), valueBytes)
		_, err := s.fill(ctx, cfg)
		cfg.Mix.Shares[workload.Read] = 1
		cfg.Callers = callers
		return func() ([]sample, error) {
			target, err := s.connect(at) // in every round, because the leader may have changed
			if err != nil {
				return nil, err
			}
			defer target.Close()
			cfg.Duration = warmUp
			if _, err := runWorkload(ctx, target, cfg); err != nil {
				return nil, err
			}
			cfg.Duration = b.roundTime
			if callers > 1 {
				return s.workloadRound(ctx, target, cfg)()
			}
			run, err := runWorkload(ctx, target, cfg)
			if err != nil {
				return nil, err
			}
			return []sample{{medianLatency, run.All.P50 / 1000}}, nil
		}, err
	}
}

// etcd is the product for a three-node etcd cluster, built from cmd/etcdnode. The nodes sync their
// logs before every reply, which is etcd's default.
func (b *bench) etcd(ctx context.Context, u setup, s *side) error {
	s.name = etcdName
	program := filepath.Join(b.dir, "etcdnode")
	if _, err := output(ctx, "go", "build", "-o", program, "./cmd/etcdnode"); err != nil {
		return err
	}
	nodes, err := s.addDaemons(b.dir, 3)
	if err != nil {
		return err
	}
	var members, addrs []string
	for i, d := range nodes {
		name := fmt.Sprint("node", i)
		url := "http://" + d.Addr
		listen := fmt.Sprint("127.0.0.1:", d.Port+1)
		peer := "http://" + listen
		if u.distant {
			_, proxy, err := delayedProxy(ctx, listen)
			if err != nil {
				return err
			}
			peer = "http://" + proxy.String()
		}
		d.Command = []string{
			program, "--name", name, "--data-dir", d.Dir, "--log-level=error",
			"--quota-backend-bytes=8589934592", // 8 GiB instead of 2, to avoid a quota alarm in long runs
			"--listen-client-urls", url, "--advertise-client-urls", url,
			"--listen-peer-urls", "http://" + listen, "--initial-advertise-peer-urls", peer,
		}
		members = append(members, name+"="+peer)
		addrs = append(addrs, d.Addr)
	}
	for _, d := range nodes {
		d.Command = append(d.Command, "--initial-cluster", strings.Join(members, ","))
		if err := d.Launch(); err != nil {
			return err
		}
	}
	for _, d := range nodes {
		err = errors.Join(err, d.Await(ctx, func() error {
			_, err := clustertest.Fetch(ctx, d.Addr+"/health") // performs a linearizable read
			return err
		}))
	}
	s.library = func() (workload.Target, error) { return openEtcd(addrs) }
	return err
}

// findEtcdLeader implements findLeader for etcd.
func (s *side) findEtcdLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return clustertest.Poll(ctx, func() error {
		for i, p := range s.processes {
			addr := p.(*clustertest.Daemon).Addr
			metrics, err := clustertest.Fetch(ctx, addr+"/metrics")
			if err == nil && bytes.Contains(metrics, []byte("\netcd_server_is_leader 1")) {
				follower := s.processes[(i+1)%len(s.processes)].(*clustertest.Daemon)
				s.leader = p
				s.addrs = [...]string{addr, follower.Addr, follower.Addr}
				return nil
			}
		}
		return errors.New("etcd has no leader")
	})
}

// openEtcd connects to etcd with its official client, whose reads are linearizable by default.
func openEtcd(addrs []string) (workload.Target, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: addrs})
	do := func(ctx context.Context, ops []workload.Op) error {
		if ops[0].Kind == workload.Read { // batched reads are never benchmarked on etcd
			reply, err := c.Get(ctx, string(ops[0].Key))
			if err == nil && reply.Count != 1 {
				return errors.New("a key is missing")
			}
			return err
		}
		var puts []clientv3.Op
		for _, op := range ops {
			puts = append(puts, clientv3.OpPut(string(op.Key), string(op.Value)))
		}
		// Send a batch of writes as one transaction without conditions.
		request := puts[0]
		if len(puts) > 1 {
			request = clientv3.OpTxn(nil, puts, nil)
		}
		_, err := c.Do(ctx, request)
		return err
	}
	return adapter.Target{Do: do, Release: func() { c.Close() }}, err
}
