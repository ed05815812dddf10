package wire

import "math/bits"

// Flags determine the optional fields in the header of a request, and those that the client wants in the
// reply.
type Flags uint16

const (
	FlagDeadline    Flags = 1 << 0  // u32 ms
	FlagConsistency Flags = 1 << 1  // u8 level, u64 argument
	FlagDurability  Flags = 1 << 2  // u8 acks, u8 durability
	FlagEpoch       Flags = 1 << 3  // u64
	FlagSession     Flags = 1 << 4  // 16 bytes session, u64 sequence, u64 acknowledged
	FlagTiming      Flags = 1 << 5  // no field: the reply should include its timing
	FlagReceipt     Flags = 1 << 6  // no field: the reply should include its receipt and index
	FlagAfter       Flags = 1 << 7  // u64 sequence, u16 partition
	FlagTimeLimit   Flags = 1 << 8  // no field: the deadline counts from the start of each script
	FlagPublisher   Flags = 1 << 9  // u64 id, u64 request, u64 generation
	FlagReplyLimit  Flags = 1 << 10 // u32 bytes
	FlagHandover    Flags = 1 << 11 // u16 ms
	FlagProbe       Flags = 1 << 12 // no field: no earlier attempt of this blocking command can take effect

	knownFlags = FlagProbe<<1 - 1
)

// SessionID identifies a native client across connections. It consists of the creation time (a big-endian
// u64, in unix ms, by the server's clock as the client knows it) and 8 random bytes.
type SessionID [16]byte

// Publisher says whose message a PUBLISH is, and where it stands among the messages with that ID. They are ordered
// by Request first, and then by Generation. A COMMAND passes its ID and Request on to the messages that it causes.
type Publisher struct {
	ID         uint64 // random; 0: none
	Request    uint64 // rises along the requests of a connection, whichever nodes execute them
	Generation uint64 // rises when the process that sends the messages has given up on one
}

// Request is the header of a request, with its body as a view. Fields that belong to a flag are valid only
// if the flag is set.
type Request struct {
	Op      Op
	OpFlags uint8
	Flags   Flags
	ID      uint32 // chosen by the client, unique among its unanswered requests on the connection

	DeadlineMs     uint32      // FlagDeadline: the remaining time of the caller when the request is sent
	Consistency    Consistency // FlagConsistency
	Acks           Acks        // FlagDurability
	Durability     Durability  // FlagDurability
	ConsistencyArg uint64      // FlagConsistency: log index or ms, depending on the level
	Epoch          uint64      // FlagEpoch: topology epoch with which the client chose the node
	Session        SessionID   // FlagSession
	Sequence       uint64      // FlagSession: number of this write within the session
	Acknowledged   uint64      // FlagSession: the client has the results of all writes up to this one
	After          uint64      // FlagAfter: the write of the session that must be executed first; 0: none
	AfterPartition uint16      // FlagAfter: the partition of the first key of that write
	Publisher      Publisher   // FlagPublisher
	ReplyLimit     uint32      // FlagReplyLimit: a read may fail instead of returning more bytes than this
	WaitedMs       uint16      // FlagHandover: how long the request has already waited for blocked clients

	Body []byte
}

// Writes reports whether the request may change data or settings.
func (r *Request) Writes() bool {
	return r.Op.Writes() && (r.Op != OpCommand || r.OpFlags&(CommandReads|CommandAwait) == 0)
}

// AppendHeader appends an empty length field, the fixed header and the optional fields. Append the body
// next, then call FinishFrame.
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

// Append appends the whole frame, including the body.
func (r *Request) Append(dst []byte) []byte {
	start := len(dst)
	dst = r.AppendHeader(dst)
	dst = append(dst, r.Body...)
	FinishFrame(dst, start)
	return dst
}

// Decode decodes a frame returned by ParseFrame. Body is a view into frame. ID is valid even after an
// error, so that the error reply can name the request.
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

// optionalSizes has the size of each flag's fields, in the order of the flag bits. Read only.
var optionalSizes = [16]uint8{4, 9, 2, 8, 32, 0, 0, 10, 0, 24, 4, 2}

// optionalSize returns the size of the optional fields of f.
func (f Flags) optionalSize() (n int) {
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
