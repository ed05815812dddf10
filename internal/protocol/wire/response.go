package wire

import "math/bits"

// ReplyFlags indicates which optional fields are present in a reply header. The comment on each
// flag gives the encoding of its fields.
type ReplyFlags uint8

const (
	ReplyVersion    ReplyFlags = 1 << 0 // u64
	ReplyReceipt    ReplyFlags = 1 << 1 // u64 term, u8 consistency, u8 acks, u8 durability, u8 zero
	ReplyTiming     ReplyFlags = 1 << 2 // 3 × u64 ns: queue, apply, sync
	ReplyRetryAfter ReplyFlags = 1 << 3 // u32 ms
	ReplyEpoch      ReplyFlags = 1 << 4 // u64: the server's topology epoch, if newer than the client's
	ReplyLeader     ReplyFlags = 1 << 5 // u16 length and text: host:port of the partition's leader
	ReplyIndex      ReplyFlags = 1 << 6 // u64: the partition's applied log index
	ReplyPartitions ReplyFlags = 1 << 7 // u16: the number of partitions in the server's topology
)

// Kinds of frames that a server sends. Clients ignore frames of unknown kinds.
const (
	KindReply uint8 = 0
	// KindTopology is an unsolicited frame with ID 0 whose body is a Topology. The server sends it
	// only to clients that support FeaturePush.
	KindTopology uint8 = 1
	// KindResult is a KindReply frame with a Result. It is the reply to a FORWARD request, or to a
	// script (see FeatureScriptResults).
	KindResult uint8 = 2
)

// Response is a frame sent by the server. It is encoded as follows, in little-endian byte order:
//
//	u32 length | u8 Kind | u8 Flags | u16 Status | u32 ID | Result | optional fields | Body
//
// The Result is present only in a KindResult frame.
// An optional field is valid only if the flag named in its comment is set, and the fields are
// encoded in the order of their flag bits. The receipt fields report the guarantees that the server
// provided for the request. After Decode, Body and Leader alias the frame.
type Response struct {
	Kind   uint8
	Flags  ReplyFlags
	Status Status
	// ID is the ID of the request. An ID of 0 with the status ProtocolError or TooLarge reports a
	// framing error, after which the server closes the connection.
	ID     uint32
	Result Result

	Version      uint64      // ReplyVersion: version of the entry read or written
	Term         uint64      // ReplyReceipt: Raft term of the leader
	Consistency  Consistency // ReplyReceipt: consistency level of the read
	Acks         Acks        // ReplyReceipt: which replicas acknowledged the write
	Durability   Durability  // ReplyReceipt
	RetryAfterMs uint32      // ReplyRetryAfter
	QueueNs      uint64      // ReplyTiming: time from reading the frame until execution
	ApplyNs      uint64      // ReplyTiming: time spent executing the request
	SyncNs       uint64      // ReplyTiming: time spent waiting for the disk and the quorum
	Epoch        uint64      // ReplyEpoch
	Leader       []byte      // ReplyLeader: leader address for NotLeader; at most 1024 bytes
	Index        uint64      // ReplyIndex: log index to pass to later SessionReads reads
	Partitions   uint16      // ReplyPartitions: see FeaturePartitionCount

	// Body holds the result. For an error status (above 15), it holds a UTF-8 message, which may be
	// empty.
	Body []byte
}

// Err returns nil if the status is OK. Otherwise, it returns an *Error that has the reply's status
// and uses the body as its text.
func (r *Response) Err() error {
	if r.Status == OK {
		return nil
	}
	return NewError(r.Status, string(r.Body))
}

