package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// goBacklog is the first argument that makes this binary run the asynq backlog program.
const goBacklog = "go-backlog"

// backlogPrograms returns the selected backlog programs. A backlog program is a script that fills
// one job queue library with many jobs and then runs the library's bulk operations on them. Each
// program receives the number of jobs as its last argument.
func backlogPrograms(o options) (programs []program, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for _, p := range []program{
		{Name: "asynq", command: []string{self, goBacklog}},
		{Name: "bullmq", command: o.script("node/bullmq-backlog.mjs")},
		{Name: "celery", command: o.script("python/celery-backlog.py")},
		{Name: "rq", command: o.script("python/rq-backlog.py")},
		{Name: "sidekiq", command: o.script("ruby/sidekiq-backlog.rb")},
	} {
		if len(o.names) == 0 || slices.Contains(o.names, p.Name) {
			p.command = append(p.command, strconv.Itoa(o.backlog))
			programs = append(programs, p)
		}
	}
	if len(programs) < len(o.names) {
		return nil, fmt.Errorf("not all of %q have a backlog program", o.names)
	}
	return programs, nil
}

// runBacklogs runs the backlog programs on each server, and also on Redis if o.redis is set.
func runBacklogs(ctx context.Context, o options, servers []*server) error {
	programs, err := backlogPrograms(o)
	if err != nil {
		return err
	}
	if o.redis != "" {
		redis, err := clustertest.NewDaemon(os.TempDir())
		if err != nil {
			return err
		}
		defer os.RemoveAll(redis.Dir)
		redis.Command = []string{
			o.redis, "--bind", "127.0.0.1", "--port", fmt.Sprint(redis.Port), "--save", "",
			"--busy-reply-threshold", "600000", // avoid BUSY replies on a slow machine
		}
		if err := redis.Start(ctx); err != nil {
			return err
		}
		defer redis.Kill()
		servers = slices.Insert(servers, 0, connect("Redis", redis.Addr))
	}
	// Unlike the ordinary programs, backlog programs run without a leader failure.
	o.kill = false
	var failed []string
	for _, p := range programs {
		for _, s := range servers {
			r, err := p.runOn(ctx, s, o)
			if err != nil {
				return err
			}
			p.Results = append(p.Results, r)
			if !r.Pass {
				failed = append(failed, p.Name+" ("+s.name+")")
			}
		}
		p.print()
	}
	if len(failed) > 0 {
		return fmt.Errorf("backlog programs failed: %s", strings.Join(failed, ", "))
	}
	return nil
}
