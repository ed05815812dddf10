package engine_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file sends concurrent pipelines to a standalone node, and records what clients, subscribers,
// watchers, backups and restarts observe. run_model_test.go compares that with a sequential model.

func TestRuns_ConcurrentPipelinesMatchTheLog(t *testing.T) {
	testConcurrentPipelines(t, suite.Seed(t), 20)
}

// testConcurrentPipelines lets each client send the given number of pipelines. The seed determines the
// commands, but not how they interleave.
func testConcurrentPipelines(t *testing.T, seed uint64, pipelines int) {
	// A collection stays open between commands only while nobody listens to its events.
	for _, mode := range []string{"plain", "events", "eviction"} {
		t.Run(mode, func(t *testing.T) {
			x := newTraffic(t, seed, mode)
			x.run(pipelines)
			x.check()
		})
	}
}

// trafficWrites are the requests that become one log entry each. A semicolon separates commands. "@" is
// the request's hash tag, "#" the number of a hot key, and "%" a random number.
var trafficWrites = []string{
	"INCR @n#", "INCRBY @scattered% %", "SET @s# %", "SET @s# % GET", "APPEND @s# %", "GETDEL @s#", "DEL @s#",
	"SET @lock# % NX PX 5", "PEXPIRE @lock# 9", "GETEX @lock# PX 3", "HSET @h# f% %", "HINCRBY @h# n 1", "HDEL @h# f%",
	"RPUSH @l# %", "LPUSH @l# % %", "LPOP @l#", "RPOP @l# 2", "LTRIM @l# 0 9", "PEXPIRE @l# 7",
	"LMOVE @l# @l# LEFT RIGHT", "LMOVE @ring0 @ring1 LEFT RIGHT", "LMOVE @ring1 @ring0 LEFT RIGHT",
	"SADD @e# %", "SMOVE @e# @e# %", "SPOP @e#", "ZADD @z# % m%", "ZPOPMIN @z#", "XADD @x# MAXLEN 5 * f %",
	"MULTI;DECRBY @account# 7;INCRBY @account# 7;EXEC",
	"MULTI;RPUSH @l# %;LLEN @l#;GET @n#;SET @scattered% %;EXEC",
}

const (
	trafficClients = 8
	ringLength     = 3
	watchedKey     = "{a}watched"
	accountKeys    = "{a}account0 {a}account1 {a}account2 {b}account0 {b}account1 {b}account2"
	transferScript = `"redis.call('DECRBY', KEYS[1], 3) redis.call('INCRBY', KEYS[2], 3)"`
)

// traffic is a node under load.
type traffic struct {
	*testing.T
	seed       uint64
	evicts     bool
	options    harness.Options
	disk       *vfs.Mem
	h          *harness.Harness
	runs       *overtaker
	subscriber *harness.Conn // nil without keyspace events

	mu           sync.Mutex
	acknowledged [trafficClients][]string // signatures of each client's writes; guarded by mu

	backups []checkpoint
	crashes []crash
	watched []string // the changes to watchedKey
}

// A crash is the state of the disk after a power failure.
type crash struct {
	disk         *vfs.Mem
	acknowledged [trafficClients][]string
}

// An overtaker makes runs yield the processor while they are applied, so that they overlap on any
// number of cores.
type overtaker struct {
	dataset.Submitter
	inFlight, overlaps atomic.Int64
}

func (o *overtaker) SubmitRun(now int64, run *partition.Run) (executed int, pos uint64) {
	sink := run.Sink
	run.Sink = yieldingSink{sink}
	defer func() { run.Sink = sink }()
	if o.inFlight.Add(1) > 1 {
		o.overlaps.Add(1)
	}
	defer o.inFlight.Add(-1)
	return o.Submitter.SubmitRun(now, run)
}

type yieldingSink struct{ partition.Waiter }

func (s yieldingSink) Result(op int, r *command.Result) {
	if rand.IntN(4) == 0 {
		runtime.Gosched()
	}
	s.Waiter.Result(op, r)
}

