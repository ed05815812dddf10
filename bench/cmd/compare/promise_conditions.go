package main

import (
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// condition is something that happens on the server while a large request runs.
type condition struct {
	name string
	// removesKeys allows the request to return the errors that Redis returns for missing keys.
	removesKeys bool
	// begin establishes the condition once the data is loaded.
	begin func(context.Context, *scene) error
}

const besideWriter = "beside a writer"

var undisturbed = condition{name: "undisturbed", begin: func(context.Context, *scene) error { return nil }}

// conditions must not be modified.
var conditions = []condition{
	undisturbed,
	{name: "while its keys expire", removesKeys: true, begin: staggerDeadlines},
	{name: "while a full cache evicts", removesKeys: true, begin: fillCache},
	{name: besideWriter, begin: writeSameKeys},
}

// patience is how long a check waits for a reply, or for its condition to arise.
const patience = 2 * time.Minute

// scene is the state of one check.
type scene struct {
	side     *side
	trial    *trial
	conn     *redis.Conn   // to the leader
	loadTime time.Duration // how long it took to create the data
	// stopWriter ends the background writer and returns its error. It is nil if there is no writer.
	stopWriter func() error
}

// cost is how long a request took, and how much CPU time all servers used meanwhile.
type cost struct {
	elapsed, cpu time.Duration
	busiest      time.Duration // the part of cpu that the busiest server used
}

func (c cost) String() string {
	return fmt.Sprintf("%v CPU, %v elapsed", c.cpu.Round(time.Millisecond), c.elapsed.Round(time.Millisecond))
}

// runUnder loads the trial's data, establishes the condition, and sends the request to a port. It
// returns the cost of the request, and an error if the request or the background writer failed.
func (t *trial) runUnder(ctx context.Context, c condition, s *side, to port) (used cost, err error) {
	sc := &scene{side: s, trial: t}
	if err := sc.load(ctx); err != nil {
		return used, fmt.Errorf("load the data: %w", err)
	}
	defer func() {
		if sc.stopWriter != nil {
			err = errors.Join(err, sc.stopWriter())
		}
	}()
	conn, err := (&redis.Server{Address: s.addrs[to], Timeout: patience}).Dial(ctx)
	if err != nil {
		return used, err
	}
	defer conn.Close()
	if err := c.begin(ctx, sc); err != nil {
		return used, fmt.Errorf("establish the condition: %w", err)
	}
	start := time.Now()
	before, beforeErr := s.cpuTimes()
	_, rejections, err := t.send(conn)
	after, afterErr := s.cpuTimes()
	used.elapsed = time.Since(start)
	for i := range after {
		used.cpu += after[i] - before[i]
		used.busiest = max(used.busiest, after[i]-before[i])
	}
	if c.removesKeys {
		isExpected := func(r string) bool { return slices.Contains(t.missingKeyErrors, r) }
		rejections = slices.DeleteFunc(rejections, isExpected)
	}
	return used, errors.Join(rejectionError(rejections), err, beforeErr, afterErr)
}

// load removes what the previous check left behind, and creates the trial's data.
func (sc *scene) load(ctx context.Context) (err error) {
	if err := sc.side.findLeader(ctx); err != nil {
		return err
	}
	if err := sc.configure(ctx, "maxmemory", "0", "maxmemory-policy", "noeviction"); err != nil {
		return err
	}
	sc.conn, err = sc.side.flushAll(ctx)
	if err != nil {
		return err
	}
	start := time.Now()
	err = sc.trial.data.fill(sc.conn, sc.trial.family.fill)
	sc.loadTime = time.Since(start)
	return err
}

// configure sends CONFIG SET to every node.
func (sc *scene) configure(ctx context.Context, pairs ...string) error {
	for _, addr := range sc.side.cluster.Addrs() {
		node := redis.Server{Address: addr, Timeout: patience}
		if _, err := node.Do(ctx, append([]string{"CONFIG", "SET"}, pairs...)...); err != nil {
			return err
		}
	}
	return nil
}

// keys returns the keys of the trial's data.
func (sc *scene) keys() (all []string, err error) {
	err = sc.conn.Scan(func(page []string) error {
		all = append(all, page...)
		return nil
	})
	return all, err
}

// counter returns a number from the leader's INFO.
func (sc *scene) counter(name string) (int, error) {
	info, err := sc.conn.Do("INFO", "memory", "stats")
	if err != nil {
		return 0, err
	}
	match := regexp.MustCompile(`(?m)^` + name + `:(\d+)`).FindSubmatch(info.Bulk)
	if match == nil {
		return 0, fmt.Errorf("INFO has no field %s", name)
	}
	return strconv.Atoi(string(match[1]))
}

// startWriter sends the commands that next returns, one at a time and a millisecond apart, until
// stopWriter is called or a command fails.
func (sc *scene) startWriter(ctx context.Context, next func(n int) []string) error {
	conn, err := (&redis.Server{Address: sc.side.addrs[atLeader], Timeout: patience}).Dial(ctx)
	if err != nil {
		return err
	}
	if _, err := conn.Do(next(0)...); err != nil {
		return errors.Join(err, conn.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		defer conn.Close()
		for n := 1; timeutil.Sleep(ctx, time.Millisecond); n++ {
			if _, err := conn.Do(next(n)...); err != nil {
				done <- fmt.Errorf("the other client failed: %w", err)
				return
			}
		}
		done <- nil
	}()
	sc.stopWriter = func() error {
		cancel()
		return <-done
	}
	return nil
}

// staggerDeadlines makes the keys expire one after another. The first expires shortly after the request
// is sent, and the rest are spread over a period that is long enough to disturb retries too. In the
// family of expiring fields, the fields of its hash expire instead.
func staggerDeadlines(ctx context.Context, sc *scene) error {
	keys, err := sc.keys()
	if err != nil {
		return err
	}
	count := len(keys)
	expire := func(i int, at string) []string { return []string{"PEXPIREAT", keys[i], at} }
	if sc.trial.family.firstCommand() == "HSETEX" {
		count = sc.trial.data.elements
		expire = func(i int, at string) []string {
			return []string{"HPEXPIREAT", keys[0], at, "FIELDS", "1", strconv.Itoa(i)}
		}
	}
	// Setting a deadline takes about as long as creating a key.
	setupTime := sc.loadTime * time.Duration(count) / time.Duration(sc.trial.data.elements)
	start := time.Now().Add(min(setupTime, sc.loadTime) + 20*time.Millisecond)
	first := start.Add(sc.trial.redisTime / 2)
	interval := 30 * sc.trial.redisTime / time.Duration(max(count, 1))
	err = sc.side.write(ctx, count, func(i int) []string {
		deadline := first.Add(time.Duration(i) * interval)
		return expire(i, fmt.Sprint(deadline.UnixMilli()))
	})
	timeutil.Sleep(ctx, time.Until(start))
	return err
}

// fillCache lowers the memory limit to the size of the data, and keeps adding other keys. It returns
// once the server has begun to evict keys, which it chooses at random.
func fillCache(ctx context.Context, sc *scene) error {
	// These keys make the cache much larger than the smallest memory limit.
	ballast := strings.Repeat("x", 8<<10)
	err := sc.side.write(ctx, 1024, func(i int) []string { return []string{"SET", fmt.Sprint("ballast:", i), ballast} })
	if err != nil {
		return err
	}
	used, usedErr := sc.counter("used_memory")
	evicted, evictedErr := sc.counter("evicted_keys")
	if err := errors.Join(usedErr, evictedErr); err != nil {
		return err
	}
	if err := sc.configure(ctx, "maxmemory-policy", "allkeys-random", "maxmemory", fmt.Sprint(used)); err != nil {
		return err
	}
	err = sc.startWriter(ctx, func(n int) []string { return []string{"SET", fmt.Sprint("new:", n), ballast[:1024]} })
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return clustertest.Poll(ctx, func() error {
		now, err := sc.counter("evicted_keys")
		if err == nil && now == evicted {
			return errors.New("no key has been evicted")
		}
		return err
	})
}

// writeSameKeys keeps changing the expiration times of the request's keys. That write works on every
// data type, and does not change how much work the request is.
func writeSameKeys(ctx context.Context, sc *scene) error {
	keys, err := sc.keys()
	if err != nil || len(keys) == 0 {
		return err
	}
	return sc.startWriter(ctx, func(n int) []string {
		return []string{"EXPIRE", keys[mathrand.IntN(len(keys))], fmt.Sprint(9000 + n)}
	})
}
