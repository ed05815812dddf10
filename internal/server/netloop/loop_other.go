//go:build !linux

package netloop

// newLoopDriver returns the Driver that serves client connections on systems other than Linux. The
// Linux version runs epoll event loops, and its second argument is their number. Without epoll, the
// server falls back to the portable Streams driver, which runs a reader and a writer goroutine for
// each connection, so that argument is ignored.
func newLoopDriver(o Options, _ int) Driver { return NewStreams(o) }

// LoopOf returns the number of the event loop that s belongs to. Only Linux has event loops.
func LoopOf(Socket) (number int, ok bool) { return 0, false }
