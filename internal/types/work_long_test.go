//go:build long && (linux || darwin)

package types_test

import (
	"cmp"
	"fmt"
	"math"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file checks that the work that commands report reflects the CPU time that they really use.
// Work is counted in abstract steps rather than measured, so that every replica agrees on which
// commands exceed a limit (see command.Limits). A long read also calls a checkpoint periodically,
// at which it can be interrupted.
//
// The test runs each request in testdata/work.txt against very large values. It uses a
// commandtest.Executor, which executes commands on an in-memory store with a fake clock and returns
// raw RESP2 replies.

// largeValues returns an Executor that holds a large value of each type, along with the key names.
// Each value is stored under its name with the prefix "original:", so that measure can give every
// command a fresh copy.
func largeValues(t *testing.T) (x *commandtest.Executor, keys []string) {
	x = commandtest.New(t, types.Table(), 2)
	do := func(format string, args ...any) {
		if reply := x.Run(words(fmt.Sprintf(format, args...))); reply[0] == '-' {
			t.Fatalf("%s = %q, want no error", format, reply)
		}
	}
	do(`JSON.SET json $ {"a":[]}`)
	do(`JSON.SET patterns $ {"plain":[],"folded":[],"named":[],"anchored":[]}`)
	do("BF.RESERVE bloom 0.0001 1000 EXPANSION 1")
	// In the hash "expired", every field has a TTL of 1 ms except the last, whose TTL of 5 s keeps
	// the key alive when the clock advances below.
	for i := 1; i <= 100_000; i++ {
		do("HSET hash %d 1", i)
		do("HSETEX expired PX %d FIELDS 1 %d v", 1+i/100_000*5000, i)
		do("RPUSH list %d same", i)
		do("SADD set %d", i)
		do("ZADD sorted %d.1 %[1]d", i)
		do("GEOADD places 13.%d 52.%d %[1]d", i, i*7919%1000)
		do("XADD stream %d f v", i)
	}
	do("XGROUP CREATE stream g 0")
	do("XREADGROUP GROUP g alice STREAMS stream >")
	for i := range 30_000 {
		do("XGROUP CREATE stream g%d 0", i)
		do("XGROUP CREATECONSUMER stream g c%d", i)
		do(`JSON.ARRAPPEND json $.a {"n":%d.5,"s":"some-text","b":true,"l":[1,2]}`, i)
		do("BF.ADD bloom %d", i)
		do("PFADD sketch %d", i)
	}
	// Add very long set members, and regular expressions that are expensive in different ways.
	for i := range 100 {
		do("SADD wide %d%s", i, strings.Repeat("w", 100_000))
		do(`JSON.ARRAPPEND patterns $.plain "(?i)(\\w+|a[b-z]){3}%d"`, i)
		do(`JSON.ARRAPPEND patterns $.folded "(?i)[a-ÿ一-龥]%d"`, i)
		do(`JSON.ARRAPPEND patterns $.named "(?i)[\\p{Lu}\\p{Ll}]%d"`, i)
		do(`JSON.ARRAPPEND patterns $.anchored "^\\pL{1,64}%d$"`, i)
	}
	do("SETRANGE text 8000000 x")
	do("SET short %s", strings.Repeat("abcdefg", 400))
	x.Advance(time.Second)
	keys = strings.Fields("json patterns bloom hash expired list set sorted places stream sketch wide text short")
	for _, key := range keys {
		do("RENAME %s original:%[1]s", key)
	}
	return x, keys
}

// threadTime returns the CPU time used by the calling thread. Unlike wall time, it is barely
// affected by other processes.
func threadTime() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
		panic(err)
	}
	return time.Duration(now.Nano())
}

// cost records the time and work that one command used. It implements command.Checkpoint, the
// callback through which the engine can interrupt a long read.
type cost struct {
	start, total    time.Duration
	untilCheckpoint time.Duration // time before the first checkpoint
	work            int
	reply           []byte
}

func (c *cost) MayContinue(int) bool {
	c.untilCheckpoint = cmp.Or(c.untilCheckpoint, threadTime()-c.start)
	return true
}

