package hang

import (
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

const (
	interval = 50 * time.Millisecond // between two samples

	// The limits for one call.
	maxSpin       = time.Second     // of CPU time, for a call that has never been seen waiting
	maxCPU        = 3 * time.Second // for any other call
	maxBlocked    = 5 * time.Second
	maxHeapGrowth = 512 << 20 // bytes
	maxStack      = 16 << 20  // bytes. Go reports an endless recursion itself, but by default only after 1 GB.

	firstClusterStep = 9
)

// Main is the TestMain of a step.
func Main(m interface{ Run() int }) {
	Watch()
	os.Exit(m.Run())
}

// Watch watches all exercises until the process ends. The process must not wait for other processes.
func Watch() {
	w := &watcher{steps: syllabus.Steps}
	w.start()
}

// WatchCluster is Watch for a process that talks to other processes, which may be slow. It leaves out steps 1
// to 8, whose job is to wait for them. A call counts as blocked only while it waits in the student's own code.
func WatchCluster() {
	w := &watcher{steps: syllabus.Steps[firstClusterStep-1:], inCluster: true}
	w.start()
}

// progress is global because a process has only one watcher.
var progress atomic.Uint64

// Progress reports that all calls so far have returned. Call it in a long loop around an exercise, where samples
// cannot tell many slow calls from an endless one.
func Progress() { progress.Add(1) }

type watcher struct {
	steps     []syllabus.Step
	inCluster bool
	calls     map[string]usage // those of the last sample, by their goroutine and their callers
}

// usage is what the process has done during one call.
type usage struct {
	cpu, blocked time.Duration
	hasWaited    bool
	heapAtStart  uint64
}

func (w *watcher) start() {
	debug.SetMaxStack(maxStack)
	buffer := make([]byte, 4<<20) // Allocated before the tests start, because one of them measures allocations.
	go w.run(buffer)
}

func (w *watcher) run(buffer []byte) {
	var memory runtime.MemStats
	for {
		before := cpuTime()
		time.Sleep(interval)
		cpu := min(cpuTime()-before, interval) // A verdict needs many samples, however many cores are busy.
		runtime.ReadMemStats(&memory)
		goroutines := otherGoroutines(buffer)
		if problem := w.sample(goroutines, cpu, memory.HeapAlloc); problem != "" {
			fmt.Fprintf(os.Stderr, "\nYour code does not return. %s\n%s\n", problem, w.places(goroutines))
			os.Exit(1)
		}
	}
}

func (w *watcher) isExercise(f frame) bool { return slices.ContainsFunc(w.steps, f.isPartOf) }

// entry returns the index of the outermost frame that is part of an exercise, or -1.
func (w *watcher) entry(g goroutine) int {
	for i, f := range slices.Backward(g.frames) {
		if w.isExercise(f) {
			return i
		}
	}
	return -1
}

// sample charges one interval to each running call. It returns why a call is stuck, or "".
func (w *watcher) sample(goroutines []goroutine, cpu time.Duration, heap uint64) (problem string) {
	idle := !slices.ContainsFunc(goroutines, goroutine.canRun)
	previous := w.calls
	w.calls = map[string]usage{}
	for _, g := range goroutines {
		entry := w.entry(g)
		if entry < 0 {
			continue
		}
		call := fmt.Sprintln(progress.Load(), g.id, g.frames[entry+1:])
		u, continues := previous[call]
		if !continues {
			u.heapAtStart = heap
		}
		u.cpu += cpu
		u.hasWaited = u.hasWaited || !g.canRun()
		blocked := idle
		if w.inCluster {
			blocked = !g.canRun() && w.isExercise(g.frames[0])
		}
		if blocked {
			u.blocked += interval
		}
		w.calls[call] = u
		switch {
		case u.cpu >= maxCPU, u.cpu >= maxSpin && !u.hasWaited:
			return fmt.Sprintf("One call has taken %.0fs of CPU time. Is there an endless loop?", u.cpu.Seconds())
		case heap > u.heapAtStart+maxHeapGrowth:
			return fmt.Sprintf("One call has filled %d MiB of memory. Is there an endless loop?", maxHeapGrowth>>20)
		case u.blocked >= maxBlocked:
			return fmt.Sprintf("One call has waited for %v. Is there a deadlock, such as a lock that is taken "+
				"twice, or an endless loop that sleeps?", maxBlocked)
		}
	}
	return ""
}

// places lists where the student's code is. Goroutines that wait for the network come last, because they are
// usually the victims.
func (w *watcher) places(goroutines []goroutine) string {
	var places []string
	for _, g := range goroutines {
		entry := w.entry(g)
		if entry < 0 {
			continue
		}
		place := "\nIt is running here:\n"
		if !g.canRun() {
			place = fmt.Sprintf("\nIt is waiting here (%s):\n", g.state)
		}
		for _, f := range g.frames[:min(len(g.frames), entry+2)] { // with the caller of the exercise
			if i := strings.LastIndex(f.place, "learn/"); i >= 0 {
				file := strings.TrimSuffix(f.place[i:], ":1") // The compiler may put an empty loop on line 1.
				place += fmt.Sprintf("  %s, in %s\n", file, f.function)
			}
		}
		switch {
		case slices.Contains(places, place):
		case strings.HasPrefix(g.state, "IO wait"):
			places = append(places, place)
		default:
			places = slices.Insert(places, 0, place)
		}
	}
	return strings.Join(places, "")
}
