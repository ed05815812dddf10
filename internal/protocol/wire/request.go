package wire

import "math/bits"

// Flags indicates which optional fields are present in a request header, and which ones the client
// wants in the reply. The comment on each flag gives the encoding of its fields, and Request
// describes their meaning.
//
// A receipt (FlagReceipt) reports the consistency and durability that the server actually provided.
// Proxies set FlagHandover so that a request does not overtake a client that is blocked in a
// command such as BLPOP: the server replies Busy while such a client is fetching an element from
// one of the request's keys.
type Flags uint16

const (
	FlagDeadline    Flags = 1 << 0  // u32 ms
	FlagConsistency Flags = 1 << 1  // u8 level, u64 argument
	FlagDurability  Flags = 1 << 2  // u8 acks, u8 durability
	FlagEpoch       Flags = 1 << 3  // u64
	FlagSession     Flags = 1 << 4  // 16-byte session ID, u64 sequence, u64 acknowledged
	FlagTiming      Flags = 1 << 5  // no field; requests timing information in the reply
	FlagReceipt     Flags = 1 << 6  // no field; requests the receipt and log index in the reply
	FlagAfter       Flags = 1 << 7  // u64 sequence, u16 partition
	FlagTimeLimit   Flags = 1 << 8  // no field; the deadline is measured from the start of each script
	FlagPublisher   Flags = 1 << 9  // u64 ID, u64 request, u64 generation
	FlagReplyLimit  Flags = 1 << 10 // u32 bytes
	FlagHandover    Flags = 1 << 11 // u16 ms
	FlagProbe       Flags = 1 << 12 // no field; no earlier attempt of this blocking command can take effect
	// FlagLowDatabases has no field. It marks a query from a client without FeatureHighDatabases,
	// whose reply must not contain anything from a high database. The server that receives the query
	// from such a client sets the flag, so that it reaches the node if the query is forwarded.
	FlagLowDatabases Flags = 1 << 13

	knownFlags = FlagLowDatabases<<1 - 1
)

// SessionID identifies a native client's session, which can span several connections. The server
// uses the session and a sequence number to recognize a retried write. The ID consists of the
// session's creation time followed by 8 random bytes. The time is a big-endian u64 in Unix ms,
// based on the client's estimate of the server's clock.
type SessionID [16]byte

// Publisher identifies the sender of a PUBLISH request, and gives the message's position among the
// messages from that sender. Messages with the same ID are ordered by Request and then by
// Generation. Messages that a COMMAND publishes inherit its ID and Request.
type Publisher struct {
	ID         uint64 // chosen at random; 0 means no publisher
	Request    uint64 // increases with a connection's requests, whichever nodes execute them
	Generation uint64 // increases whenever the sending process gives up on a message
}

// Request is a request frame in the native protocol. It is encoded as follows, in little-endian
// byte order:
//
//	u32 length | u8 Op | u8 OpFlags | u16 Flags | u32 ID | optional fields | Body
//
// An optional field is valid only if the flag named in its comment is set, and the fields are
// encoded in the order of their flag bits. After Decode, Body aliases the frame.
type Request struct {
	Op      Op
	OpFlags uint8
	Flags   Flags
	ID      uint32 // chosen by the client; unique among the connection's outstanding requests

	DeadlineMs     uint32      // FlagDeadline: time that the caller had left when it sent the request
	Consistency    Consistency // FlagConsistency
	Acks           Acks        // FlagDurability
	Durability     Durability  // FlagDurability
	ConsistencyArg uint64      // FlagConsistency: log index or ms, depending on the level
	Epoch          uint64      // FlagEpoch: epoch of the topology used to choose the node
	Session        SessionID   // FlagSession
	Sequence       uint64      // FlagSession: sequence number of this write in the session
	Acknowledged   uint64      // FlagSession: the client has all results up to this sequence number
	After          uint64      // FlagAfter: sequence number of the write that must run first, or 0
	AfterPartition uint16      // FlagAfter: partition of that write's first key
	Publisher      Publisher   // FlagPublisher
	ReplyLimit     uint32      // FlagReplyLimit: the request may fail if its reply exceeds this size
	WaitedMs       uint16      // FlagHandover: time already spent waiting for blocked clients

	Body []byte
}

// Writes reports whether the request may change data or settings.
func (r *Request) Writes() bool {
	return r.Op.Writes() && (!r.Op.HasCommands() || r.OpFlags&(CommandReads|CommandAwait) == 0)
}

// AppendHeader appends a placeholder for the length field, the fixed header and the optional fields
// to dst. The caller must then append the body and call FinishFrame.
func (r *Request) AppendHeader(dst []byte) []byte {
	dst = append(dst, 0, 0, 0, 0, byte(r.Op), r.OpFlags, byte(r.Flags), byte(r.Flags>>8),
		byte(r.ID), byte(r.ID>>8), byte(r.ID>>16), byte(r.ID>>24))
	if r.Flags == 0 {
		return dst
	}
	return r.appendOptional(dst)
}