// measure runs one command on fresh copies of the keys that it names, with garbage collection
// disabled, and returns its cost.
func measure(x *commandtest.Executor, keys []string, spec *command.Spec, args [][]byte) (c cost) {
	x.Line("DEL new number")
	for _, key := range keys {
		if slices.ContainsFunc(args, func(arg []byte) bool { return string(arg) == key }) {
			x.Line("COPY original:" + key + " " + key + " REPLACE")
		}
	}
	x.Data.Sweep(0, 1000)
	limits := command.Limits{Reply: 1 << 30, Scratch: 1 << 30, Growth: 1 << 30, Work: 1 << 30}
	var used command.Usage
	runtime.GC()
	// The inner call disables garbage collection now, and the deferred call restores the old
	// setting.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	c.start = threadTime()
	switch {
	case spec.Kind == command.KindRead:
		call := command.Call{Limits: limits}
		call.SetCheckpoint(&c)
		x.W.Buf = x.W.Buf[:0]
		call.Read(spec, args, &x.W, x, x.Now, 1)
		used = call.Used()
	case spec.Do != nil:
		call := command.Call{Limits: limits}
		x.W.Buf = x.W.Buf[:0]
		x.Index++
		call.Write(spec, args, &x.W, x, x.Now, command.MaxValueBytes, x.Index)
		used = call.Used()
	default: // not a Do function but a log op, which copies at most one value
		x.Run(args)
		used.Work = x.Data.ValueBytes(append([]byte("original:"), args[1]...)) / command.BytesPerStep
	}
	c.total = threadTime() - c.start
	c.untilCheckpoint = cmp.Or(c.untilCheckpoint, c.total)
	c.work = int(used.Work)
	c.reply = x.W.Buf
	return c
}

// Commands count their own work in steps, and both work-limit and the engine's handling of slow
// commands rely on that count. This test checks that every command's CPU time is bounded by the
// steps it counts, and that a read reaches its first checkpoint soon enough.
//
// To be independent of the machine's speed, time is expressed in units of one SINTERCARD step,
// which is measured again alongside each command.
func TestWork_BoundsTheTimeOfEveryCommand(t *testing.T) {
	const (
		// A step may take this many units. The margin is wide because SINTERCARD's steps are among
		// the fastest.
		maxRatio = 32
		// Noise can only add time, so the test uses the fastest sample.
		samples = 5
		// Every request is allowed freeSteps steps that it need not count, plus argumentSteps times
		// the steps for its arguments.
		freeSteps     = 1000
		argumentSteps = 4 // request size is limited separately
	)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	x, keys := largeValues(t)
	table := types.Table()
	// These commands are exempt. OBJECT FREQ is always rejected, and the front end rewrites MOVE as
	// VEGA MOVE. The last two only copy the data in their own request, which has a binary form that
	// cannot be written in a text file.
	tested := map[string]bool{"object|freq": true, "move": true, "vega|stage": true, "vega|install": true}
	for _, args := range workRequests(t, x, 20_000) {
		name := fmt.Sprintf("%.30q", args[:min(len(args), 7)])
		spec, err := table.Resolve(args)
		if err != nil {
			t.Errorf("%s: Resolve failed: %v", name, err)
			continue
		}
		tested[spec.FullName()] = true
		allowance := freeSteps
		for _, arg := range args {
			allowance += argumentSteps * command.StepsOf(len(arg))
		}
		var c cost
		ratio := math.Inf(1)
		checkpointRatio := math.Inf(1)
		for n := 0; n < samples && max(ratio, checkpointRatio) > maxRatio; n++ {
			reference := measure(x, keys, table.Find("sintercard"), words("SINTERCARD 2 set set"))
			unit := float64(reference.total) / float64(reference.work)
			c = measure(x, keys, spec, args)
			ratio = min(ratio, float64(c.total)/unit/float64(allowance+c.work))
			if spec.Kind == command.KindWrite {
				c.untilCheckpoint = 0 // writes cannot be interrupted
			}
			stepsToCheckpoint := allowance + command.CheckpointSteps + command.StepsOf(len(c.reply))
			checkpointRatio = min(checkpointRatio, float64(c.untilCheckpoint)/unit/float64(stepsToCheckpoint))
		}
		t.Logf("%5.1f units per step, %d steps, %v: %s", ratio, c.work, c.total, name)
		switch isRead := spec.Kind == command.KindRead; {
		case c.reply[0] == '-':
			t.Errorf("%s = %q, want no error", name, c.reply)
		case ratio > maxRatio:
			t.Errorf("%s counts too little work: a step takes %.0f units, want at most %d", name, ratio, maxRatio)
		case checkpointRatio > maxRatio:
			t.Errorf("%s counts its work too late: the first checkpoint came after %v", name, c.untilCheckpoint)
		case isRead && !spec.IsLongRead() && c.work > allowance+command.StepsOf(len(c.reply)):
			t.Errorf("%s takes %d steps but is not marked as a long read, so a transaction would "+
				"execute it in the log", name, c.work)
		}
	}
	for id := range table.MaxID() + 1 {
		spec := table.ByID(uint16(id))
		if (spec.Kind == command.KindRead || spec.Kind == command.KindWrite) && !tested[spec.FullName()] {
			t.Errorf("testdata/work.txt has no request for %s", spec.FullName())
		}
	}
}
