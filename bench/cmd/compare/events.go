package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file defines the benchmarks that measure how background work, such as a snapshot, delays
// clients that have nothing to do with it. These clients, the bystanders, run in an open loop: they
// follow a fixed schedule, and a stall counts against every request that was due during it.

const (
	eventKeys       = 1_000_000 // keys that a snapshot or backup has to copy
	eventValueBytes = 200
	expiringKeys    = 500_000 // in addition to eventKeys

	bystanderInterval    = time.Millisecond // between two GETs, and between two SETs
	bystanderConnections = 100              // for GETs, and as many for SETs
)

// An event is background work that can be repeated on one side.
type event struct {
	prepare func(context.Context) error // optional; runs before the bystanders start
	// run runs while the bystanders are being measured. It returns nil only if it has verified that
	// the work both began and finished during the call.
	run func(context.Context) error
}

// eventsRow returns a row that measures the bystanders' latency during each kind of event. servers
// begins the tests' descriptions.
func eventsRow(name, servers string, u setup) row {
	during := func(work string, newEvent func(*bench, *side) event) test {
		load := func(ctx context.Context, b *bench, s *side) (round, error) {
			e := newEvent(b, s)
			keys := b.scaled(eventKeys)
			return func() ([]sample, error) { return s.observe(ctx, e, keys) }, s.storeEventData(ctx, keys)
		}
		return test{desc: servers + work, load: load}
	}
	return row{name: name, setup: u, roundTime: 7 * time.Second, tests: []test{
		during("no background work", quiet),
		during("snapshot, 1,000,000 keys", snapshot),
		during("backup, 1,000,000 keys", backup),
		during("mass expiry, 500,000 keys at once", expireKeys),
	}}
}

// storeEventData stores the data that all events share, unless an earlier test has done so.
func (s *side) storeEventData(ctx context.Context, keys int) error {
	if s.checkKeys(ctx, keys) == nil {
		return nil
	}
	// The values must all differ, because VegaDB would compress repeated values in its files.
	if err := s.store(ctx, keys, generateValues(keys, randomBytes(eventValueBytes))); err != nil {
		return err
	}
	return s.awaitIdle(ctx)
}

// observe measures the bystanders' latency for the duration of an event. They read and write random
// keys among the given number. Reads have their own connections, so they never wait behind a write.
func (s *side) observe(ctx context.Context, e event, keys int) ([]sample, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel() // also closes the bystanders' connections
	if e.prepare != nil {
		if err := e.prepare(ctx); err != nil {
			return nil, err
		}
	}
	server := &redis.Server{Address: s.addrs[atLeader], Timeout: time.Minute}
	readers, readErr := startOpenLoop(ctx, server, func(rng *rand.Rand) []string {
		return []string{"GET", keyName(rng.IntN(keys))}
	})
	writers, writeErr := startOpenLoop(ctx, server, func(rng *rand.Rand) []string {
		return []string{"SET", keyName(rng.IntN(keys)), randomBytes(eventValueBytes)(rng)}
	})
	if err := errors.Join(readErr, writeErr); err != nil {
		return nil, err
	}
	eventErr := e.run(ctx)
	end := time.Now()
	reads, readErr := readers.finish(end)
	writes, writeErr := writers.finish(end)
	if err := errors.Join(eventErr, readErr, writeErr); err != nil {
		return nil, err
	}
	return []sample{
		{readTail, reads[len(reads)*999/1000]},
		{writeTail, writes[len(writes)*999/1000]},
		{maxLatency, max(slices.Max(reads), slices.Max(writes))},
	}, s.awaitIdle(ctx)
}

// An openLoop sends one request per bystanderInterval, and measures each latency from the time at
// which the request was due. Unlike package workload, it does so even if it woke up late itself, and
// it does not stop until every request that was due has been answered. Both rules make sure that no
// part of a stall goes unreported.
type openLoop struct {
	callers   errgroup.Group
	latencies [bystanderConnections]series // in milliseconds
	end       atomic.Pointer[time.Time]    // nil until finish is called
}

