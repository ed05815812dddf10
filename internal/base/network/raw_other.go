//go:build !linux || race

package network

import "net"

// WithRawCalls returns c. Raw system calls are used only on Linux. They are left out with the race
// detector, too: it learns from the ordinary calls that a write to a socket happens before the read
// of these bytes.
func WithRawCalls(c net.Conn) net.Conn { return c }
