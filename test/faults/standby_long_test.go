//go:build unix && long

package faults

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/checker"
	"github.com/prakashpandey/vegadb/internal/tools/standby"
)

// This file tests a standby, a second cluster that copies a source cluster asynchronously. "The
// follower" here is the "vega-client follow" process that does the copying, not a Raft follower.
// The standby may lag, but must always show a prefix of the source's history.
//
// That history is recorded by the workload (package background). work.Check(state, since, until)
// verifies that state results from whole transactions in some serial order, including all that were
// acknowledged before since and none that were sent after until. killAndSplit kills nodes and
// splits partitions (shards of the keys) for a few seconds, or for the time given by -lasting.

// sites holds a source cluster under load and its standby.
type sites struct {
	t               *testing.T
	source, standby *clustertest.Cluster
	work            *background.Traffic
	db              *client.Client // connected to the standby
}

func addressesOf(c *clustertest.Cluster) string {
	var all []string
	for _, n := range c.Nodes() {
		all = append(all, n.Addr)
	}
	return strings.Join(all, ",")
}

// client returns a vega-client command that connects to the standby.
func (s *sites) client(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, clustertest.Client(s.t),
		append([]string{"--addr", addressesOf(s.standby)}, args...)...)
}

func (s *sites) url() string { return "vega://" + addressesOf(s.source) }

// follow runs "vega-client follow", killing and restarting it at random intervals until killCtx is
// canceled. It returns when the follower exits on its own.
func (s *sites) follow(killCtx context.Context, rng *rand.Rand) {
	log, err := os.Create(filepath.Join(s.t.TempDir(), "follow.log"))
	if err != nil {
		s.t.Error(err)
		return
	}
	defer log.Close()
	for started := 1; s.t.Context().Err() == nil; started++ {
		ctx, kill := context.WithCancel(s.t.Context())
		timer := time.AfterFunc(2*time.Second+time.Duration(rng.Int64N(int64(4*time.Second))), func() {
			if killCtx.Err() == nil {
				kill()
			}
		})
		cmd := s.client(ctx, "follow", s.url())
		cmd.Stderr = log
		err := cmd.Run()
		killed := ctx.Err() != nil
		timer.Stop()
		kill()
		// The follower exits with this code if a single-node site is down when it starts.
		const unreachable = 6
		if !killed && cmd.ProcessState.ExitCode() != unreachable {
			if text, _ := os.ReadFile(log.Name()); err != nil {
				s.t.Errorf("the follower failed: %v\n%s", err, text)
			}
			s.t.Logf("the follower was started %d times", started)
			return
		}
	}
}

// An observation is the standby's data at one point in time. The standby claimed to have all writes
// made before since, and state was read before until.
type observation struct {
	state        checker.State
	since, until time.Time
}

// readAll returns all keys as a client of the standby sees them. This is much faster than taking a
// backup.
func (s *sites) readAll(ctx context.Context) (checker.State, error) {
	reply, err := s.db.Do(ctx, "EVAL_RO", `local all = {}
		for _, key in ipairs(redis.call('KEYS', '*')) do
			local isList = redis.call('TYPE', key).ok == 'list'
			all[#all + 1] = {key, isList and redis.call('LRANGE', key, 0, -1) or redis.call('GET', key)}
		end
		return all`, 0)
	if err != nil {
		return nil, err
	}
	state := checker.State{}
	for _, pair := range reply.([]any) {
		key := pair.([]any)[0].(string)
		switch value := pair.([]any)[1].(type) {
		case string:
			state[key] = strings.Split(value, ",")
		case []any:
			for _, element := range value {
				state[key] = append(state[key], element.(string))
			}
		}
	}
	return state, nil
}

// observe reads the standby's data along with the time up to which it claims to be complete. It
// returns an error until the initial copy has finished.
func (s *sites) observe(ctx context.Context) (m observation, err error) {
	// Trying again is faster than waiting for a node that is down.
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if m.state, err = s.readAll(ctx); err != nil {
		return m, err
	}
	m.until = time.Now()
	var claim struct {
		Complete int64 `json:"complete_ms"`
	}
	// The standby stores its progress as JSON under standby.Key. Undo readAll's split at commas,
	// and exclude the key from the data.
	text := strings.Join(m.state[standby.Key], ",")
	delete(m.state, standby.Key)
	if json.Unmarshal([]byte(text), &claim) != nil || claim.Complete == 0 {
		return m, fmt.Errorf("the standby does not report a complete copy; its state is %q", text)
	}
	m.since = time.UnixMilli(claim.Complete).Add(-background.ClockError)
	return m, nil
}

