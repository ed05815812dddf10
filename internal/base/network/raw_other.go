//go:build !linux || race

package network

import "net"

// WithRawCalls returns c unchanged. On Linux, it instead wraps c to read and write with raw system
// calls, which avoid the cost of notifying the Go scheduler. That optimization is also disabled
// under the race detector, which relies on the ordinary calls to learn that a write to a socket
// happens before the corresponding read.
func WithRawCalls(c net.Conn) net.Conn { return c }
