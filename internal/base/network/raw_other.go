//go:build !linux || race

package network

import "net"

// WithRawCalls returns c unchanged. Raw system calls are used only on Linux, and not with the race
// detector, which relies on the ordinary calls to learn that a write to a socket happens before the
// corresponding read.
func WithRawCalls(c net.Conn) net.Conn { return c }
