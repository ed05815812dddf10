package script

import (
	"errors"
	"runtime/metrics"
	"slices"
	"time"
)

// ErrMemory is the error of a script that needs more memory than Options.MaxMemory.
var ErrMemory = errors.New("not enough memory")

// Budget is memory that scripts share with others. Sizes are in bytes.
type Budget interface {
	// Take charges n bytes that are needed. Its error ends the script or the compilation.
	Take(n int) error
	// TakeSpare charges n bytes that only save time, and reports whether there was plenty of room.
	TakeSpare(n int) bool
	// Give returns n bytes.
	Give(n int)
}

type unlimited struct{}

func (unlimited) Take(int) error     { return nil }
func (unlimited) TakeSpare(int) bool { return true }
func (unlimited) Give(int)           {}

// A meter limits the memory of a run, and stops the run on request. gopher-lua asks the context of a
// state before each instruction whether it is done; the meter is this context.
//
// The run has an allowance, which the budget covers. Functions written in Go call reserve before
// they allocate. The VM's own allocations are seen in the statistics of the Go runtime. When either
// may have used up the allowance, measure counts what the script can still reach.
type meter struct {
	vm      *machine
	input   *Input
	limit   int // bytes that a script may keep
	stopped error

	left      int           // steps until the next call of look; not positive in a stopped run
	granted   int           // left, when the steps were last counted
	stride    int           // steps between calls of look
	unchecked int           // steps since the last check
	began     time.Time     // of the first look at the clock; zero: none in this run
	checked   time.Duration // from then to the last check

	charged   int    // to the budget; the allowance is freeBytes more
	kept      int    // at the last measurement, and all that was reserved since
	building  int    // reserved by the running functions in Go, so not reachable yet
	elsewhere int    // see Input.Elsewhere
	next      uint64 // allocations of the process at which to measure; 0: not yet known
	grew      bool   // the run has kept more than idleBytes
	sample    [1]metrics.Sample
}

const (
	// freeBytes is the allowance of a run or a compilation that charges nothing. So small scripts
	// work when the budget is used up.
	freeBytes = 256 << 10
	// idleBytes is about the most that an idle machine keeps in memory through stale registers.
	idleBytes = 1 << 20
	// A check follows after checkSteps instructions, or after checkTime. The time matters, because
	// one instruction can fill a megabyte: t[60000] = 1.
	checkSteps = 1 << 10
	checkTime  = 500 * time.Microsecond
	// Reading the clock costs as much as several instructions. It is read every shortStride steps if
	// an instruction can be slow: the code assigns to an index, or the run has had long strings.
	shortStride = 1 << 4
	longStride  = 1 << 7
	longString  = 16 << 10
)

func (m *meter) start(in *Input, c *chunk) {
	*m = meter{vm: m.vm, limit: m.limit, input: in, stride: longStride, granted: longStride, left: longStride}
	if c.slowInstructions {
		m.watchClosely()
	}
}

// watchClosely changes to the short stride for the rest of the run.
func (m *meter) watchClosely() {
	if m.stride == shortStride {
		return
	}
	m.stride = shortStride
	m.countSteps()
	if m.began.IsZero() {
		m.began = time.Now()
	}
}

// end returns the memory of the run to the budget.
func (m *meter) end() {
	m.countSteps()
	if m.charged > 0 {
		m.input.Budget.Give(m.charged)
	}
	m.input = nil
	m.charged = 0
}

var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// Done is called before each instruction.
func (m *meter) Done() <-chan struct{} {
	m.left--
	if m.left > 0 || m.look() {
		return nil
	}
	return closed
}

// spend counts the work of a function written in Go. After false, the script is stopped.
func (m *meter) spend(steps int) bool {
	m.left -= steps
	return m.left > 0 || m.look()
}

// stop ends the run at its next step, unless err is nil. The first error stays.
func (m *meter) stop(err error) {
	if m.stopped == nil && err != nil {
		m.countSteps()
		m.stopped = err
		m.left = 0
	}
}

// countSteps charges the steps since its last call to the quota.
func (m *meter) countSteps() {
	if m.stopped != nil {
		return
	}
	steps := m.granted - m.left
	m.granted = m.stride
	m.left = m.stride
	m.unchecked += steps
	if q := m.input.Quota; q != nil {
		q.Steps -= steps
	}
}

// afterCommand stops the run if a command has met a limit.
func (m *meter) afterCommand() {
	m.elsewhere = m.input.elsewhere()
	if q := m.input.Quota; q != nil && q.Steps < 0 {
		m.stop(ErrQuota)
	}
	if c := m.input.Control; c != nil {
		m.stop(c.Cause())
	}
}

