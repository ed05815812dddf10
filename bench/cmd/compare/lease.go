package main

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file shows what the lease read level gains over the default level, linearizable. It measures
// each VegaDB cluster a second time with the setting changed, instead of starting another cluster,
// because the scaling rows already run as many nodes as one machine can hold.

// leaseSuffix is appended to the name of a side that reads at the lease level.
const leaseSuffix = ", lease"

const leaseName = vegaName + leaseSuffix

// comparesLease reports whether a test also runs at the lease level.
func (b *bench) comparesLease(r row, t test) bool {
	return r.withLease && b.hasUsualPeers() && strings.Contains(t.desc, "GET")
}

// withLease returns a round that runs measure at the lease level, and then restores the default.
func (s *side) withLease(ctx context.Context, measure round) round {
	setLevel := func(level string) (err error) {
		for _, addr := range s.cluster.Addrs() {
			node := &redis.Server{Address: addr, Timeout: time.Minute}
			_, setErr := node.Do(ctx, "CONFIG", "SET", "read-consistency", level)
			err = errors.Join(err, setErr)
		}
		return err
	}
	return func() ([]sample, error) {
		if err := setLevel("lease"); err != nil {
			return nil, err
		}
		samples, err := measure()
		return samples, errors.Join(err, setLevel("linearizable"))
	}
}
