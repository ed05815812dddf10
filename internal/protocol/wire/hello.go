package wire

import "bytes"

// magic is the first field that both sides of a connection send. No RESP client sends its first byte, so
// one port can serve both protocols.
var magic = [4]byte{MagicByte, 'V', 'D', 'B'}

const (
	// MagicByte is the first byte of a native connection.
	MagicByte = 0xD6
	// HelloPreamble is the size of magic and length field before a hello.
	HelloPreamble = len(magic) + lengthSize
	// MaxHello is the maximum size of a hello without its preamble, in bytes.
	MaxHello = 16 << 10

	// Version1 is the only protocol version so far.
	Version1 uint16 = 1
)

// AuthMethod is how a client authenticates.
type AuthMethod uint8

const (
	AuthNone     AuthMethod = 0 // no credentials: the default user, or the user of the TLS certificate
	AuthPassword AuthMethod = 1 // user name and password in plain text: use TLS, except on loopback
)

// Features are optional parts of the protocol, one bit each. The server's hello contains the features that
// both sides support.
type Features uint64

const (
	// FeaturePush: the server sends a frame of KindTopology without a request when the leader of a
	// partition changes.
	FeaturePush Features = 1 << 0
	// FeatureSessions: the server supports sessions (FlagSession), so that a repeated write takes effect
	// only once.
	FeatureSessions Features = 1 << 1
	// FeatureRequestFlags: the server knows FlagTimeLimit, FlagPublisher, FlagReplyLimit and FlagHandover,
	// one bit each. Every server since 0.3.0 knows all four, but older clients check before they use one.
	FeatureRequestFlags Features = 0b1111 << 2
	// FeatureFlushSessions: FLUSH may have a session, too. Other servers ignore it, and would flush again.
	FeatureFlushSessions Features = 1 << 6
	// FeatureProbe: the server knows FlagProbe.
	FeatureProbe Features = 1 << 7
	// FeaturePartitionCount: replies to SCAN and COUNT have ReplyPartitions. The client then needs to request
	// the topology only if a split has added a partition.
	FeaturePartitionCount Features = 1 << 8

	// AllFeatures are the features that this build supports.
	AllFeatures = FeaturePartitionCount<<1 - 1
)

// ClientHello is the first message of a client.
type ClientHello struct {
	MinVersion uint16     `json:"min_version"`
	MaxVersion uint16     `json:"max_version"`
	Features   Features   `json:"features"`
	Auth       AuthMethod `json:"auth"`
	Username   string     `json:"username"` // for AuthPassword; at most 1024 bytes each
	Password   string     `json:"password"`
	ClientName string     `json:"client_name"` // shown in the server's list of connections; at most 1024 bytes
}

// ServerHello is the server's reply to a ClientHello. If Status is not OK, the server closes the connection
// after it, and only RetryAfterMs and Message of the other fields are valid.
type ServerHello struct {
	Status        Status   `json:"status"`
	Version       uint16   `json:"version"` // protocol version of this connection
	RetryAfterMs  uint32   `json:"retry_after_ms"`
	Features      Features `json:"features"`
	Limits        Limits   `json:"limits"`
	Epoch         uint64   `json:"epoch"` // epoch of the topology
	NodeID        string   `json:"node_id"`
	ClusterID     string   `json:"cluster_id"`
	ServerVersion string   `json:"server_version"`    // version of the program, for people
	Message       string   `json:"message"`           // for people
	TimeMs        uint64   `json:"time_ms,omitempty"` // the server's clock, unix ms; left out when 0
}

// maxHelloString is the maximum length of each string in a hello, in bytes.
const maxHelloString = 1024

// appendHello appends the magic bytes, the length and the fields of a hello.
func appendHello(dst []byte, fields []any) []byte {
	payload := appendFields(nil, fields...)
	return appendFields(dst, magic, uint32(len(payload)), payload)
}

// ParseHello parses a hello of either side at the start of buf. It returns the payload after the preamble
// as a view, and n, the number of consumed bytes. If n is 0 and err is nil, more bytes are needed. A wrong
// magic is detected with the first wrong byte.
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

// Append appends the whole hello. Strings that are too long are cut.
func (h *ClientHello) Append(dst []byte) []byte { return appendHello(dst, h.fields()) }

func (h *ClientHello) fields() []any {
	return []any{&h.MinVersion, &h.MaxVersion, &h.Features, &h.Auth, &h.Username, &h.Password, &h.ClientName}
}

// Decode reads a payload returned by ParseHello. It ignores bytes after the known fields, because a later
// version may add fields.
func (h *ClientHello) Decode(b []byte) error {
	if readFields(b, h.fields()...).err != nil || h.MinVersion > h.MaxVersion {
		return ErrHello
	}
	return nil
}

// Append appends the whole hello. Strings that are too long are cut.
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

// Decode reads a payload returned by ParseHello. It ignores bytes after the known fields, because a later
// version may add fields.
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
