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

// CloseReason describes why a connection was closed. The server counts closed connections by
// reason, and exports the counts as a metric.
type CloseReason uint8

const (
	NotClosed CloseReason = iota
	ClosedByPeer
	ClosedRejected
	ClosedTooMany
	ClosedTooManyFromAddress
	ClosedShutdown
	ClosedProtocolError
	// The client sent an HTTP request to the RESP port.
	ClosedHTTP
	ClosedInputLimit // unread input exceeded its limit; a router stops reading instead
	// The connection's own unsent output exceeded its limit.
	ClosedOutputLimit
	// The memory that all connections share (buffer-limit) ran out.
	ClosedBufferLimit
	ClosedIdle
	ClosedHandshakeTimeout
	// A command was not fully received in time.
	ClosedFrameTimeout
	// The client did not read its replies in time.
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
