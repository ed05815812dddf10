//go:build !linux

package netloop

import "net"

// unackedOf returns 0, because the number of unacknowledged bytes is available only on Linux.
func unackedOf(net.Conn) int { return 0 }
