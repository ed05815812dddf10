//go:build !linux

package netloop

// newLoopDriver falls back to the Streams driver, because epoll is available only on Linux.
func newLoopDriver(o Options, _ int) Driver { return NewStreams(o) }
