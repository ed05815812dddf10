//go:build faketime

package runtime

import "unsafe"

// seeded is the state of the seeded runtime. It needs no locking because there is only one thread.
//
// Each use of randomness has a separate random stream. This keeps a run unchanged when the program
// prints more output: printing allocates memory and may trigger a garbage collection, but does not
// affect which goroutine runs next.
var seeded struct {
	pick  uint64 // which goroutine runs next, and how far the clock advances
	order uint64 // the order in which select polls its cases
	user  uint64 // math/rand, crypto/rand, hash/maphash
	cheap uint64 // all other uses in the runtime, such as profile sampling and caches

	// maps is the hash seed for new maps, and determines where map iterations start. It changes
	// only when a goroutine is scheduled, so the run does not depend on how many maps a goroutine
	// uses or on which of them the compiler allocates on the stack.
	maps uint64

	seed     uint64
	variable string // the environment entry "SEED=n"

	reads  int    // number of clock reads since the last goroutine switch
	timers uint32 // number of timers created so far
	// ignoresReads keeps clock reads from being counted, at most until the next goroutine switch.
	ignoresReads bool

	// interrupted is the goroutine that the current garbage collection suspended. The goroutines
	// that the collection wakes up run before it resumes.
	interrupted guintptr
	ready       uint32 // number of goroutines that were runnable before the collection
	woken       uint32 // number of woken goroutines that have run so far
}

// seededInit reads the seed from the environment variable SEED. It runs before the first random
// number is drawn.
func seededInit() {
	const name = "SEED="
	// The environment follows the arguments and their nil terminator in argv.
	for i := argc + 1; GOARCH != "wasm" && argv_index(argv, i) != nil; i++ {
		if s := gostringnocopy(argv_index(argv, i)); len(s) > len(name) && s[:len(name)] == name {
			seeded.variable = s
			for _, digit := range []byte(s[len(name):]) {
				seeded.seed = seeded.seed*10 + uint64(digit-'0')
			}
		}
	}
	seededStreams(0)
	faketime = 1767225600e9 // 2026-01-01
}

// seededStreams resets all random streams to the initial state for the given seed.
func seededStreams(seed uint64) {
	for _, stream := range []*uint64{&seeded.pick, &seeded.order, &seeded.maps, &seeded.user, &seeded.cheap} {
		*stream = seededNext(&seed)
	}
}

//go:linkname seededRestart
func seededRestart(seed uint64) {
	timeSleep(1e6) // let the runtime's background goroutines go idle
	faketime += 1e9 - faketime%1e9
	seededStreams(seed)
}

//go:linkname seededRand
func seededRand() uint64 { return seededNext(&seeded.user) }

// seededHashes initializes the keys of the portable hash function, which gives the same results on
// all CPUs.
func seededHashes() {
	var stream uint64
	for i := range hashkey {
		hashkey[i] = uintptr(seededNext(&stream))
	}
}

// seededEnvironment returns the environment that the program sees.
func seededEnvironment() []string {
	return []string{seeded.variable, "TZ=UTC", "GOTRACEBACK=all"}
}

