package network

import "net"

// A MonitoredConn is a connection whose network path is monitored by other means, such as the
// keepalives of another connection to the same host.
//
// TCP doubles its retransmission timeout throughout an outage, so a connection can remain stalled
// long after the path works again. Its user should therefore test it when the path recovers.
type MonitoredConn interface {
	net.Conn
	// PathRecovered reports whether the path has recovered from a failure since the previous call,
	// or since the connection was opened. It must not be called concurrently.
	PathRecovered() bool
}
