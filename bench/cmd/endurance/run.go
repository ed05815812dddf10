package main

import (
	"context"
	"fmt"
	"log"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

const (
	// retryLimit is how long a failing call is retried. It must exceed the two minutes that asynq
	// waits before retrying a job whose reply was lost.
	retryLimit = 5 * time.Minute
	// printedFailures is the number of failures that are logged. Later ones are only counted.
	printedFailures = 100
)

// run holds the state of one soak test, in which several workloads use a cluster while faults are
// injected. The workloads and the fault injector share it. Errors are expected during a fault, so
// they use retry for individual calls, repeat to pace themselves, and check to record the errors
// that count as test failures.
type run struct {
	options
	cluster *clustertest.Cluster
	servers []*server     // the nodes in order, followed by the routers
	redis   *redis.Client // connects to random servers
	native  []goClients   // one Go client for the nodes, and one for the routers
	began   time.Time     // when the nodes were filled and the workloads started

	probes []probe     // not modified after the workloads have started
	round  int64       // the number of times that the probes have run
	faulty atomic.Bool // true from the start of a fault until the cluster has recovered

	counts   tally // completed work, by kind
	injected tally // faults, by name
	retries  tally // retried calls, by error
	failures atomic.Int64
}

// check records a failure if err is not nil. It does not stop the run.
func (r *run) check(err error) {
	if err != nil && r.failures.Add(1) <= printedFailures {
		log.Print("FAILURE: ", err)
	}
}

// interval returns the time between consecutive steps of a workload, as set by --rate.
func (r *run) interval() time.Duration { return time.Second / time.Duration(r.rate) }

// repeat calls step at most once per interval until r.length (the --for flag) has elapsed since
// r.began, and records any errors as failures. A step that is in progress at that time is allowed
// to finish.
func (r *run) repeat(ctx context.Context, interval time.Duration, step func(i int) error) {
	// The first step runs after half an interval.
	next := time.Now().Add(interval / 2)
	for i := 0; next.Sub(r.began) < r.length && timeutil.Sleep(ctx, time.Until(next)); i++ {
		next = time.Now().Add(interval)
		r.check(step(i))
		if time.Since(r.began) >= r.length {
			return
		}
	}
}

// retry calls try until it succeeds or retryLimit has elapsed.
func (r *run) retry(ctx context.Context, what string, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		r.retries.add(fmt.Sprintf("%s: %v", what, err), 1)
		if time.Since(began) > retryLimit || !timeutil.Sleep(ctx, 500*time.Millisecond) {
			return fmt.Errorf("%s: giving up after %v: %w", what, time.Since(began).Round(time.Second), err)
		}
	}
}

// tally is a set of named counters. It is safe for concurrent use, and its zero value is ready to
// use.
type tally struct {
	mu     sync.Mutex
	counts map[string]int // guarded by mu
}

func (t *tally) add(name string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[name] += n
}

func (t *tally) get(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts[name]
}

func (t *tally) String() string { return t.join(", ") }

func (t *tally) join(separator string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(t.counts)) {
		parts = append(parts, fmt.Sprint(t.counts[name], " ", name))
	}
	return strings.Join(parts, separator)
}
