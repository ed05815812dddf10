//go:build faketime

package seeded

import "unsafe"

// Machine is a group of goroutines that can be stopped, like a computer that loses its power or a
// process that gets the signal SIGSTOP. It exists only in programs that Build made.
type Machine struct{ p unsafe.Pointer }

// NewMachine returns a machine that runs.
func NewMachine() Machine { return Machine{newMachine()} }

// Current returns the machine of the calling goroutine, or the zero Machine.
func Current() Machine { return Machine{current()} }

// Go starts f on the machine. Goroutines and functions of time.AfterFunc belong to the machine that
// started them.
func (m Machine) Go(f func()) {
	defer enter(Current().p)
	enter(nil) // f begins also if the caller's machine stops first
	go func() {
		enter(m.p)
		f()
	}()
}

// Stop stops all goroutines of the machine where they wait next. If never resumed, they keep their
// memory and their locks: a lock that several machines use is not to be held while waiting.
// If the caller belongs to the machine, Stop returns after Resume.
func (m Machine) Stop() { stop(m.p) }

// Resume lets the machine's goroutines continue.
func (m Machine) Resume() { resume(m.p) }

//go:linkname newMachine runtime.seededNewMachine
func newMachine() unsafe.Pointer

//go:linkname current runtime/pprof.runtime_getProfLabel
func current() unsafe.Pointer

//go:linkname enter runtime.seededEnter
func enter(m unsafe.Pointer)

//go:linkname stop runtime.seededStop
func stop(m unsafe.Pointer)

//go:linkname resume runtime.seededResume
func resume(m unsafe.Pointer)
