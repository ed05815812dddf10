//go:build !linux

package network

import "net"

// WithRawCalls returns c. Raw system calls are used only on Linux.
func WithRawCalls(c net.Conn) net.Conn { return c }
