package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
)

// This file implements --promise, which checks that a request that Redis finishes within a budget
// of CPU time also succeeds on VegaDB. Each case of sweep.txt becomes up to three large requests
// (promise_request.go). Each request is grown on Redis, and then sent to every deployment under every
// condition (promise_conditions.go). One such combination is a check.

// deployment describes the VegaDB servers that receive the requests.
type deployment struct {
	name  string
	setup setup
	port  port
}

// deployments must not be modified.
var deployments = []deployment{
	{"one node", setup{fsync: "always"}, atLeader},
	{"a follower", setup{fsync: "always", replicas: 2, partitions: 4}, atFollower},
}

// check is one attempt to run a request on VegaDB.
type check struct {
	desc       string
	deployment deployment
	condition  condition
}

// checksOf returns the checks of a request that --only selects.
func (b *bench) checksOf(r largeRequest) (checks []check) {
	for _, t := range deployments {
		for _, c := range conditions {
			desc := fmt.Sprintf("%s, on %s, %s", r, t.name, c.name)
			if b.only.MatchString(desc) {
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
	reference side             // Redis
	running   map[string]*side // by the name of the deployment
	passed    int
	failures  []string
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
		err = errors.Join(err, p.reference.close())
		for _, s := range p.running {
			err = errors.Join(err, s.close())
		}
	}()
	if err := b.redis(redisRelease)(ctx, setup{}, &p.reference); err != nil {
		return fmt.Errorf("start Redis: %w", err)
	}
	requests := slices.DeleteFunc(largeRequests(), func(r largeRequest) bool { return len(b.checksOf(r)) == 0 })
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

// checkRequest grows a request on Redis and runs its checks. It returns an error only if the run
// cannot continue.
func (p *promiseRun) checkRequest(ctx context.Context, r largeRequest) error {
	t, err := r.grow(ctx, &p.reference, p.budget)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, errConstantCost) {
		fmt.Printf("skip %s: %v\n", r, err)
		return nil
	}
	if err != nil {
		p.fail(fmt.Sprintf("%s: cannot measure it on Redis: %v", r, err))
		return nil
	}
	for _, c := range p.checksOf(r) {
		s, err := p.sideFor(ctx, c.deployment)
		if err != nil {
			return fmt.Errorf("start the servers for %s: %w", c.deployment.name, err)
		}
		used, err := t.runUnder(ctx, c.condition, s, c.deployment.port)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		result := fmt.Sprintf("%s (%s; VegaDB %s)", c.desc, t, used)
		if err == nil {
			p.passed++
			fmt.Println("ok  ", result)
			continue
		}
		// The servers may have crashed or may still be working, so the next check gets new ones.
		delete(p.running, c.deployment.name)
		p.fail(fmt.Sprintf("%s: %v", result, errors.Join(err, s.close())))
	}
	return nil
}

func (p *promiseRun) fail(result string) {
	p.failures = append(p.failures, result)
	fmt.Println("FAIL", result)
}

// sideFor returns the servers of a deployment, and starts them if necessary.
func (p *promiseRun) sideFor(ctx context.Context, t deployment) (*side, error) {
	if s := p.running[t.name]; s != nil {
		return s, nil
	}
	s := new(side)
	p.running[t.name] = s
	return s, p.vega(vegaName, p.server)(ctx, t.setup, s)
}