// startOpenLoop connects to the server and starts sending the commands that request returns.
func startOpenLoop(ctx context.Context, server *redis.Server, request func(*rand.Rand) []string) (*openLoop, error) {
	var conns [bystanderConnections]*redis.Conn
	for i := range conns {
		var err error
		if conns[i], err = server.Dial(ctx); err != nil {
			return nil, err
		}
	}
	l := new(openLoop)
	start := time.Now()
	for i, c := range conns {
		l.callers.Go(func() error {
			rng := rand.New(rand.NewPCG(rand.Uint64(), 0))
			for n := i; ; n += len(conns) { // the connections take turns
				due := start.Add(time.Duration(n) * bystanderInterval)
				timeutil.Sleep(ctx, time.Until(due))
				if end := l.end.Load(); end != nil && due.After(*end) {
					return nil
				}
				if _, err := c.Do(request(rng)...); err != nil {
					return err
				}
				l.latencies[i] = append(l.latencies[i], time.Since(due).Seconds()*1000)
			}
		})
	}
	return l, nil
}

// finish waits for all requests that were due by end, and returns the latencies in ascending order.
func (l *openLoop) finish(end time.Time) (series, error) {
	l.end.Store(&end)
	err := l.callers.Wait()
	all := slices.Concat(l.latencies[:]...)
	slices.Sort(all)
	return all, err
}

// quiet is the baseline, in which nothing happens for the duration of a round.
func quiet(b *bench, _ *side) event {
	return event{run: func(ctx context.Context) error {
		timeutil.Sleep(ctx, b.roundTime)
		return nil
	}}
}

// snapshot makes the leader write a snapshot.
func snapshot(_ *bench, s *side) event {
	return event{run: func(ctx context.Context) error {
		before, err := s.persistence(ctx)
		if err != nil {
			return err
		}
		if before["rdb_bgsave_in_progress"] != "0" {
			return errors.New("a snapshot began before the measurement")
		}
		if _, err := s.do(ctx, "BGSAVE"); err != nil {
			return err
		}
		return clustertest.Poll(ctx, func() error {
			timeutil.Sleep(ctx, 50*time.Millisecond) // INFO must not become a load of its own
			now, err := s.persistence(ctx)
			switch {
			case err != nil:
				return clustertest.Stop(err)
			case now["rdb_bgsave_in_progress"] != "0", now["rdb_saves"] == before["rdb_saves"]:
				return errors.New("the snapshot has not finished")
			case now["rdb_last_bgsave_status"] != "ok":
				return clustertest.Stop(errors.New("the snapshot failed"))
			}
			return nil
		})
	}}
}

// persistence returns the fields of the leader's INFO persistence.
func (s *side) persistence(ctx context.Context) (map[string]string, error) {
	info, err := s.do(ctx, "INFO", "persistence")
	fields := map[string]string{}
	for line := range strings.Lines(string(info.Bulk)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}

// backup downloads all of the data with the product's own tool.
func backup(b *bench, s *side) event {
	return event{run: func(ctx context.Context) error {
		// The files are deleted with the side, because deleting them now could delay the disk.
		dir, err := os.MkdirTemp(b.dir, "backup-")
		if err != nil {
			return err
		}
		s.closers = append(s.closers, temporaryDir(dir))
		command := []string{s.programs + "/vega-client", "--addr", s.addrs[atLeader], "backup", dir}
		if s.cluster == nil {
			tool := s.programs + "/" + strings.ToLower(s.name) + "-cli"
			command = []string{tool, "-u", "redis://" + s.addrs[atLeader], "--rdb", dir + "/dump.rdb"}
		}
		if _, err := output(ctx, command...); err != nil {
			return err
		}
		size, err := temporaryDir(dir).size()
		if want := int64(b.scaled(eventKeys) * eventValueBytes); err == nil && size < want {
			return fmt.Errorf("the backup has %d bytes, but the values alone have %d", size, want)
		}
		return err
	}}
}

// A temporaryDir is a directory that Close deletes.
type temporaryDir string

func (d temporaryDir) Close() error { return os.RemoveAll(string(d)) }

// size returns the total size of the directory's files in bytes.
func (d temporaryDir) size() (sum int64, err error) {
	err = filepath.Walk(string(d), func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	return sum, err
}

// expireKeys makes many keys expire at the same time, and lasts until the server has removed them.
func expireKeys(b *bench, s *side) event {
	e := newExpiry(b, s, expiringKeys)
	e.otherKeys = b.scaled(eventKeys)
	return event{prepare: e.prepare, run: func(ctx context.Context) error {
		if time.Now().After(e.deadline) {
			return errors.New("the keys expired before the measurement began")
		}
		return e.await(ctx)
	}}
}
