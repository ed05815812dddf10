package hang

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

const (
	interval = 50 * time.Millisecond // time between samples

	// The limits for a single call to an exercise function.
	maxSpin       = time.Second     // CPU time, for a call that has never been seen blocked
	maxCPU        = 3 * time.Second // CPU time, for any other call
	maxBlocked    = 5 * time.Second
	maxHeapGrowth = 512 << 20 // in bytes
	// maxStacks is the total size of all stacks, in bytes, above which a goroutine that is more than
	// maxDepth calls deep is reported. Go itself aborts the process when a stack reaches 1 GB, and
	// that cannot be intercepted, so the limit leaves time for many samples.
	maxStacks = 32 << 20
	maxDepth  = 1000

	// firstClusterStep is the first step whose code runs inside the nodes of a cluster.
	firstClusterStep = 9
)

// Main runs a step's tests with hang detection enabled. Call it from TestMain.
func Main(m interface{ Run() int }) {
	Watch()
	os.Exit(m.Run())
}

// Watch monitors all exercise functions until the process exits. The process must not wait for
// other processes; use WatchCluster if it does.
func Watch() {
	w := &watcher{steps: syllabus.Steps}
	w.start()
}

// WatchCluster is like Watch, but for a process that communicates with other processes, which may
// be slow. It ignores steps 1 to 8, whose code is expected to wait for those processes, and counts
// a call as blocked only while it is waiting in the student's own code.
func WatchCluster() {
	w := &watcher{steps: syllabus.Steps[firstClusterStep-1:], inCluster: true}
	w.start()
}

// progress counts the calls to Progress. It is global because a process has only one watcher.
var progress atomic.Uint64

// Progress signals that all calls so far have returned. Use it in a long loop that calls an
// exercise function, where sampling cannot distinguish many slow calls from a single endless one.
func Progress() { progress.Add(1) }

// watcher tracks the calls to exercise functions from one stack sample to the next.
type watcher struct {
	steps     []syllabus.Step
	inCluster bool
	calls     map[string]usage // the calls seen in the last sample, keyed by goroutine and callers
}

// usage records the resources that the process has consumed during one call.
type usage struct {
	cpu, blocked time.Duration
	hasWaited    bool
	heapAtStart  uint64
}

func (w *watcher) start() {
	// Allocate the buffer before the tests start, because one of them measures allocations.
	buffer := make([]byte, 4<<20)
	go w.run(buffer)
}

// run samples the stacks at every interval. If it finds a stuck call, it prints a report and exits
// the process.
func (w *watcher) run(buffer []byte) {
	var memory runtime.MemStats
	for {
		before := cpuTime()
		time.Sleep(interval)
		// Cap the charge, so that a report requires many samples no matter how many cores are busy.
		cpu := min(cpuTime()-before, interval)
		runtime.ReadMemStats(&memory)
		goroutines := otherGoroutines(buffer)
		problem := w.sample(goroutines, cpu, memory.HeapAlloc)
		// Recursion that does a lot of work in each call exceeds one of the other limits first.
		deep := slices.IndexFunc(goroutines, func(g goroutine) bool { return g.elided > maxDepth })
		if deep >= 0 && (problem != "" || memory.StackInuse > maxStacks) {
			fmt.Fprintf(os.Stderr, "\nYour code does not return. %s\n", describeRecursion(goroutines[deep]))
			os.Exit(1)
		}
		if problem != "" {
			fmt.Fprintf(os.Stderr, "\nYour code does not return. %s\n%s\n", problem, w.locations(goroutines))
			os.Exit(1)
		}
	}
}

func (w *watcher) isExercise(f frame) bool { return slices.ContainsFunc(w.steps, f.isPartOf) }

// entry returns the index of g's outermost frame that belongs to an exercise, or -1 if there is
// none.
func (w *watcher) entry(g goroutine) int {
	for i, f := range slices.Backward(g.frames) {
		if w.isExercise(f) {
			return i
		}
	}
	return -1
}

// sample charges one interval to each call in progress. If a call has exceeded a limit, it returns
// a description of the problem, and otherwise "".
func (w *watcher) sample(goroutines []goroutine, cpu time.Duration, heap uint64) (problem string) {
	idle := !slices.ContainsFunc(goroutines, goroutine.canRun)
	previous := w.calls
	w.calls = map[string]usage{}
	for _, g := range goroutines {
		entry := w.entry(g)
		if entry < 0 {
			continue
		}
		// A call is identified by its goroutine and its callers. Including the progress counter
		// makes every call look new after Progress.
		call := fmt.Sprintln(progress.Load(), g.id, g.frames[entry+1:])
		u, seen := previous[call]
		if !seen {
			u.heapAtStart = heap
		}
		u.cpu += cpu
		u.hasWaited = u.hasWaited || !g.canRun()
		blocked := idle
		// A node may legitimately wait for other processes. Count a wait only if the innermost
		// frame outside the standard library is the student's code.
		if w.inCluster {
			blocked = !g.canRun() && w.isExercise(g.frames[0])
		}
		if blocked {
			u.blocked += interval
		}
		w.calls[call] = u
		switch {
		case u.cpu >= maxCPU, u.cpu >= maxSpin && !u.hasWaited:
			return fmt.Sprintf("A single call has used %.0fs of CPU time. Is there an endless loop?", u.cpu.Seconds())
		case heap > u.heapAtStart+maxHeapGrowth:
			return fmt.Sprintf("Memory use has grown by %d MiB during a single call. Is there an endless "+
				"loop that allocates memory?", maxHeapGrowth>>20)
		case u.blocked >= maxBlocked:
			return fmt.Sprintf("A single call has been blocked for %v. Is there a deadlock, such as a "+
				"mutex that is locked twice, or an endless loop that sleeps?", maxBlocked)
		}
	}
	return ""
}

// describeRecursion lists the calls that occur repeatedly on g's stack, innermost first.
func describeRecursion(g goroutine) string {
	report := fmt.Sprintf("It is more than %d calls deep. Is there an endless recursion?\n\n"+
		"These calls repeat:\n", g.elided)
	seen := map[frame]int{}
	for _, f := range g.frames {
		seen[f]++
		if seen[f] == 2 {
			report += f.describe()
		}
	}
	return report
}

// locations describes where the student's code is running or blocked. Goroutines that are waiting
// for the network are listed last, because they are usually victims of the hang rather than its
// cause.
func (w *watcher) locations(goroutines []goroutine) string {
	var reports []string
	for _, g := range goroutines {
		entry := w.entry(g)
		if entry < 0 {
			continue
		}
		report := "\nIt is running here:\n"
		if !g.canRun() {
			report = fmt.Sprintf("\nIt is waiting here (%s):\n", g.state)
		}
		for _, f := range g.frames[:min(len(g.frames), entry+2)] { // include the exercise's caller
			report += f.describe()
		}
		switch {
		case slices.Contains(reports, report):
		case strings.HasPrefix(g.state, "IO wait"):
			reports = append(reports, report)
		default:
			reports = slices.Insert(reports, 0, report)
		}
	}
	return strings.Join(reports, "")
}
