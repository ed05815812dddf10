package main

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file measures the CPU time of the Lua scripts that real libraries send. Each library runs
// once against Redis, whose MONITOR command records the script calls, and every side then receives
// the same calls. Replaying them in pipelines keeps Node.js and most of the network's cost out of the
// result, where they would hide the difference between the servers.

//go:embed library_scripts.cjs
var libraryProgram string

const (
	replayDepth = 16 // calls per pipeline
	// recordedTag is part of every recorded key. Each replay substitutes a tag of the same length,
	// so that it starts with new keys, as the library did.
	recordedTag = "run0000000-"
	// slidingWindow is the only library that test/programs does not install. It has no dependencies.
	slidingWindow = "async-ratelimiter@1.6.10"
)

// libraryScriptsRow returns a row that replays each library's scripts. servers begins the tests'
// descriptions.
func libraryScriptsRow(name, servers string, u setup) row {
	replayOf := func(work, library string, units int) test {
		return test{desc: servers + work, load: (&recording{library: library, units: units}).load}
	}
	return row{name: name, setup: u, tests: []test{
		replayOf("job queue, BullMQ, per job", "bullmq", 1500),
		replayOf("sliding window, async-ratelimiter, per request", "async-ratelimiter", 6000),
		replayOf("fixed window, rate-limiter-flexible, per request", "rate-limiter-flexible", 12_000),
		replayOf("lock, Redlock, per lock and release", "redlock", 8000),
	}, mean: test{desc: servers + "scripts of four libraries, geometric mean"}}
}

// A recording holds the script calls with which a library handled some jobs, requests or locks.
type recording struct {
	library string
	units   int

	sources []string // of the scripts
	calls   [][]string
	want    []replyShape // Redis's reply to each call
	replays int
}

// A replyShape summarizes a reply without the parts that may differ between correct servers, such as
// remaining lifetimes. It reveals a script that took another path, for example for an empty queue.
type replyShape struct {
	kind     byte
	null     bool
	elements int
}

// load records the calls, unless it has done so for another side, and returns a round that replays
// them repeatedly.
func (r *recording) load(ctx context.Context, b *bench, s *side) (round, error) {
	if r.calls == nil {
		if err := r.record(ctx, b); err != nil {
			return nil, fmt.Errorf("record the scripts of %s: %w", r.library, err)
		}
	}
	for _, source := range r.sources {
		if _, err := s.do(ctx, "SCRIPT", "LOAD", source); err != nil {
			return nil, err
		}
	}
	measure := onlyCPU(s.withCPU(func() (units int64, _ float64, err error) {
		for start := time.Now(); time.Since(start) < b.roundTime; units += int64(r.units) {
			got, err := r.replay(ctx, s)
			if err != nil {
				return 0, 0, err
			}
			if !slices.Equal(got, r.want) {
				return 0, 0, errors.New("the scripts' replies differ from Redis's")
			}
		}
		return units, 0, nil
	}))
	_, err := r.replay(ctx, s) // warm up the server
	return measure, err
}

// replay sends all calls to the leader once.
func (r *recording) replay(ctx context.Context, s *side) (shapes []replyShape, err error) {
	c, err := (&redis.Server{Address: s.addrs[atLeader], Timeout: time.Minute}).Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	r.replays++
	tag := fmt.Appendf(nil, "run%07d-", r.replays)
	for pipeline := range slices.Chunk(r.calls, replayDepth) {
		for _, call := range pipeline {
			c.SendRaw(bytes.ReplaceAll(resp.AppendCommand(nil, call), []byte(recordedTag), tag))
		}
		replies, err := c.AwaitReplies(len(pipeline))
		if err != nil {
			return nil, err
		}
		for _, v := range replies {
			shapes = append(shapes, replyShape{v.Kind, v.Null, len(v.Elements)})
		}
	}
	return shapes, nil
}

// record runs the library against a Redis server of its own.
func (r *recording) record(ctx context.Context, b *bench) (err error) {
	node, err := b.installLibraries(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel() // also closes the monitor
	s := new(side)
	defer func() { err = errors.Join(err, s.close()) }()
	if err := b.redis(redisRelease)(ctx, setup{}, s); err != nil {
		return err
	}
	monitor, err := (&redis.Server{Address: s.addrs[atLeader], Timeout: time.Minute}).Dial(ctx)
	if err == nil {
		_, err = monitor.Do("MONITOR")
	}
	if err != nil {
		return err
	}
	r.units = b.scaled(r.units)
	// A short first run loads the scripts, so that no recorded call is one that failed with NOSCRIPT.
	for _, run := range [][]string{{"1", "first"}, {fmt.Sprint(r.units), recordedTag}} {
		program := []string{"-e", libraryProgram, r.library, "redis://" + s.addrs[atLeader]}
		if _, err := output(ctx, slices.Concat(node, program, run)...); err != nil {
			return err
		}
	}
	// Redis has buffered the monitor's output, and this command marks its end.
	if _, err := s.do(ctx, "ECHO", "recorded"); err != nil {
		return err
	}
	for {
		line, err := monitor.AwaitReply()
		if err != nil {
			return err
		}
		call, err := monitoredCommand(string(line.Bulk))
		if err != nil {
			return err
		}
		if slices.Equal(call, []string{"ECHO", "recorded"}) {
			break
		}
		name := strings.ToUpper(call[0])
		if name == "EVAL" && !slices.Contains(r.sources, call[1]) {
			r.sources = append(r.sources, call[1])
		}
		if strings.HasPrefix(name, "EVAL") && bytes.Contains(line.Bulk, []byte(recordedTag)) {
			r.calls = append(r.calls, call)
		}
	}
	if len(r.calls) < r.units {
		return fmt.Errorf("recorded only %d script calls, want at least %d", len(r.calls), r.units)
	}
	r.want, err = r.replay(ctx, s)
	return err
}

var quotedArgument = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// monitoredCommand returns the arguments in a line of MONITOR's output, which escapes them as Go does.
func monitoredCommand(line string) (args []string, err error) {
	for _, quoted := range quotedArgument.FindAllString(line, -1) {
		arg, err := strconv.Unquote(quoted)
		if err != nil {
			return nil, fmt.Errorf("parse %s in the output of MONITOR: %w", quoted, err)
		}
		args = append(args, arg)
	}
	if len(args) == 0 {
		return nil, fmt.Errorf("MONITOR returned %q instead of a command", line)
	}
	return args, nil
}

// installLibraries installs Redis and the libraries, and returns the command that runs Node.js with
// access to those libraries.
func (b *bench) installLibraries(ctx context.Context) (node []string, err error) {
	_, err = output(ctx, programs+"/install.sh", b.libraries)
	if err := errors.Join(err, redisRelease.install(ctx, b.dir)); err != nil {
		return nil, err
	}
	tools := b.libraries + "/tools/bin"
	extra := b.dir + "/" + slidingWindow
	if _, missing := os.Stat(extra + "/package-lock.json"); missing != nil {
		_, err = output(ctx, tools+"/node", tools+"/npm", "install", "--ignore-scripts", "--no-audit",
			"--prefix", extra, slidingWindow)
	}
	path := fmt.Sprintf("NODE_PATH=%s/node/node_modules:%s/node_modules", b.libraries, extra)
	return []string{"env", path, tools + "/node"}, err
}
