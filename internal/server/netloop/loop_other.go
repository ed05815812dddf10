//go:build !linux

package netloop

// newLoopDriver returns a driver without an event loop, because epoll exists only on Linux.
func newLoopDriver(o Options, _ int) Driver { return NewStreams(o) }
