//go:build faketime

package runtime

import "unsafe"

// seeded is the state of the seeded runtime. Only one thread exists, so nothing guards it.
//
// Each purpose has its own stream of random numbers. So a program takes the same course when it also prints
// something: that allocates, and may start a garbage collection, but does not change who runs next.
var seeded struct {
	pick  uint64 // which goroutine runs next, and how long it takes
	order uint64 // the order in which select looks at its cases
	user  uint64 // math/rand, crypto/rand, hash/maphash
	cheap uint64 // everything else in package runtime: samples of profiles, caches

	// maps is the hash seed of new maps, and decides where iterations begin. It changes only with
	// the choice of a goroutine, so that it does not matter how many maps a goroutine uses, or
	// which of them the compiler puts on the stack.
	maps uint64

	seed     uint64
	variable string // SEED=n

	reads  int    // readings of the clock since the last choice
	timers uint32 // how many were created

	// A garbage collection interrupts a goroutine. Before that continues, the goroutines run that
	// the collection woke.
	interrupted guintptr
	ready       uint32 // how many goroutines could run before
	woken       uint32 // how many of the woken ran
}

// seededInit reads the seed from the environment variable SEED. It runs before the first random
// number is drawn.
func seededInit() {
	const name = "SEED="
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

// seededStreams sets all streams of random numbers to their beginning.
func seededStreams(seed uint64) {
	for _, stream := range []*uint64{&seeded.pick, &seeded.order, &seeded.maps, &seeded.user, &seeded.cheap} {
		*stream = seededNext(&seed)
	}
}

//go:linkname seededRestart
func seededRestart(seed uint64) {
	timeSleep(1e6) // the runtime's own goroutines come to rest
	faketime += 1e9 - faketime%1e9
	seededStreams(seed)
}

//go:linkname seededRand
func seededRand() uint64 { return seededNext(&seeded.user) }

// seededHashes chooses the hash function that all processors have.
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

// seededNext returns the next number of a stream (SplitMix64).
//
//go:nosplit
func seededNext(stream *uint64) uint64 {
	*stream += 0x9e3779b97f4a7c15
	z := *stream
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// seededFill is the source of crypto/rand.
//
//go:linkname seededFill
func seededFill(b []byte) int {
	for i := range b {
		b[i] = byte(seededNext(&seeded.user) >> 56)
	}
	return len(b)
}

// seededPick moves the goroutine that runs next to the head of pp's queue: a random one of all that can run.
func seededPick(pp *p) {
	for {
		seededGather(pp)
		n := pp.runqtail - pp.runqhead
		if n == 0 || sched.disable.user || (seeded.interrupted != 0 && seededContinue(pp, n)) {
			return
		}
		r := seededNext(&seeded.pick)
		seededToHead(pp, uint32(r>>32*uint64(n)>>32))
		if !seededHold(seededQueue(pp, 0).ptr()) {
			faketime += int64(r & 2047)
			seeded.reads = 0
			seeded.maps = seededNext(&r)
			return
		}
		pp.runqhead++
	}
}

// seededCollect notes who can run when a garbage collection begins.
func seededCollect() {
	pp := getg().m.p.ptr()
	seeded.ready = pp.runqtail - pp.runqhead + uint32(sched.runq.size)
	seeded.woken = 0
}

// seededContinue picks the next goroutine after a garbage collection, so that all go on as if there
// had been none. Those that the collection woke are behind those that could run before. They run
// finalizers and the like. It reports false if the interrupted goroutine is not there.
func seededContinue(pp *p, n uint32) bool {
	const most = 1000 // a woken goroutine may wait for another one by runtime.Gosched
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

// seededQueue returns place i of pp's queue.
func seededQueue(pp *p, i uint32) *guintptr {
	return &pp.runq[(pp.runqhead+i)%uint32(len(pp.runq))]
}

// seededToHead moves the goroutine at place i to the head of pp's queue. The others keep their order.
func seededToHead(pp *p, i uint32) {
	gp := *seededQueue(pp, i)
	for ; i > 0; i-- {
		*seededQueue(pp, i) = *seededQueue(pp, i-1)
	}
	*seededQueue(pp, 0) = gp
}

// seededGather moves goroutines from the global queue to pp's as long as that has room.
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

// seededIdle lets time jump to the next timer. It reports false if there is none.
func seededIdle() bool {
	when := getg().m.p.ptr().timers.wakeTime()
	faketime = max(faketime, when)
	return when != 0
}

// seededClock is called when the program reads the clock. Time advances with each choice of a goroutine. A loop
// that waits for a moment without letting others run would never end, so that many readings take time too.
func seededClock() {
	seeded.reads++
	if seeded.reads > 1000 {
		faketime += 1000
	}
}

// seededMachine owns goroutines. It lies where Go keeps a goroutine's profiler labels, which new
// goroutines inherit.
type seededMachine struct {
	stopped bool
	held    gQueue // goroutines that could run if the machine did
}

// seededHold sets gp aside if its machine is stopped.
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
	seededEnter(getg().labels) // returns after Resume if the machine stops itself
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

// seededTimer is the argument of a timer whose function time.AfterFunc runs.
type seededTimer struct {
	machine unsafe.Pointer
	f       func()
}

// seededOwned returns how a new timer calls f with arg. A function of time.AfterFunc will run on
// the machine that called time.AfterFunc.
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
