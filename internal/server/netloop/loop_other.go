//go:build !linux

package netloop

// newLoopDriver returns the Driver that serves client connections on systems other than Linux. The
// Linux version runs epoll event loops, and its second argument is their number. Without epoll, the
// server falls back to the portable Streams driver, which runs a reader and a writer goroutine for
// each connection, so that argument is ignored.
func newLoopDriver(o Options, _ int) Driver { return NewStreams(o) }

// IsBatched reports whether s belongs to an event loop, which is possible only on Linux.
func IsBatched(Socket) bool { return false }
