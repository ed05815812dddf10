package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math"
	"slices"
	"strings"
	"time"
)

// This file implements --promise, which checks that a request that Redis finishes within a budget
// of CPU time also succeeds on VegaDB. Each case of sweep.txt becomes up to three large requests
// (promise_request.go). Each request is grown on Redis, and then sent to every deployment under every
// condition (promise_conditions.go). One such combination is a check. With --quick, a small
// version of each request decides whether it is checked at full size (promise_screen.go).

// deployment describes the VegaDB servers that receive the requests.
type deployment struct {
	name  string
	setup setup
	port  port
}

// These variables must not be modified.
var (
	follower    = deployment{"a follower", setup{fsync: "always", replicas: 2, partitions: 4}, atFollower}
	deployments = []deployment{
		{"one node", setup{fsync: "always"}, atLeader},
		follower,
		// A new cluster has one partition, so it executes most transactions while it applies them.
		{"a follower of one partition", setup{fsync: "always", replicas: 2, partitions: 1}, atFollower},
	}
)

// check is one attempt to run a request on VegaDB.
type check struct {
	desc       string
	deployment deployment
	condition  condition
}

// checksOf returns the checks of a request that --only and --quick select.
func (b *bench) checksOf(r largeRequest) (checks []check) {
	for _, t := range deployments {
		for _, c := range conditions {
			desc := fmt.Sprintf("%s, on %s, %s", r, t.name, c.name)
			isHardest := t.port == atFollower && c.name == besideWriter
			if b.only.MatchString(desc) && (isHardest || !b.quick) {
				checks = append(checks, check{desc: desc, deployment: t, condition: c})
			}
		}
	}
	return checks
}

func (b *bench) listPromise() {
	for _, r := range largeRequests() {
		for _, c := range b.checksOf(r) {
			fmt.Println(c.desc)
		}
	}
}

// promiseRun holds the servers and the results of one run of --promise.
type promiseRun struct {
	*bench
	running  map[string]*side // by name
	passed   int
	failures []string
}

// runPromise runs the selected checks and prints each result. It returns an error that lists the
// checks that failed.
func (b *bench) runPromise(ctx context.Context) (err error) {
	if b.budget <= 0 {
		return errors.New("--budget must be positive")
	}
	if err := b.prepareDir(); err != nil {
		return err
	}
	if err := redisRelease.install(ctx, b.dir); err != nil {
		return err
	}
	p := &promiseRun{bench: b, running: map[string]*side{}}
	defer func() {
		for name := range p.running {
			err = errors.Join(err, p.stop(name))
		}
	}()
	requests := slices.DeleteFunc(largeRequests(), func(r largeRequest) bool { return len(b.checksOf(r)) == 0 })
	if b.quick {
		requests, err = p.screen(ctx, requests)
	}
	for i := 0; i < len(requests) && err == nil; i++ {
		log.Printf("request %d of %d", i+1, len(requests))
		err = p.checkRequest(ctx, requests[i])
	}
	fmt.Printf("%d checks passed, and %d failed.\n", p.passed, len(p.failures))
	switch {
	case len(p.failures) > 0:
		return errors.Join(err, errors.New("these checks failed:\n"+strings.Join(p.failures, "\n")))
	case err == nil && p.passed == 0:
		return errors.New("no check ran; use --promise --list to see what --only selects")
	}
	return err
}

// checkRequest grows a request and runs its checks. It returns an error only if the run cannot
// continue.
func (p *promiseRun) checkRequest(ctx context.Context, r largeRequest) error {
	t, err := p.grow(ctx, r, p.budget)
	if t == nil {
		return err
	}
	for _, c := range p.checksOf(r) {
		name := c.deployment.name
		s, err := p.start(ctx, name, p.vega(vegaName, p.server), c.deployment.setup)
		if err != nil {
			return err
		}
		used, err := t.runUnder(ctx, c.condition, s, c.deployment.port)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		result := fmt.Sprintf("%s (%s; VegaDB %s)", c.desc, t, used)
		if err != nil {
			// The servers may have crashed or may still be working, so the next check gets new ones.
			p.fail(fmt.Sprintf("%s: %v", result, errors.Join(err, p.stop(name))))
			continue
		}
		p.passed++
		fmt.Println("ok  ", result)
	}
	return nil
}

// withoutModule names the server that measures a request if Redis lacks the necessary module.
const withoutModule = "no Redis module, so one VegaDB node without work-limit"

// grow returns the largest trial of r within the budget. If there is none, it prints the reason and
// returns nil, with an error only if the run cannot continue.
func (p *promiseRun) grow(ctx context.Context, r largeRequest, budget time.Duration) (*trial, error) {
	reference, err := p.start(ctx, redisRelease.name, p.redis(redisRelease), setup{})
	if err != nil {
		return nil, err
	}
	found, err := reference.do(ctx, "COMMAND", "LIST", "FILTERBY", "PATTERN", r.family.firstCommand())
	if err == nil && len(found.Elements) == 0 {
		unlimited := p.vega(withoutModule, p.server, fmt.Sprint("--work-limit=", math.MaxInt32))
		reference, err = p.start(ctx, withoutModule, unlimited, setup{})
	}
	if err != nil {
		return nil, err
	}
	t, err := r.grow(ctx, reference, budget)
	switch {
	case err == nil:
		return t, nil
	case ctx.Err() != nil:
	case errors.Is(err, errConstantCost):
		fmt.Printf("skip %s: %v\n", r, err)
	default:
		p.fail(fmt.Sprintf("%s: cannot measure it (%s): %v", r, reference.name, err))
	}
	return nil, ctx.Err()
}

func (p *promiseRun) fail(result string) {
	p.failures = append(p.failures, result)
	fmt.Println("FAIL", result)
}

// start returns the servers with the given name, and starts them if necessary.
func (p *promiseRun) start(ctx context.Context, name string, servers product, u setup) (*side, error) {
	if s := p.running[name]; s != nil {
		return s, nil
	}
	s := new(side)
	p.running[name] = s
	if err := servers(ctx, u, s); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	return s, nil
}

// stop ends the servers with the given name, if they are running.
func (p *promiseRun) stop(name string) error {
	s := p.running[name]
	if s == nil {
		return nil
	}
	delete(p.running, name)
	return s.close()
}
