package wire

import "bytes"

// This file defines the handshake that opens a native protocol connection. The client sends a
// ClientHello, and the server replies with a ServerHello. Together they authenticate the client and
// settle the protocol version, features and limits. Each hello is encoded as four magic bytes, a
// u32 length and a payload.

// magic is the byte sequence that each side sends first on a new connection. No RESP client starts
// with its first byte, which allows one port to serve both protocols.
var magic = [4]byte{MagicByte, 'V', 'D', 'B'}

const (
	// MagicByte is the first byte of a native connection.
	MagicByte = 0xD6
	// HelloPreamble is the size of the magic bytes and the length field that precede a hello.
	HelloPreamble = len(magic) + lengthSize
	// MaxHello is the maximum size of a hello in bytes, excluding its preamble.
	MaxHello = 16 << 10

	// Version1 is the only protocol version so far.
	Version1 uint16 = 1
)

// AuthMethod is how a client authenticates.
type AuthMethod uint8

const (
	AuthNone     AuthMethod = 0 // no credentials; selects the default user or the TLS certificate's user
	AuthPassword AuthMethod = 1 // user name and password in plain text; needs TLS except on loopback
)

// Features is a bit set of optional protocol features. The server's hello contains the features
// that both sides support.
type Features uint64

const (
	// FeaturePush means that the server sends an unsolicited KindTopology frame when a partition's
	// leader changes.
	FeaturePush Features = 1 << 0
	// FeatureSessions means that the server supports sessions (FlagSession), which ensure that a
	// retried write takes effect only once.
	FeatureSessions Features = 1 << 1
	// FeatureRequestFlags consists of four bits, which indicate support for FlagTimeLimit,
	// FlagPublisher, FlagReplyLimit and FlagHandover. Every server since 0.3.0 supports all four
	// flags, but older clients still check the bits before using them.
	FeatureRequestFlags Features = 0b1111 << 2
	// FeatureFlushSessions means that the server also supports sessions for FLUSH. A server without
	// this feature ignores the session, and would flush again on a retry.
	FeatureFlushSessions Features = 1 << 6
	// FeatureProbe means that the server supports FlagProbe.
	FeatureProbe Features = 1 << 7
	// FeaturePartitionCount means that SCAN and COUNT replies include ReplyPartitions. The client
	// then needs to fetch the topology only if a split has added a partition.
	FeaturePartitionCount Features = 1 << 8
	// FeatureForward means that the server supports OpForward.
	FeatureForward Features = 1 << 9
	// FeatureScriptResults means that the reply to a script may be a KindResult frame, which states
	// whether the script ran.
	FeatureScriptResults Features = 1 << 10
	// FeatureHighDatabases means that the client understands the keys and counts of the databases
	// from 16 upward, and that the server supports FlagLowDatabases.
	FeatureHighDatabases Features = 1 << 11

	// AllFeatures is the set of features that this build supports: every bit up to and including
	// the highest one above.
	AllFeatures = FeatureHighDatabases<<1 - 1
)

// ClientHello is the first message that a client sends on a connection.
type ClientHello struct {
	MinVersion uint16     `json:"min_version"`
	MaxVersion uint16     `json:"max_version"`
	Features   Features   `json:"features"`
	Auth       AuthMethod `json:"auth"`
	// Username and Password are used with AuthPassword. Each is at most 1024 bytes long.
	Username   string `json:"username"`
	Password   string `json:"password"`
	ClientName string `json:"client_name"` // shown in the server's connection list; at most 1024 bytes
}

// ServerHello is the server's reply to a ClientHello. If Status is not OK, the only other valid
// fields are RetryAfterMs and Message, and the server closes the connection after sending the
// hello.
type ServerHello struct {
	Status        Status   `json:"status"`
	Version       uint16   `json:"version"` // negotiated protocol version
	RetryAfterMs  uint32   `json:"retry_after_ms"`
	Features      Features `json:"features"`
	Limits        Limits   `json:"limits"`
	Epoch         uint64   `json:"epoch"` // topology epoch
	NodeID        string   `json:"node_id"`
	ClusterID     string   `json:"cluster_id"`
	ServerVersion string   `json:"server_version"`    // human-readable release version
	Message       string   `json:"message"`           // human-readable message
	TimeMs        uint64   `json:"time_ms,omitempty"` // the server's clock in Unix ms; not encoded if 0
}

// maxHelloString is the maximum length of each string in a hello, in bytes.
const maxHelloString = 1024

// appendHello appends the magic bytes, the length and the fields of a hello.
func appendHello(dst []byte, fields []any) []byte {
	payload := appendFields(nil, fields...)
	return appendFields(dst, magic, uint32(len(payload)), payload)
}

// ParseHello parses the preamble of the client or server hello at the start of buf. It returns the
// payload, which aliases buf, and the number of bytes consumed. If n is 0 and err is nil, more
// bytes are needed. ParseHello returns ErrMagic as soon as one of the magic bytes is wrong, without
// waiting for the rest.
func ParseHello(buf []byte) (payload []byte, n int, err error) {
	if !bytes.HasPrefix(magic[:], buf[:min(len(buf), len(magic))]) {
		return nil, 0, ErrMagic
	}
	if len(buf) < HelloPreamble {
		return nil, 0, nil
	}
	length := le.Uint32(buf[len(magic):])
	if length > MaxHello {
		return nil, 0, ErrHelloTooLarge
	}
	n = HelloPreamble + int(length)
	if len(buf) < n {
		return nil, 0, nil
	}
	return buf[HelloPreamble:n:n], n, nil
}

// Append appends the complete hello to dst, truncating any strings that are too long.
func (h *ClientHello) Append(dst []byte) []byte { return appendHello(dst, h.fields()) }

func (h *ClientHello) fields() []any {
	return []any{&h.MinVersion, &h.MaxVersion, &h.Features, &h.Auth, &h.Username, &h.Password, &h.ClientName}
}

// Decode parses a payload returned by ParseHello. It ignores any bytes after the known fields,
// because later versions may add fields.
func (h *ClientHello) Decode(b []byte) error {
	if readFields(b, h.fields()...).err != nil || h.MinVersion > h.MaxVersion {
		return ErrHello
	}
	return nil
}

// Append appends the complete hello to dst, truncating any strings that are too long.
func (h *ServerHello) Append(dst []byte) []byte {
	fields := h.fields()
	if h.TimeMs != 0 {
		fields = append(fields, h.TimeMs)
	}
	return appendHello(dst, fields)
}

func (h *ServerHello) fields() []any {
	return []any{
		&h.Status, &h.Version, &h.RetryAfterMs, &h.Features, &h.Limits, &h.Epoch,
		&h.NodeID, &h.ClusterID, &h.ServerVersion, &h.Message,
	}
}

// Decode parses a payload returned by ParseHello. It ignores any bytes after the known fields,
// because later versions may add fields.
func (h *ServerHello) Decode(b []byte) error {
	r := readFields(b, h.fields()...)
	h.TimeMs = 0
	if r.more() {
		r.read(&h.TimeMs)
	}
	if r.err != nil {
		return ErrHello
	}
	return nil
}

// Negotiate returns the highest protocol version that both sides support, or 0 if there is none.
func (h *ClientHello) Negotiate() uint16 {
	if h.MinVersion <= Version1 && Version1 <= h.MaxVersion {
		return Version1
	}
	return 0
}
