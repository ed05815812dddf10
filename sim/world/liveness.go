//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file implements the liveness check. Wherever a majority of the members and of each Raft
// group involved is reachable, every feature must work within a fixed time, no matter what happened
// before and even if the other nodes never return. The idea comes from TigerBeetle's simulator.
//
// The workloads cannot check this, because they must tolerate errors while faults are injected. The
// liveness check instead tries each feature with a short exchange of commands, called a trial. It
// does so on every reachable node, and on a router that is never restarted.

// These are the times within which a trial must succeed, counted from the moment at which a
// majority is reachable or the other nodes fail.
const (
	pubsubRecovery  = 6 * time.Second // five seconds, plus the interval between attempts
	featureRecovery = 10 * time.Second
	// A Go client's connection may have stalled while it was idle. The client then needs ten seconds
	// to notice, counted from its next request.
	idleClientRecovery = 12 * time.Second
)

// A reach says which Raft groups have a reachable majority.
type reach int

const (
	noGroup reach = iota
	somePartition
	allGroups
)

// trials lists the features that the liveness check covers, and what each of them needs in addition
// to a majority of the members.
var trials = []struct {
	name  string
	limit time.Duration
	needs reach
	run   func(*trial)
}{
	{"keys", featureRecovery, somePartition, (*trial).keys},
	{"transactions", featureRecovery, allGroups, (*trial).transactions},
	{"scripts", featureRecovery, somePartition, (*trial).scripts},
	{"queues", featureRecovery, somePartition, (*trial).queues},
	{"pub/sub", pubsubRecovery, noGroup, (*trial).pubsub},
	{"messages from scripts", featureRecovery, somePartition, (*trial).scriptMessages},
	{"client tracking", featureRecovery, somePartition, (*trial).tracking},
	{"watches", idleClientRecovery, somePartition, (*trial).watches},
	{"search", featureRecovery, allGroups, (*trial).search},
	{"user changes", featureRecovery, allGroups, (*trial).users},
	{"backups", idleClientRecovery, allGroups, (*trial).backups},
}

// A server is a node or router on which trials run.
type server struct {
	*machine
	port string
	db   *client.Client // a Go client that stays open for the whole run
}

const livenessRouterHost = "10.0.2.9"

// startLivenessRouter starts the router for the trials, and connects a Go client to it.
func (w *World) startLivenessRouter() bool {
	w.router = &server{port: routerPort}
	w.router.machine = &machine{address: livenessRouterHost, running: &processRun{ready: true}}
	w.stopRouter = w.startRouter(livenessRouterHost)
	ctx, cancel := w.liveness()
	defer cancel()
	options := client.Options{Addresses: []string{w.router.at(routerPort)}, Dial: w.operator.network.DialContext}
	return w.eventually(ctx, "connecting to the router", func() (err error) {
		w.router.db, err = client.Open(ctx, options)
		return err
	})
}

// A livenessCheck is one execution of the liveness check.
type livenessCheck struct {
	*World
	situation string // describes the faults, for the failure message
	began     time.Time
	nodes     []*server
	servers   []*server // the nodes, followed by the router
	tags      []string  // one hash tag for each partition that has a majority
	hasMeta   bool      // whether the meta group has a majority
	// stepLimit is the time allowed for each request or push of a trial. Zero means no limit.
	stepLimit time.Duration
}

// checkLiveness runs all trials that must succeed while the absent machines have a fault. It takes
// the members and the groups from w.placed, so if any machine is absent, the cluster must have
// converged before the fault.
func (w *World) checkLiveness(situation string, absent ...*machine) {
	hasMajority := func(ids []string) bool {
		reachable := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
			return slices.Contains(absent, w.machineOf(id))
		})
		return 2*len(reachable) > len(ids)
	}
	c := &livenessCheck{World: w, situation: situation, began: time.Now()}
	c.hasMeta = hasMajority(w.placed.Meta.Voters)
	reached := noGroup
	for _, p := range w.placed.Partitions {
		if hasMajority(p.Voters) {
			c.tags = append(c.tags, keyIn(&p))
			reached = somePartition
		}
	}
	if len(c.tags) == len(w.placed.Partitions) && c.hasMeta {
		reached = allGroups
	}
	var members []string
	for _, n := range w.placed.Nodes {
		members = append(members, n.ID)
	}
	if !hasMajority(members) || len(w.result.Broken) > 0 {
		return
	}
	c.findServers(absent)
	w.log.Info("LIVENESS " + situation)
	var all sync.WaitGroup
	for _, t := range trials {
		for i := range c.servers {
			if t.needs <= reached {
				all.Go(func() { c.require(i, t.name, t.limit, t.run) })
			}
		}
	}
	all.Wait()
	w.countEvent("liveness checks")
}

// findServers lists the nodes and the router on which trials run.
func (c *livenessCheck) findServers(absent []*machine) {
	for i, m := range c.present() {
		if m.joined && !m.leaving && !slices.Contains(absent, m) {
			c.nodes = append(c.nodes, &server{m, clientPort, c.clients[i%len(c.clients)].client})
		}
	}
	c.servers = slices.Clone(c.nodes)
	if !slices.Contains(absent, c.router.machine) {
		c.servers = append(c.servers, c.router)
	}
}

// require starts an attempt of a trial on server i every second, and fails the run unless one of
// them succeeds within limit. Attempts overlap, because an attempt that starts before the cluster
// has recovered may take a long time to fail.
func (c *livenessCheck) require(i int, name string, limit time.Duration, run func(*trial)) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	pending, succeed := context.WithDeadline(context.Background(), c.began.Add(limit))
	defer succeed()
	lastErr := errors.New("no attempt has finished")
	// A node that turns out to have a corrupt disk is gone, and no longer has to serve.
	for pending.Err() == nil && !c.servers[i].gone {
		attempts.Go(func() {
			if err := c.attempt(i, run); err != nil {
				lastErr = err
				c.log.Debug("TRIAL "+name, "server", c.servers[i].address, "err", err)
			} else {
				succeed()
			}
		})
		timeutil.Sleep(pending, time.Second)
	}
	c.log.Debug("TRIED "+name, "server", c.servers[i].address, "took", time.Since(c.began))
	if errors.Is(pending.Err(), context.DeadlineExceeded) {
		c.fail("liveness: %s did not work on %s within %v %s: %v",
			name, c.servers[i].address, limit, c.situation, lastErr)
	}
}

// attempt runs a trial once on server i, with new connections and new keys.
func (c *livenessCheck) attempt(i int, run func(*trial)) error {
	ctx, cancel := timeLimit(featureRecovery)
	defer cancel()
	c.attempts++
	u := &user{worker: &worker{w: c.World, network: c.operator.network}, rng: c.operator.rng}
	other := pick(u.rng, c.servers)
	if other.gone {
		other = c.servers[i]
	}
	t := &trial{
		livenessCheck: c,
		ctx:           ctx,
		name:          fmt.Sprint("alive-", c.attempts),
		server:        c.servers[i],
		here:          &redisConn{u: u, only: c.servers[i].machine, port: c.servers[i].port},
		there:         &redisConn{u: u, only: other.machine, port: other.port},
	}
	defer t.here.close()
	defer t.there.close()
	run(t)
	return t.err
}
