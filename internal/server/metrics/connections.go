package metrics

// Protocol identifies the protocol that a connection speaks. It is detected from the first byte
// that the client sends.
type Protocol uint8

const (
	ProtocolUnknown Protocol = iota
	ProtocolRESP
	ProtocolNative
	Protocols // number of protocols
)

// ProtocolOf returns the protocol of a connection, given the first byte that the client sent. RESP
// starts with an ASCII character, whereas the native handshake starts with a byte that has its high
// bit set.
func ProtocolOf(first byte) Protocol {
	if first >= 0x80 {
		return ProtocolNative
	}
	return ProtocolRESP
}

func (p Protocol) String() string { return [...]string{"unknown", "resp", "native"}[p] }

// CloseReason describes why a connection was closed.
type CloseReason uint8

const (
	NotClosed CloseReason = iota
	ClosedByPeer
	ClosedRejected
	ClosedTooMany
	ClosedTooManyFromAddress
	ClosedShutdown
	ClosedProtocolError
	ClosedHTTP
	ClosedInputLimit // servers only; a router stops reading instead
	ClosedOutputLimit
	ClosedBufferLimit
	ClosedIdle
	ClosedHandshakeTimeout
	ClosedFrameTimeout
	ClosedWriteTimeout
	ClosedKilled         // CLIENT KILL
	ClosedFailedSync     // the file for SYNC could not be completed
	ClosedTLSError       // the TLS handshake failed
	ClosedIsolated       // the server cannot reach a working leader
	ClosedMissedMessages // the subscriber may have missed a message
	CloseReasons         // number of reasons
)

// String returns the label value that metrics use for r.
func (r CloseReason) String() string {
	return [CloseReasons]string{
		"", "peer", "refused", "max_connections", "max_connections_per_address", "shutdown",
		"protocol_error", "http", "input_limit", "output_limit", "buffer_limit", "idle_timeout",
		"handshake_timeout", "frame_timeout", "write_timeout", "killed", "failed_sync", "tls_error", "cut_off",
		"missed_messages",
	}[r]
}