// seededNext advances a random stream and returns its next value, using the SplitMix64 algorithm.
//
//go:nosplit
func seededNext(stream *uint64) uint64 {
	*stream += 0x9e3779b97f4a7c15
	z := *stream
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// seededFill fills b with pseudorandom bytes. It replaces the entropy source of crypto/rand.
//
//go:linkname seededFill
func seededFill(b []byte) int {
	for i := range b {
		b[i] = byte(seededNext(&seeded.user) >> 56)
	}
	return len(b)
}

// seededPick chooses a random runnable goroutine and moves it to the head of pp's run queue, so
// that it runs next. If the chosen goroutine belongs to a stopped machine, it is parked and another
// one is chosen.
func seededPick(pp *p) {
	for {
		seededGather(pp)
		n := pp.runqtail - pp.runqhead
		if n == 0 || sched.disable.user || (seeded.interrupted != 0 && seededContinue(pp, n)) {
			return
		}
		r := seededNext(&seeded.pick)
		// Scale the upper 32 bits of r to a queue position below n.
		seededToHead(pp, uint32(r>>32*uint64(n)>>32))
		if !seededHold(seededQueue(pp, 0).ptr()) {
			// Each goroutine switch takes up to about 2 µs of simulated time.
			faketime += int64(r & 2047)
			seeded.reads = 0
			seeded.ignoresReads = false
			seeded.maps = seededNext(&r)
			return
		}
		pp.runqhead++
	}
}

// seededCollect records how many goroutines are runnable at the start of a garbage collection.
func seededCollect() {
	pp := getg().m.p.ptr()
	seeded.ready = pp.runqtail - pp.runqhead + uint32(sched.runq.size)
	seeded.woken = 0
}

// seededContinue chooses the next goroutine after a garbage collection, in such a way that the
// program continues as if the collection had not happened. It first schedules the goroutines that
// the collection woke up, which run finalizers and similar tasks, and then resumes the interrupted
// goroutine. In the run queue, the woken goroutines follow the ones that were already runnable.
//
// It returns false if the interrupted goroutine is not in the queue.
func seededContinue(pp *p, n uint32) bool {
	// Limit the number of switches, because a woken goroutine may spin on runtime.Gosched while it
	// waits for another goroutine.
	const most = 1000
	at := n
	for i := seeded.ready; i < n; i++ {
		if *seededQueue(pp, i) == seeded.interrupted {
			at = i
		} else if seeded.woken < most {
			seeded.woken++
			seededToHead(pp, i)
			return true
		}
	}
	seeded.interrupted = 0
	if at == n {
		return false
	}
	seededToHead(pp, at)
	return true
}

// seededQueue returns a pointer to element i of pp's run queue.
func seededQueue(pp *p, i uint32) *guintptr {
	return &pp.runq[(pp.runqhead+i)%uint32(len(pp.runq))]
}

// seededToHead moves the goroutine at position i to the head of pp's run queue, preserving the
// order of the others.
func seededToHead(pp *p, i uint32) {
	gp := *seededQueue(pp, i)
	for ; i > 0; i-- {
		*seededQueue(pp, i) = *seededQueue(pp, i-1)
	}
	*seededQueue(pp, 0) = gp
}

// seededGather moves as many goroutines as will fit from the global run queue to pp's run queue.
func seededGather(pp *p) {
	if sched.runq.empty() {
		return
	}
	lock(&sched.lock)
	for pp.runqtail-pp.runqhead < uint32(len(pp.runq)) && !sched.runq.empty() {
		pp.runq[pp.runqtail%uint32(len(pp.runq))].set(sched.runq.pop())
		pp.runqtail++
	}
	unlock(&sched.lock)
}

// seededIdle advances the clock to the deadline of the next timer. It returns false if no timer is
// pending.
func seededIdle() bool {
	when := getg().m.p.ptr().timers.wakeTime()
	faketime = max(faketime, when)
	return when != 0
}

// seededClock is called whenever the program reads the clock. Time normally advances only on
// goroutine switches, so a loop that polls the clock without yielding would never finish. To
// prevent that, each read after the first 1,000 advances the clock by a microsecond. Reads
// during a garbage collection do not count, because collections happen at other points in other
// builds, and the collector itself reads the clock.
func seededClock() {
	if seeded.ignoresReads || seeded.interrupted != 0 {
		return
	}
	seeded.reads++
	if seeded.reads > 1000 {
		faketime += 1000
	}
}

//go:linkname seededIgnoreReads
func seededIgnoreReads(ignore bool) { seeded.ignoresReads = ignore }

// seededMachine is the runtime state of a Machine. A goroutine's machine is stored in its profiler
// labels field, because new goroutines inherit that field from their parent.
type seededMachine struct {
	stopped bool
	held    gQueue // goroutines that become runnable when the machine resumes
}

// seededHold parks gp if its machine is stopped, and reports whether it did so.
func seededHold(gp *g) bool {
	m := (*seededMachine)(gp.labels)
	if m == nil || !m.stopped {
		return false
	}
	casGToWaiting(gp, _Grunnable, waitReasonZero)
	m.held.pushBack(gp)
	return true
}

//go:linkname seededNewMachine
func seededNewMachine() unsafe.Pointer { return unsafe.Pointer(new(seededMachine)) }

//go:linkname seededEnter
func seededEnter(m unsafe.Pointer) {
	getg().labels = m
	if m != nil && (*seededMachine)(m).stopped {
		Gosched()
	}
}

//go:linkname seededStop
func seededStop(m unsafe.Pointer) {
	(*seededMachine)(m).stopped = true
	seededEnter(getg().labels) // blocks until Resume if the caller stopped its own machine
}

//go:linkname seededResume
func seededResume(p unsafe.Pointer) {
	m := (*seededMachine)(p)
	m.stopped = false
	systemstack(func() {
		lock(&sched.lock)
		for !m.held.empty() {
			gp := m.held.pop()
			casgstatus(gp, _Gwaiting, _Grunnable)
			sched.runq.pushBack(gp)
		}
		unlock(&sched.lock)
	})
}

// seededTimer pairs a time.AfterFunc callback with the machine that it must run on.
type seededTimer struct {
	machine unsafe.Pointer
	f       func()
}

// seededOwned returns the function and argument to use for a new timer in place of f and arg. If
// the timer is being created by time.AfterFunc on a machine, it wraps the callback so that the
// callback runs on that machine.
func seededOwned(f func(any, uintptr, int64), arg any) (func(any, uintptr, int64), any) {
	function, ok := arg.(func())
	if !ok || getg().labels == nil {
		return f, arg
	}
	return seededFire, &seededTimer{getg().labels, function}
}

func seededFire(arg any, _ uintptr, _ int64) { go seededRun(arg.(*seededTimer)) }

func seededRun(t *seededTimer) {
	seededEnter(t.machine)
	t.f()
}
