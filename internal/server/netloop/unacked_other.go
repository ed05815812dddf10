//go:build !linux

package netloop

import "net"

// unackedOf returns 0, because only Linux provides this number.
func unackedOf(net.Conn) int { return 0 }
