//go:build !linux

package timerslack

// Raise does nothing on this platform. On Linux, it increases the timer slack, the amount by which
// the kernel may delay waking a sleeping thread, in order to reduce context switches. Other systems
// have no such setting.
func Raise() {}