func newTraffic(t *testing.T, seed uint64, mode string) *traffic {
	x := &traffic{T: t, seed: seed, evicts: mode == "eviction", disk: vfs.NewMem()}
	// The model needs the whole log, so it must fit in one segment, which snapshots cannot remove.
	x.options = harness.Options{Dir: "data", FS: x.disk, Policy: wal.Always, History: time.Hour, SegmentBytes: 8 << 20}
	x.options.Settings = func(c *config.Server) {
		c.Partitions = 2
		if x.evicts {
			c.MemoryLimit = 1 << 20
		}
	}
	x.h = harness.New(t, x.options)
	x.runs = &overtaker{Submitter: x.h.Engine.Submitter}
	x.h.Engine.Submitter = x.runs
	c := x.h.Connect()
	c.Want("+OK", "CONFIG SET maxmemory-policy volatile-lru")
	if mode != "plain" {
		c.Want("+OK", "CONFIG SET notify-keyspace-events KA")
		x.subscriber = subscribeToAll(x.h)
	}
	c.Want(ringLength, "RPUSH {a}ring0 x y z")
	c.Want(ringLength, "RPUSH {b}ring0 x y z")
	return x
}

// run returns when all clients have received their replies.
func (x *traffic) run(pipelines int) {
	watch := x.beginWatch()
	var clients sync.WaitGroup
	progress := make(chan struct{}, trafficClients*pipelines)
	for number := range trafficClients {
		c := &trafficClient{traffic: x, conn: x.h.Connect(), number: number}
		c.random = rand.New(rand.NewPCG(x.seed, uint64(number)))
		c.conn.Session.State.Batched = number > 0 // as on an event loop
		if number >= trafficClients-2 {
			c.database = 1
			c.conn.Want("+OK", "SELECT 1")
		}
		clients.Go(func() {
			for range pipelines {
				c.sendPipeline()
				x.h.Clock.Advance(time.Duration(c.random.IntN(2)) * time.Millisecond)
				progress <- struct{}{}
			}
		})
	}
	go func() { clients.Wait(); close(progress) }()
	done := 0
	for range progress {
		done++
		switch {
		case done%(3*pipelines) == 0:
			x.cutPower()
		case done%(2*pipelines) == 0:
			x.h.Connect().Want("+OK", "SAVE")
		case done%8 == 0:
			x.backups = append(x.backups, takeCheckpoints(x.h)...)
		case done%8 == 4:
			x.resumeWatch(watch)
		}
	}
	x.resumeWatch(watch)
}

func (x *traffic) cutPower() {
	x.mu.Lock()
	acknowledged := x.acknowledged
	x.mu.Unlock()
	x.crashes = append(x.crashes, crash{x.disk.CrashClone(nil), acknowledged})
}

func (x *traffic) beginWatch() *wire.WatchBody {
	watch := &wire.WatchBody{Key: []byte(watchedKey)}
	reply := x.h.ConnectNative().Call(wire.OpWatch, wire.WatchBegin, watch.Append(nil))
	if reply.Status != wire.OK {
		x.Fatalf("cannot begin a watch: %v %s", reply.Status, reply.Body)
	}
	watch.From.Index = reply.Version + 1
	return watch
}

// resumeWatch reads the next changes on a new connection.
func (x *traffic) resumeWatch(watch *wire.WatchBody) {
	reply := x.h.ConnectNative().Call(wire.OpWatch, 0, watch.Append(nil))
	next, changes, err := wire.DecodeWatchReply(reply.Body)
	for reply.Status == wire.OK && err == nil && len(changes) > 0 {
		var c wire.Change
		changes, err = c.Decode(changes)
		x.watched = append(x.watched, fmt.Sprintf("%s at %d", c.Value, c.At.Index))
	}
	if reply.Status != wire.OK || err != nil {
		x.Errorf("cannot resume the watch: %v %q (%v)", reply.Status, reply.Body, err)
	}
	watch.From = next
}

// A trafficClient is one connection.
type trafficClient struct {
	*traffic
	conn             *harness.Conn
	number, database int
	random           *rand.Rand

	lines  []string
	checks []func(replies []string) // one for each request in lines
}