func (r *Request) appendOptional(dst []byte) []byte {
	if r.Flags&FlagDeadline != 0 {
		dst = le.AppendUint32(dst, r.DeadlineMs)
	}
	if r.Flags&FlagConsistency != 0 {
		dst = append(dst, byte(r.Consistency))
		dst = le.AppendUint64(dst, r.ConsistencyArg)
	}
	if r.Flags&FlagDurability != 0 {
		dst = append(dst, byte(r.Acks), byte(r.Durability))
	}
	if r.Flags&FlagEpoch != 0 {
		dst = le.AppendUint64(dst, r.Epoch)
	}
	if r.Flags&FlagSession != 0 {
		dst = append(dst, r.Session[:]...)
		dst = le.AppendUint64(dst, r.Sequence)
		dst = le.AppendUint64(dst, r.Acknowledged)
	}
	if r.Flags&FlagAfter != 0 {
		dst = le.AppendUint64(dst, r.After)
		dst = le.AppendUint16(dst, r.AfterPartition)
	}
	if r.Flags&FlagPublisher != 0 {
		dst = le.AppendUint64(dst, r.Publisher.ID)
		dst = le.AppendUint64(dst, r.Publisher.Request)
		dst = le.AppendUint64(dst, r.Publisher.Generation)
	}
	if r.Flags&FlagReplyLimit != 0 {
		dst = le.AppendUint32(dst, r.ReplyLimit)
	}
	if r.Flags&FlagHandover != 0 {
		dst = le.AppendUint16(dst, r.WaitedMs)
	}
	return dst
}

// Append appends the complete frame, including the body, to dst.
func (r *Request) Append(dst []byte) []byte {
	start := len(dst)
	dst = r.AppendHeader(dst)
	dst = append(dst, r.Body...)
	FinishFrame(dst, start)
	return dst
}

// Decode parses a frame returned by ParseFrame. Body aliases frame. ID is valid even if Decode
// fails, so that the server can address the error reply to this request.
func (r *Request) Decode(frame []byte) error {
	if len(frame) < HeaderSize {
		return ErrFrameTooShort
	}
	r.Op = Op(frame[0])
	r.OpFlags = frame[1]
	r.Flags = Flags(le.Uint16(frame[2:]))
	r.ID = le.Uint32(frame[4:])
	rest := frame[HeaderSize:]
	op := &ops[r.Op]
	if op.name == "" {
		return ErrUnknownOp
	}
	if r.OpFlags&^op.flags != 0 {
		return ErrUnknownOpFlag
	}
	if r.Flags != 0 {
		var err error
		if rest, err = r.decodeOptional(rest); err != nil {
			return err
		}
	}
	r.Body = rest
	return nil
}

// optionalSizes holds the encoded size of each flag's fields, indexed by bit position. It must not
// be modified.
var optionalSizes = [16]uint8{4, 9, 2, 8, 32, 0, 0, 10, 0, 24, 4, 2}

// optionalSize returns the total size of the optional fields that f selects.
func (f Flags) optionalSize() (n int) {
	// Each iteration handles the lowest set bit and then clears it.
	for ; f != 0; f &= f - 1 {
		n += int(optionalSizes[bits.TrailingZeros16(uint16(f))])
	}
	return n
}

func (r *Request) decodeOptional(b []byte) ([]byte, error) {
	if r.Flags&^knownFlags != 0 {
		return nil, ErrUnknownFlag
	}
	if len(b) < r.Flags.optionalSize() {
		return nil, ErrTruncated
	}
	if r.Flags&FlagDeadline != 0 {
		r.DeadlineMs = le.Uint32(b)
		b = b[4:]
	}
	if r.Flags&FlagConsistency != 0 {
		r.Consistency = Consistency(b[0])
		r.ConsistencyArg = le.Uint64(b[1:])
		if r.Consistency > Local {
			return nil, ErrUnknownLevel
		}
		b = b[9:]
	}
	if r.Flags&FlagDurability != 0 {
		r.Acks = Acks(b[0])
		r.Durability = Durability(b[1])
		if r.Acks > AcksLeader || r.Durability > DurabilityNever {
			return nil, ErrUnknownLevel
		}
		b = b[2:]
	}
	if r.Flags&FlagEpoch != 0 {
		r.Epoch = le.Uint64(b)
		b = b[8:]
	}
	if r.Flags&FlagSession != 0 {
		r.Session = SessionID(b)
		r.Sequence = le.Uint64(b[16:])
		r.Acknowledged = le.Uint64(b[24:])
		b = b[32:]
	}
	if r.Flags&FlagAfter != 0 {
		r.After = le.Uint64(b)
		r.AfterPartition = le.Uint16(b[8:])
		b = b[10:]
	}
	if r.Flags&FlagPublisher != 0 {
		r.Publisher = Publisher{ID: le.Uint64(b), Request: le.Uint64(b[8:]), Generation: le.Uint64(b[16:])}
		b = b[24:]
	}
	if r.Flags&FlagReplyLimit != 0 {
		r.ReplyLimit = le.Uint32(b)
		b = b[4:]
	}
	if r.Flags&FlagHandover != 0 {
		r.WaitedMs = le.Uint16(b)
		b = b[2:]
	}
	return b, nil
}
