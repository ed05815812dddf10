package metrics

// Protocol is the protocol of a connection. The first byte determines it.
type Protocol uint8

const (
	ProtocolUnknown Protocol = iota
	ProtocolRESP
	ProtocolNative
	Protocols // number of protocols
)

// ProtocolOf returns the protocol for a connection's first byte.
func ProtocolOf(first byte) Protocol {
	if first >= 0x80 {
		return ProtocolNative
	}
	return ProtocolRESP
}

func (p Protocol) String() string { return [...]string{"unknown", "resp", "native"}[p] }

// CloseReason is why a connection was closed.
type CloseReason uint8

const (
	ClosedNot CloseReason = iota
	ClosedByPeer
	ClosedRefused
	ClosedTooMany
	ClosedTooManyFromAddress
	ClosedShutdown
	ClosedProtocolError
	ClosedHTTP
	ClosedInputLimit // only in a server; a router stops reading instead
	ClosedOutputLimit
	ClosedBufferLimit
	ClosedIdle
	ClosedHandshakeTimeout
	ClosedFrameTimeout
	ClosedWriteTimeout
	ClosedKilled         // CLIENT KILL
	ClosedFailedSync     // the file for SYNC could not be completed
	ClosedTLSError       // the TLS handshake has failed
	ClosedCutOff         // the server reaches no working leader
	ClosedMissedMessages // the subscriber may have missed a message
	CloseReasons         // number of reasons
)

// String returns the value of the metric's label.
func (r CloseReason) String() string {
	return [CloseReasons]string{
		"", "peer", "refused", "max_connections", "max_connections_per_address", "shutdown",
		"protocol_error", "http", "input_limit", "output_limit", "buffer_limit", "idle_timeout",
		"handshake_timeout", "frame_timeout", "write_timeout", "killed", "failed_sync", "tls_error", "cut_off",
		"missed_messages",
	}[r]
}