// add appends a request to the pipeline. check receives the reply to its last command.
func (c *trafficClient) add(template string, check func(lines []string, reply string)) {
	var text strings.Builder
	tag := []string{"{a}", "{a}", "{a}", "{b}"}[c.random.IntN(4)]
	for _, r := range template {
		switch r {
		case '@':
			text.WriteString(tag)
		case '#':
			fmt.Fprint(&text, c.random.IntN(3))
		case '%':
			fmt.Fprint(&text, c.random.IntN(200))
		default:
			text.WriteRune(r)
		}
	}
	lines := strings.Split(text.String(), ";")
	c.lines = append(c.lines, lines...)
	last := len(c.lines) - 1
	c.checks = append(c.checks, func(replies []string) { check(lines, replies[last]) })
}

// sendPipeline sends a random pipeline, and checks or records its replies.
func (c *trafficClient) sendPipeline() {
	c.lines = nil
	c.checks = nil
	for range 1 + c.random.IntN(40) {
		c.addRequest()
	}
	replies := resptest.Split(c.conn.Exchange(resptest.Commands(c.lines...)))
	if len(replies) != len(c.lines) {
		c.Errorf("%d commands received %d replies", len(c.lines), len(replies))
		return
	}
	for _, check := range c.checks {
		check(replies)
	}
}

func (c *trafficClient) addRequest() {
	switch n := c.random.IntN(200); {
	case n < 10: // the LTRIM usually removes nothing, but still has an event
		list := fmt.Sprint("{a}l", c.random.IntN(3))
		c.add("LPUSH "+list+" %", c.record)
		c.add("LTRIM "+list+" 0 99", c.record)
	case n < 13:
		c.add("INCR "+watchedKey, c.record)
	case n < 17 && c.database == 0: // the other database may be flushed
		value := c.random.IntN(1 << 30)
		c.add(fmt.Sprint("SET {a}own", c.number, " ", value), c.record)
		c.add(fmt.Sprint("GET {a}own", c.number), c.wantSum(value))
	case n < 19:
		c.add("EVAL "+transferScript+" 2 @account# {a}account#", c.wantSuccess)
	case n < 21:
		c.add("MULTI;DECRBY {a}account# 5;INCRBY {b}account# 5;EXEC", c.wantSuccess)
	case n < 23:
		c.add("MSET @s# % @scattered% %", c.wantSuccess)
	case n < 29:
		c.add("MGET "+accountKeys, c.wantSum(0))
	case n < 32 && c.database == 0:
		c.add("MULTI;LLEN @ring0;LLEN @ring1;EXEC", c.wantSum(ringLength))
	case n == 32 && c.database == 1:
		c.add([]string{"SWAPDB 1 2", "FLUSHDB"}[c.random.IntN(2)], c.wantSuccess)
	case n >= 160 && c.evicts:
		c.add("SET @cached%-% "+strings.Repeat("x", 3000)+" EX 1000", c.record)
	default:
		c.add(trafficWrites[c.random.IntN(len(trafficWrites))], c.record)
	}
}

// record notes an acknowledged write, which the log must contain with the same reply.
func (c *trafficClient) record(lines []string, reply string) {
	if len(lines) > 1 {
		lines = lines[1 : len(lines)-1]
		reply = strings.Join(resptest.Elements(reply), "")
	}
	var keys []string
	for _, line := range lines {
		keys = append(keys, keyName(c.database, strings.Fields(line)[1]))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged[c.number] = append(c.acknowledged[c.number], signature(keys, reply))
}

func (c *trafficClient) wantSuccess(lines []string, reply string) {
	if strings.HasPrefix(reply, "-") || strings.HasPrefix(reply, "*-") {
		c.Errorf("%q returned %q", lines, reply)
	}
}

// wantSum returns a check that the numbers in a reply add up to want.
func (c *trafficClient) wantSum(want int) func(lines []string, reply string) {
	return func(lines []string, reply string) {
		c.wantSuccess(lines, reply)
		sum := 0
		for _, word := range resptest.Strings(reply) {
			n, _ := strconv.Atoi(word) // a missing key counts as 0
			sum += n
		}
		if sum != want {
			c.Errorf("%q returned %q, want a sum of %d", lines, reply, want)
		}
	}
}