// AppendHeader appends a placeholder for the length field, the fixed header and the optional fields
// to dst. The caller must then append the body and call FinishFrame.
func (r *Response) AppendHeader(dst []byte) []byte {
	dst = append(dst, 0, 0, 0, 0, r.Kind, byte(r.Flags), byte(r.Status), byte(r.Status>>8),
		byte(r.ID), byte(r.ID>>8), byte(r.ID>>16), byte(r.ID>>24))
	if r.Kind == KindResult {
		dst = r.Result.append(dst)
	}
	if r.Flags&ReplyVersion != 0 {
		dst = le.AppendUint64(dst, r.Version)
	}
	if r.Flags&^ReplyVersion == 0 {
		return dst
	}
	return r.appendOptional(dst)
}

// appendOptional appends the optional fields that follow the version.
func (r *Response) appendOptional(dst []byte) []byte {
	if r.Flags&ReplyReceipt != 0 {
		dst = le.AppendUint64(dst, r.Term)
		dst = append(dst, byte(r.Consistency), byte(r.Acks), byte(r.Durability), 0)
	}
	if r.Flags&ReplyTiming != 0 {
		dst = le.AppendUint64(dst, r.QueueNs)
		dst = le.AppendUint64(dst, r.ApplyNs)
		dst = le.AppendUint64(dst, r.SyncNs)
	}
	if r.Flags&ReplyRetryAfter != 0 {
		dst = le.AppendUint32(dst, r.RetryAfterMs)
	}
	if r.Flags&ReplyEpoch != 0 {
		dst = le.AppendUint64(dst, r.Epoch)
	}
	if r.Flags&ReplyLeader != 0 {
		leader := r.Leader[:min(len(r.Leader), maxHelloString)]
		dst = le.AppendUint16(dst, uint16(len(leader)))
		dst = append(dst, leader...)
	}
	if r.Flags&ReplyIndex != 0 {
		dst = le.AppendUint64(dst, r.Index)
	}
	if r.Flags&ReplyPartitions != 0 {
		dst = le.AppendUint16(dst, r.Partitions)
	}
	return dst
}

// Append appends the complete frame, including the body, to dst.
func (r *Response) Append(dst []byte) []byte {
	start := len(dst)
	dst = r.AppendHeader(dst)
	dst = append(dst, r.Body...)
	FinishFrame(dst, start)
	return dst
}

// AppendReply appends a complete reply without a receipt or timing information. The version is
// omitted if it is 0.
func AppendReply(dst []byte, id uint32, status Status, version uint64, body []byte) []byte {
	start := len(dst)
	dst = BeginReply(dst, id, status, version)
	dst = append(dst, body...)
	FinishFrame(dst, start)
	return dst
}

// BeginReply is like AppendReply, but appends only the header. The caller must then append the body
// and call FinishFrame.
func BeginReply(dst []byte, id uint32, status Status, version uint64) []byte {
	var flags ReplyFlags
	if version != 0 {
		flags = ReplyVersion
	}
	dst = append(dst, 0, 0, 0, 0, KindReply, byte(flags), byte(status), byte(status>>8),
		byte(id), byte(id>>8), byte(id>>16), byte(id>>24))
	if version != 0 {
		dst = le.AppendUint64(dst, version)
	}
	return dst
}

// AppendErrorReply appends an error reply with the given message. retryAfterMs is omitted if it is 0.
func AppendErrorReply(dst []byte, id uint32, status Status, retryAfterMs uint32, text string) []byte {
	r := Response{ID: id, Status: status, RetryAfterMs: retryAfterMs, Body: []byte(text)}
	if retryAfterMs != 0 {
		r.Flags = ReplyRetryAfter
	}
	return r.Append(dst)
}

// AppendTopologyPush appends a complete KindTopology frame to dst.
func AppendTopologyPush(dst []byte, t *Topology) []byte {
	start := len(dst)
	dst = t.Append((&Response{Kind: KindTopology}).AppendHeader(dst))
	FinishFrame(dst, start)
	return dst
}

// optionalReplySizes holds the minimum encoded size of each flag's fields, indexed by bit position.
// It must not be modified.
var optionalReplySizes = [8]uint8{8, 12, 24, 4, 8, 2, 8, 2}

