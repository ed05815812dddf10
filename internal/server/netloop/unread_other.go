//go:build !linux

package netloop

import "net"

// connHasInput always returns false, because only Linux is asked for a socket's unread input.
func connHasInput(net.Conn) bool { return false }
