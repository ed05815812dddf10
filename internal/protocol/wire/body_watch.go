package wire

// WatchPosition is a point between two changes in a partition. It comes after all changes in the
// log entries before Index, and after the first Seen changes in the entry at Index. For example, if
// entry 7 sets the keys a and b, then {7, 1} is the point between those two changes.
type WatchPosition struct {
	Index uint64
	Seen  uint32
}

// Before reports whether p is before q.
func (p WatchPosition) Before(q WatchPosition) bool {
	return p.Index < q.Index || (p.Index == q.Index && p.Seen < q.Seen)
}

// WatchBody is the body of a WATCH request, which asks for the changes after a given position,
// either to one key or to the keys with a prefix in one partition. It is encoded as follows:
//
//	 0  u32 partition (used only with WatchPrefix)
//	 4  u32 how long to wait for the first change, in ms
//	 8  u64 From.Index
//	16  u32 From.Seen
//	20  u32 timeline of From, or 0 to accept any timeline
//	24  key or prefix
//
// A timeline identifies one branch of the log's history. It changes when data is restored or recent
// writes are lost, which lets the server detect a position that is no longer valid.
//
// The reply body contains the position to continue from (u64 index, u32 seen), followed by the
// changes (see Change). The reply's version field holds the timeline of all positions in the reply.
type WatchBody struct {
	Partition uint32
	WaitMs    uint32
	From      WatchPosition
	Timeline  uint32
	Key       []byte // aliases the frame
}

const (
	positionBytes  = 8 + 4
	watchBodyFixed = 4 + 4 + positionBytes + 4
)

func appendPosition(dst []byte, p WatchPosition) []byte {
	return le.AppendUint32(le.AppendUint64(dst, p.Index), p.Seen)
}

func decodePosition(b []byte) WatchPosition {
	return WatchPosition{Index: le.Uint64(b), Seen: le.Uint32(b[8:])}
}

// Append appends the encoded body to dst.
func (w *WatchBody) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, w.Partition)
	dst = le.AppendUint32(dst, w.WaitMs)
	dst = le.AppendUint32(appendPosition(dst, w.From), w.Timeline)
	return append(dst, w.Key...)
}

// Decode parses and validates the body of a WATCH request.
func (w *WatchBody) Decode(body []byte, lim *Limits) error {
	if len(body) < watchBodyFixed {
		return ErrTruncated
	}
	w.Partition = le.Uint32(body)
	w.WaitMs = le.Uint32(body[4:])
	w.From = decodePosition(body[8:])
	w.Timeline = le.Uint32(body[8+positionBytes:])
	w.Key = body[watchBodyFixed:]
	return CheckKey(w.Key, lim)
}

// AppendWatchReader appends a reader to an encoded WatchBody.
func AppendWatchReader(body []byte, reader uint64) []byte { return le.AppendUint64(body, reader) }

// DecodeWithReader is like Decode for a request with the WatchReader flag, whose body ends with a
// u64 that identifies the user of a proxy's client.
func (w *WatchBody) DecodeWithReader(body []byte, lim *Limits) (reader uint64, err error) {
	end := len(body) - 8
	if end < 0 {
		return 0, ErrTruncated
	}
	return le.Uint64(body[end:]), w.Decode(body[:end], lim)
}

// ChangeType describes what happened to a key. The values are part of the protocol and must not
// change.
type ChangeType uint8

// The change types.
const (
	ChangePut    ChangeType = 1 // created or modified
	ChangeDelete ChangeType = 2
	ChangeExpire ChangeType = 3
	ChangeClear  ChangeType = 4 // the whole database was flushed; the change has no key
	// ChangeSplit reports that the partition was split, so that later changes to some keys occur in
	// the new partition, whose number is in Change.Previous. It has no key, and only prefix watches
	// receive it.
	ChangeSplit ChangeType = 5
)

// Change describes one change to a key. It is encoded as follows:
//
//	 0  u8  type
//	 1  u8  kind of value (see package store)
//	 2  u8  flags: 1 if the value is omitted because of its size, 2 if the old value is
//	 3  u64 At.Index (At is the position just before the change)
//	11  u32 At.Seen
//	15  u64 previous version of the key, or 0 if it did not exist
//	23  u64 expiry time in Unix ms, or 0 if there is none
//	31  u32 length of the key
//	35  u32 length of the value
//	39  u32 length of the old value
//	43  key, value, old value
type Change struct {
	Type     ChangeType
	Kind     uint8
	ValueCut bool
	OldCut   bool
	At       WatchPosition
	Previous uint64
	ExpireAt uint64
	Key      []byte // aliases the frame, as do Value and Old
	Value    []byte
	Old      []byte
}

const (
	changeBytes    = 43
	changeValueCut = 1
	changeOldCut   = 2
)

// Append appends the encoded change to dst.
func (c *Change) Append(dst []byte) []byte {
	var flags uint8
	if c.ValueCut {
		flags |= changeValueCut
	}
	if c.OldCut {
		flags |= changeOldCut
	}
	dst = appendPosition(append(dst, byte(c.Type), c.Kind, flags), c.At)
	dst = le.AppendUint64(le.AppendUint64(dst, c.Previous), c.ExpireAt)
	dst = le.AppendUint32(dst, uint32(len(c.Key)))
	dst = le.AppendUint32(dst, uint32(len(c.Value)))
	dst = le.AppendUint32(dst, uint32(len(c.Old)))
	return append(append(append(dst, c.Key...), c.Value...), c.Old...)
}

// Decode parses the change at the start of b and returns the remaining bytes.
func (c *Change) Decode(b []byte) (rest []byte, err error) {
	if len(b) < changeBytes {
		return nil, ErrTruncated
	}
	*c = Change{
		Type: ChangeType(b[0]), Kind: b[1], ValueCut: b[2]&changeValueCut != 0, OldCut: b[2]&changeOldCut != 0,
		At: decodePosition(b[3:]), Previous: le.Uint64(b[15:]), ExpireAt: le.Uint64(b[23:]),
	}
	// The lengths are widened to uint64 so that their sum cannot overflow.
	key := uint64(le.Uint32(b[31:]))
	value := uint64(le.Uint32(b[35:]))
	old := uint64(le.Uint32(b[39:]))
	if b = b[changeBytes:]; key+value+old > uint64(len(b)) {
		return nil, ErrTruncated
	}
	c.Key = b[:key:key]
	b = b[key:]
	c.Value = b[:value:value]
	b = b[value:]
	c.Old = b[:old:old]
	b = b[old:]
	return b, nil
}

// AppendWatchReply appends the body of a WATCH reply to dst. Each element of changes must be an
// encoded Change.
func AppendWatchReply(dst []byte, next WatchPosition, changes [][]byte) []byte {
	dst = appendPosition(dst, next)
	for _, c := range changes {
		dst = append(dst, c...)
	}
	return dst
}

// DecodeWatchReply parses the body of a WATCH reply. It returns the position to continue from and
// the concatenated changes, which the caller can parse with Change.Decode.
func DecodeWatchReply(body []byte) (next WatchPosition, changes []byte, err error) {
	if len(body) < positionBytes {
		return next, nil, ErrTruncated
	}
	return decodePosition(body), body[positionBytes:], nil
}