// optionalSize returns the minimum total size of the optional fields that f selects.
func (f ReplyFlags) optionalSize() (n int) {
	// Each iteration handles the lowest set bit and then clears it.
	for ; f != 0; f &= f - 1 {
		n += int(optionalReplySizes[bits.TrailingZeros8(uint8(f))])
	}
	return n
}

// Decode parses a frame returned by ParseFrame. Body and Leader alias frame. An error means that
// the server is not following the protocol.
func (r *Response) Decode(frame []byte) error {
	if len(frame) < HeaderSize {
		return ErrFrameTooShort
	}
	r.Kind = frame[0]
	r.Flags = ReplyFlags(frame[1])
	r.Status = Status(le.Uint16(frame[2:]))
	r.ID = le.Uint32(frame[4:])
	b := frame[HeaderSize:]
	r.Version = 0
	r.Result = Result{}
	if r.Kind == KindResult {
		var err error
		if b, err = r.Result.decode(b); err != nil {
			return err
		}
	}
	if r.Flags == 0 {
		r.Body = b
		return nil
	}
	if !IsReply(r.Kind) {
		r.Body = nil // the client ignores frames of unknown kinds
		return nil
	}
	if len(b) < r.Flags.optionalSize() {
		return ErrTruncated
	}
	if r.Flags&ReplyVersion != 0 {
		r.Version = le.Uint64(b)
		b = b[8:]
	}
	if r.Flags&^ReplyVersion != 0 {
		var err error
		if b, err = r.decodeOptional(b); err != nil {
			return err
		}
	}
	r.Body = b
	return nil
}

// decodeOptional parses the optional fields that follow the version. The caller must have checked
// that b is long enough, using optionalSize.
func (r *Response) decodeOptional(b []byte) ([]byte, error) {
	if r.Flags&ReplyReceipt != 0 {
		r.Term = le.Uint64(b)
		r.Consistency = Consistency(b[8])
		r.Acks = Acks(b[9])
		r.Durability = Durability(b[10])
		b = b[12:]
	}
	if r.Flags&ReplyTiming != 0 {
		r.QueueNs = le.Uint64(b)
		r.ApplyNs = le.Uint64(b[8:])
		r.SyncNs = le.Uint64(b[16:])
		b = b[24:]
	}
	if r.Flags&ReplyRetryAfter != 0 {
		r.RetryAfterMs = le.Uint32(b)
		b = b[4:]
	}
	if r.Flags&ReplyEpoch != 0 {
		r.Epoch = le.Uint64(b)
		b = b[8:]
	}
	if r.Flags&ReplyLeader != 0 {
		n := int(le.Uint16(b))
		// The caller's size check did not include the address itself, so check that the later
		// fields still fit after it.
		laterFields := r.Flags & (ReplyIndex | ReplyPartitions)
		if n > maxHelloString || len(b)-2-laterFields.optionalSize() < n {
			return nil, ErrTruncated
		}
		r.Leader = b[2 : 2+n : 2+n]
		b = b[2+n:]
	}
	if r.Flags&ReplyIndex != 0 {
		r.Index = le.Uint64(b)
		b = b[8:]
	}
	if r.Flags&ReplyPartitions != 0 {
		r.Partitions = le.Uint16(b)
		b = b[2:]
	}
	return b, nil
}

// IsReply reports whether frames of the given kind are replies to requests.
func IsReply(kind uint8) bool { return kind == KindReply || kind == KindResult }

// PeekStatus returns the status of a reply frame returned by ParseFrame, without decoding the rest
// of the frame.
func PeekStatus(frame []byte) Status { return Status(le.Uint16(frame[2:])) }

// PeekReply returns the kind and request ID of a frame returned by ParseFrame. It lets a client
// look up the request before decoding the reply.
func PeekReply(frame []byte) (kind uint8, id uint32) {
	return frame[0], le.Uint32(frame[4:])
}
