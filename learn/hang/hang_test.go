package hang

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

// This test feeds synthetic samples to the watcher. Each case describes what happens in every
// sample, and want is part of the expected report, or "" if the watcher must not report anything. A
// long test in package exercise inserts a real endless loop into each step.
func TestWatcher_DistinguishesAStuckCallFromASlowMachine(t *testing.T) {
	for _, c := range []struct {
		name         string
		state, other string // the states of the student's goroutine and of a second goroutine
		cpu          time.Duration
		// growth is the heap growth per sample, in bytes.
		growth uint64
		// returns makes the call return at every tenth sample, and progresses calls Progress before
		// each sample.
		returns    bool
		progresses bool
		inCluster  bool
		// inLibrary makes the call wait inside VegaDB's code instead of the student's.
		inLibrary bool
		want      string
	}{
		{name: "a loop", state: "runnable", other: "select", cpu: interval, want: "CPU time"},
		{name: "a loop that appends", state: "runnable", other: "select", growth: 1 << 20, want: "memory"},
		{name: "a deadlock", state: "sync.Mutex.Lock", other: "chan receive", want: "deadlock"},
		{name: "a deadlock in a node", state: "chan send", other: "syscall", inCluster: true, want: "deadlock"},
		{name: "many short calls", state: "runnable", other: "select", cpu: interval, returns: true},
		{name: "many slow calls", state: "runnable", other: "select", cpu: interval, progresses: true},
		// A call that has been seen waiting gets the higher CPU limit of three seconds.
		{name: "a loop on a simulated clock", state: "sleep", other: "runnable", cpu: interval, want: "3s of CPU"},
		// The remaining cases use no CPU time and are only waiting for the machine or for another
		// process, so they must never be reported.
		{name: "no free CPU", state: "runnable", other: "select"},
		{name: "no free CPU for the lock's holder", state: "sync.Mutex.Lock", other: "runnable"},
		{name: "a slow disk", state: "chan receive", other: "syscall"},
		{name: "a slow peer", state: "select", other: "IO wait", inCluster: true, inLibrary: true},
	} {
		w := watcher{steps: syllabus.Steps, inCluster: c.inCluster}
		got := ""
		// 1000 samples represent 50 seconds, which is far beyond every limit.
		for i := uint64(0); i < 1000 && got == ""; i++ {
			// The innermost frame is the exercise of step 9. Its line number varies, as it would in
			// a loop, while its caller stays the same.
			frames := []frame{
				{"cluster.(*replica).Do", fmt.Sprint("learn/09-cluster/cluster/replica.go:", 40+i%3)},
				{"cluster.(*Node).Do", "learn/09-cluster/cluster/node.go:100"},
			}
			if c.returns && i%10 == 0 {
				frames = frames[1:]
			}
			if c.progresses {
				Progress()
			}
			if c.inLibrary {
				frames = slices.Insert(frames, 0, frame{"raftgroup.(*Member).Propose", "member.go:1"})
			}
			goroutines := []goroutine{{id: "1", state: c.state, frames: frames}, {id: "2", state: c.other}}
			got = w.sample(goroutines, c.cpu, i*c.growth)
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: sample() = %q, want %q", c.name, got, c.want)
		}
	}
}

func receive(c chan int) { <-c }

func recurse(depth int, c chan int) {
	if depth == 0 {
		receive(c)
		return
	}
	recurse(depth-1, c)
}

func TestDescribeRecursion_NamesOnlyTheCallThatRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := make(chan int)
		defer close(c)
		go recurse(2*maxDepth, c)
		synctest.Wait()
		all := otherGoroutines(make([]byte, 1<<20))
		i := slices.IndexFunc(all, func(g goroutine) bool { return g.elided > maxDepth })
		if i < 0 {
			t.Fatalf("otherGoroutines() = %v, want a goroutine with a deep stack", all)
		}
		got := describeRecursion(all[i])
		if strings.Count(got, "in hang.") != 1 || !strings.Contains(got, "hang.recurse") {
			t.Errorf("describeRecursion() = %q, want a single line for recurse", got)
		}
	})
}

func TestOtherGoroutines_ParsesTheStacksOfThisVersionOfGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := make(chan int)
		defer close(c)
		go receive(c)
		synctest.Wait()
		all := otherGoroutines(make([]byte, 1<<20))
		i := slices.IndexFunc(all, func(g goroutine) bool {
			return len(g.frames) > 0 && g.frames[0].function == "hang.receive"
		})
		if i < 0 || all[i].canRun() || !strings.Contains(all[i].frames[0].location, "learn/hang/hang_test.go:") {
			t.Errorf("otherGoroutines() = %v, want a goroutine that is blocked in receive", all)
		}
	})
}
