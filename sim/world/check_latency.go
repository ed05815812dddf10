//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
)

// This file adds a limit on latency to the liveness check. A healthy majority must not merely serve
// requests, but serve them about as fast as a healthy cluster does.

const (
	latencyHost = "10.0.9.2"
	// maxSlowdown limits the median write, relative to the healthy cluster.
	maxSlowdown = 2
	// slowRequest is the latency above which a request must have waited for a sick node or for a
	// change of leader.
	slowRequest = 25 * time.Millisecond
)

// latencies holds the durations of requests, by the path that they took.
type latencies map[string][]time.Duration

// The paths.
const (
	routerWrites = "writes through the router"
	nodeWrites   = "writes through a healthy node"
	wideWrites   = "writes across partitions"
	localReads   = "local reads by the Go client"
)

// measureLatency sends requests on all paths, one at a time, for the given time.
func (w *World) measureLatency(healthy *machine, length time.Duration) (latencies, error) {
	ctx, cancel := timeLimit(length + featureRecovery)
	defer cancel()
	network := w.net.Start(latencyHost)
	defer network.Kill()
	options := client.Options{Addresses: []string{healthy.at(clientPort)}, Connections: 1, Dial: network.DialContext}
	db, err := client.Open(ctx, options)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	u := &user{worker: &worker{w: w, network: network}, rng: w.operator.rng}
	router := &redisConn{u: u, only: w.router.machine, port: routerPort}
	node := &redisConn{u: u, only: healthy, port: clientPort}
	key := func() string { return keyIn(new(pick(u.rng, w.placed.Partitions))) }

	measured := latencies{}
	measure := func(path string, send func() error) {
		began := time.Now()
		if failure := send(); failure != nil && err == nil {
			err = fmt.Errorf("one of the %s failed: %w", path, failure)
		}
		measured[path] = append(measured[path], time.Since(began))
	}
	for end := time.Now().Add(length); time.Now().Before(end) && err == nil; sleepAbout(ctx, u.rng, 200) {
		measure(routerWrites, func() error { return errorOf(router.do(ctx, "set", key(), "")) })
		measure(nodeWrites, func() error { return errorOf(node.do(ctx, "set", key(), "")) })
		measure(wideWrites, func() error { return errorOf(router.do(ctx, "mset", key(), "", key(), "")) })
		measure(localReads, func() error { return localRead(ctx, db, key()) })
	}
	return measured, err
}

func localRead(ctx context.Context, db *client.Client, key string) error {
	_, err := db.Get(ctx, key, client.WithConsistency(client.LocalReads))
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	return err
}

// percentile returns the latency that the given percentage of the requests on a path did not exceed.
func (l latencies) percentile(path string, percent int) time.Duration {
	sorted := slices.Sorted(slices.Values(l[path]))
	return sorted[(len(sorted)-1)*percent/100]
}

// check returns an error if the median write is much slower than usual, or if less than the given
// percentage of the requests on any path is fast.
func (l latencies) check(usual time.Duration, percent int) error {
	for _, path := range []string{routerWrites, nodeWrites} {
		if median := l.percentile(path, 50); median > maxSlowdown*usual {
			return fmt.Errorf("the median of the %s is %v, against %v in the healthy cluster", path, median, usual)
		}
	}
	for _, path := range []string{routerWrites, nodeWrites, wideWrites, localReads} {
		if took := l.percentile(path, percent); took > slowRequest {
			return fmt.Errorf("percentile %d of the %s is %v", percent, path, took)
		}
	}
	return nil
}

// keepWriting writes to all partitions for the given time, and ignores failures. A slow disk shows
// only while it is used, so keepWriting also loads scripts if the meta group's leader has no replica
// of a partition.
func (w *World) keepWriting(length time.Duration) {
	ctx, cancel := timeLimit(length)
	defer cancel()
	u := &user{worker: &worker{w: w, network: w.operator.network}, rng: w.operator.rng}
	router := &redisConn{u: u, only: w.router.machine, port: routerPort}
	defer router.close()
	hasMetaLeader := func(g group) bool { return slices.Contains(g.voters, w.placed.Meta.Leader) }
	isMetaLeaderIdle := !slices.ContainsFunc(groupsOf(w.placed)[1:], hasMetaLeader)
	for round := 0; sleepAbout(ctx, u.rng, 100); round++ {
		router.do(ctx, "set", keyIn(new(pick(u.rng, w.placed.Partitions))), "")
		if isMetaLeaderIdle && round%10 == 0 {
			router.do(ctx, "script", "load", fmt.Sprint("return ", u.rng.Uint32()))
		}
	}
}
