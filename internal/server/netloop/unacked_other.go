//go:build !linux

package netloop

import "net"

// unackedOf returns the number of bytes written to a connection that the peer has not acknowledged
// yet. The server uses this number to tell a client that reads slowly from one that has stopped
// reading.
//
// The number is available only on Linux, so this version always returns 0. Callers then treat every
// byte that the kernel has accepted as received by the client.
func unackedOf(net.Conn) int { return 0 }
