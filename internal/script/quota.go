package script

import (
	"errors"
	"math"
	"time"
)

// ErrQuota is returned by Run when the run's Quota is used up or was cancelled. Run has then written
// nothing, and the caller must undo the script's commands.
var ErrQuota = errors.New("the script has used up its quota")

// Quota limits the work of a run whose goroutine has other duties, such as an event loop. The script
// cannot catch the end of its quota. Only the goroutine of the run may use a Quota, for example in
// Input.Call. Several runs can share one; Run subtracts the steps of each.
type Quota struct {
	// Steps is the work that is left. A step is an instruction of the VM, or work of a library
	// function that takes about as long, such as copying bytesPerStep bytes. A run can exceed
	// the quota by longStride steps.
	Steps int
	// Time also ends the run, unless it is 0. It covers the few instructions that can be slow, such as
	// a comparison of long strings. Very short runs never read the clock.
	Time time.Duration
}

// bytesPerStep is how many bytes a function may allocate, copy or scan for one step.
const bytesPerStep = 32

// Charge subtracts the work of a command. After false, the run ends when Input.Call returns.
func (q *Quota) Charge(steps int) bool {
	q.Steps -= steps
	return q.Steps >= 0
}

// usedUp reports whether a run that has taken this long must end.
func (q *Quota) usedUp(elapsed time.Duration) bool {
	return q.Steps < 0 || (q.Time > 0 && elapsed > q.Time)
}

// Cancel ends the run when Input.Call returns. The reply of that call is ignored.
func (q *Quota) Cancel() { q.Steps = cancelled }

const cancelled = math.MinInt / 2
