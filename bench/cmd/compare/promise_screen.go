package main

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// This file implements --promise --quick, which finds the requests that come near a limit without
// running them at full size. A request can fail for its work or for its time, and both grow roughly in
// proportion to Redis's CPU time. The request is therefore grown to a fraction of the budget, and sent to
// a cluster whose work-limit is reduced by the same factor. The CPU time that it needs there is
// multiplied by that factor, and compared with the time limit.

const (
	screenFactor = 100
	// screenMargin is how many times a request must fit into each limit in order to pass.
	screenMargin = 1.25
	screenName   = "a cluster with a reduced work-limit"
)

// screen returns the requests that have to be checked at full size, and counts the others as passed.
func (p *promiseRun) screen(ctx context.Context, requests []largeRequest) (near []largeRequest, err error) {
	workLimit := int(float64(config.Default().WorkLimit) / screenFactor / screenMargin)
	reduced := p.vega(vegaName, p.server, fmt.Sprint("--work-limit=", workLimit))
	for _, r := range requests {
		t, err := p.grow(ctx, r, p.budget/screenFactor)
		if err != nil {
			return nil, err
		}
		if t == nil {
			continue
		}
		s, err := p.start(ctx, screenName, reduced, follower.setup)
		if err != nil {
			return nil, err
		}
		used, err := t.runUnder(ctx, undisturbed, s, follower.port)
		if err == nil && t.shareOfTimeLimit(used)*screenMargin > 1 {
			used, err = t.runUnder(ctx, undisturbed, s, follower.port) // so short a measurement is noisy
		}
		share := t.shareOfTimeLimit(used)
		result := fmt.Sprintf("%s (%s; VegaDB %s, %.0f%% of the time limit at full size)", r, t, used, 100*share)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil:
			fmt.Printf("near %s: %v\n", result, err)
		case share*screenMargin > 1:
			fmt.Println("near", result)
		default:
			p.passed++
			fmt.Println("far ", result)
			continue
		}
		near = append(near, r)
	}
	return near, p.stop(screenName)
}

// shareOfTimeLimit estimates which share of its time limit the trial would use at screenFactor times its
// size. The limit is extended by about a second per MiB that a request handles, and for long commands.
// The estimate counts only the bytes of the request and its reply, which errs on the safe side.
func (t *trial) shareOfTimeLimit(used cost) float64 {
	defaults := config.Default()
	extra := time.Duration(len(t.encoded)+t.replyBytes) * screenFactor * time.Microsecond
	return float64(used.busiest*screenFactor) / float64(defaults.ProxyTimeout+min(extra, defaults.BulkTimeout))
}