// awaitFollower waits until the standby has every write made before the call.
func (s *sites) awaitFollower() {
	s.t.Helper()
	now := time.Now()
	err := clustertest.Poll(waitCtx(s.t), func() error {
		m, err := s.observe(waitCtx(s.t))
		if err == nil && m.since.Before(now) {
			err = fmt.Errorf("the standby is only complete up to %v", m.since)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// checkStandby observes a standby at 100 or more random times while the follower and nodes of both
// sites are killed and partitions are split. Every observed state must be a consistent prefix of
// the source's history. promote must promote the standby and return the time up to which it claims
// to have all writes.
func checkStandby(t *testing.T, sourceOptions, standbyOptions clustertest.Options, promote func(*sites) time.Time) {
	seed := cmp.Or(*seedFlag, suite.Seed(t))
	t.Logf("go test -tags long ./test/faults -run '^%s$' -seed %d -lasting %s", t.Name(), seed, *lasting)
	clustertest.Client(t) // build the client before any timeout starts
	s := &sites{t: t, source: clustertest.Start(t, sourceOptions), standby: clustertest.Start(t, standbyOptions)}
	s.db = s.standby.Client(t)
	// Limit the number of writes, because each observation is checked against the whole history.
	pause := max(10*time.Millisecond, *lasting/5000)
	s.work = background.Start(t, s.source.Client(t), background.Options{Seed: seed, RESP: s.source.Addrs(), Pause: pause})
	s.work.Await(50)

	faults, stopFaults := context.WithCancel(t.Context())
	defer stopFaults()
	var follower, observer sync.WaitGroup
	t.Cleanup(follower.Wait)
	t.Cleanup(observer.Wait)
	follower.Go(func() { s.follow(faults, rand.New(rand.NewPCG(seed, 1))) })
	s.awaitFollower()
	var observations []observation
	var count atomic.Int64
	observer.Go(func() {
		rng := rand.New(rand.NewPCG(seed, 2))
		for timeutil.Sleep(faults, time.Duration(rng.Int64N(int64(max(40*time.Millisecond, *lasting/100))))) {
			if m, err := s.observe(faults); err == nil {
				observations = append(observations, m)
				count.Add(1)
			}
		}
	})
	for round := uint64(0); count.Load() < 100; round++ {
		if t.Failed() || round == 30 {
			t.Fatalf("observed the standby only %d times, want 100", count.Load())
		}
		var both sync.WaitGroup
		// Spare the standby in most rounds, or it would rarely be available to observe.
		if round%4 == 0 {
			both.Go(func() { killAndSplit(t, s.standby, seed+1000*round+500) })
		}
		// The offsets give each round and each site its own seeds.
		both.Go(func() { killAndSplit(t, s.source, seed+1000*round) })
		both.Wait()
		t.Logf("%d observations so far", count.Load())
	}
	stopFaults()
	observer.Wait()
	s.awaitFollower()
	complete := promote(s)
	follower.Wait()

	last := observation{since: complete, until: time.Now()}
	if err := clustertest.Poll(waitCtx(t), func() (err error) {
		last.state, err = s.readAll(waitCtx(t))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	// Check every observation. The number of changes between them is only logged.
	different := 0
	for i, m := range append(observations, last) {
		if err := s.work.Check(m.state, m.since, m.until); err != nil {
			t.Fatalf("observation %d of %d, at %v: %v", i, len(observations), m.until.Sub(s.work.Began), err)
		}
		if i == 0 || !maps.EqualFunc(observations[i-1].state, m.state, slices.Equal) {
			different++
		}
	}
	t.Logf("%d observations showed %d different states", len(observations)+1, different)
}

func TestStandby_ShowsPrefixesUnderKillsAndSplitsUntilASwitch(t *testing.T) {
	t.Parallel()
	checkStandby(t, clustertest.Options{Nodes: 3, Partitions: 3}, clustertest.Options{Nodes: 3, Partitions: 2},
		func(s *sites) time.Time {
			// Retry, because the cluster may not have noticed yet that a node is back.
			err := clustertest.Poll(waitCtx(t), func() error {
				text, err := s.client(waitCtx(t), "follow", s.url(), "--switch").CombinedOutput()
				t.Logf("%s", text)
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
			s.work.Stop()
			return s.work.Ended // no acknowledged write may be missing
		})
}

func TestStandby_ShowsPrefixesUnderKillsUntilItsSourceIsLost(t *testing.T) {
	t.Parallel()
	checkStandby(t, clustertest.Options{Partitions: 4}, clustertest.Options{Partitions: 3}, func(s *sites) time.Time {
		s.source.Node(1).Kill()
		lost := time.Now()
		text, err := s.client(waitCtx(t), "promote", "--json").Output()
		var result struct{ Complete time.Time }
		if err := cmp.Or(err, json.Unmarshal(text, &result)); err != nil || result.Complete.IsZero() {
			t.Fatalf("promote --json printed %s (error: %v), want the time up to which the "+
				"standby is complete", text, err)
		}
		t.Logf("the standby has all writes up to %v before the source was lost", lost.Sub(result.Complete))
		s.work.Halt()
		return result.Complete.Add(-background.ClockError)
	})
}
