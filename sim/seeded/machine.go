//go:build simulated

package seeded

import "unsafe"

// Machine is a group of goroutines that can be stopped together, to simulate a computer that loses
// power or a process that receives SIGSTOP. It is available only in programs compiled by Build.
type Machine struct{ p unsafe.Pointer }

// NewMachine returns a new machine in the running state.
func NewMachine() Machine { return Machine{newMachine()} }

// Current returns the machine that the calling goroutine belongs to, or the zero Machine if there
// is none.
func Current() Machine { return Machine{current()} }

// Go runs f in a new goroutine on the machine. Any goroutines and time.AfterFunc callbacks that f
// starts belong to the same machine.
func (m Machine) Go(f func()) {
	// Return to the caller's machine afterward.
	defer enter(Current().p)
	// Leave the caller's machine, so that f starts even if that machine is stopped first.
	enter(nil)
	go func() {
		enter(m.p)
		f()
	}()
}

// Stop prevents the machine's goroutines from being scheduled again until Resume is called. If the
// caller belongs to the machine, Stop does not return until then.
//
// Stopped goroutines keep their memory and their locks. A goroutine must therefore never block
// while it holds a lock that is shared between machines.
func (m Machine) Stop() { stop(m.p) }

// Resume allows the machine's goroutines to run again after Stop.
func (m Machine) Resume() { resume(m.p) }

//go:linkname newMachine runtime.seededNewMachine
func newMachine() unsafe.Pointer

// The runtime stores a goroutine's machine in its profiler labels, which new goroutines inherit.
//
//go:linkname current runtime/pprof.runtime_getProfLabel
func current() unsafe.Pointer

//go:linkname enter runtime.seededEnter
func enter(m unsafe.Pointer)

//go:linkname stop runtime.seededStop
func stop(m unsafe.Pointer)

//go:linkname resume runtime.seededResume
func resume(m unsafe.Pointer)