// look applies the quota, and makes a check if one is due. It reports whether the run continues.
func (m *meter) look() bool {
	if m.input == nil { // the machine is being set up
		return true
	}
	if m.stopped != nil {
		return false
	}
	m.countSteps()
	var elapsed time.Duration
	if m.began.IsZero() {
		m.began = time.Now()
	} else {
		elapsed = time.Since(m.began)
	}
	slow := elapsed-m.checked > checkTime
	switch q := m.input.Quota; {
	case q != nil && q.usedUp(elapsed):
		m.stop(ErrQuota)
	case slow || m.unchecked >= checkSteps:
		m.check(slow)
	}
	return m.stopped == nil
}

// check stops the run if the caller wants that, or if the run keeps too much memory.
func (m *meter) check(slow bool) {
	m.stop(m.input.stopped())
	switch allocated := m.allocated(); {
	case m.stopped != nil:
	case m.next == 0 && !slow: // the first check; a short time cannot fill much memory
		m.next = allocated + freeBytes
	case allocated >= m.next:
		m.measure()
	}
	m.unchecked = 0
	m.checked = time.Since(m.began)
}

// allocated returns how many bytes the process has allocated since its start. Freed memory is included.
func (m *meter) allocated() uint64 {
	m.sample[0].Name = "/gc/heap/allocs:bytes"
	metrics.Read(m.sample[:])
	return m.sample[0].Value.Uint64()
}

// most returns the size at which a run is measured at the latest. It is above the limit, so that a
// script just below the limit is not measured all the time.
func (m *meter) most() int { return m.limit + m.limit/8 - m.elsewhere }

// measure stops the script if it keeps more than the limit, and otherwise renews its allowance.
// What was allocated since the last measurement may be garbage, or belong to others.
func (m *meter) measure() {
	m.vm.arena.releaseTables()
	limit := m.limit - m.elsewhere
	m.kept = m.building + m.vm.reachable(limit-m.building)
	m.grew = m.grew || m.kept > idleBytes
	if m.kept > limit {
		m.stop(ErrMemory)
		return
	}
	// A buffer that grows, or becomes a string, exists twice for a moment.
	needed := m.kept + m.kept/8 + m.building + freeBytes/2
	ample := max(needed, min(4*m.kept+4*freeBytes, m.most()+m.building))
	budget := m.input.Budget
	allowance := m.charged + freeBytes
	switch {
	case allowance > ample:
		budget.Give(allowance - ample)
		allowance = ample
	case allowance >= 2*needed:
	case budget.TakeSpare(ample - allowance):
		allowance = ample
	case allowance < needed:
		m.stop(budget.Take(needed - allowance))
		if m.stopped != nil {
			return
		}
		allowance = needed
	}
	m.charged = allowance - freeBytes
	m.next = m.allocated() + uint64(min(allowance-m.building, m.most())-m.kept)
}

// fits is reserve for callers that cannot raise an error. After false, the script is stopped.
func (m *meter) fits(n int) bool {
	if !m.spend(n / bytesPerStep) {
		return false
	}
	if n > longString {
		m.watchClosely()
	}
	m.kept += n
	m.building += n
	if m.kept+m.building > m.charged+freeBytes || m.kept > m.most() {
		m.measure()
	}
	return m.stopped == nil
}

// reserve must be called before a function written in Go allocates n bytes. They count until the
// function returns, and afterwards if the script can reach them.
func (L thread) reserve(n int) {
	if !L.meter.fits(n) {
		L.raiseText(L.meter.stopped.Error())
	}
}

// grow returns b with room for n more bytes.
func (L thread) grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	size := max(len(b)+n, cap(b)+cap(b)/2, 64)
	L.reserve(size - cap(b))
	return append(slices.Grow([]byte(nil), size), b...)
}

// append is the built-in append after grow.
func (L thread) append(b []byte, s string) []byte {
	return append(L.grow(b, len(s)), s...)
}

// tick is called by long loops of functions written in Go.
func (L thread) tick() { L.work(1) }

// work is spend that raises the error.
func (L thread) work(steps int) {
	if !L.meter.spend(steps) {
		L.raiseText(L.meter.stopped.Error())
	}
}

// scan is work for reading n bytes.
func (L thread) scan(n int) { L.work(n / bytesPerStep) }

// The rest of context.Context.

func (m *meter) Err() error                  { return m.stopped }
func (m *meter) Deadline() (time.Time, bool) { return time.Time{}, false }
func (m *meter) Value(any) any               { return nil }
