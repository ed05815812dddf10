package wire

// WatchPosition is a place between two changes of a partition: behind all changes of the log entries before
// Index, and behind the first Seen changes of entry Index. Example: entry 7 is a batch that sets a
// and b. {7, 1} is between the two.
type WatchPosition struct {
	Index uint64
	Seen  uint32
}

// Before reports whether p is before q.
func (p WatchPosition) Before(q WatchPosition) bool {
	return p.Index < q.Index || (p.Index == q.Index && p.Seen < q.Seen)
}

// WatchBody is the body of WATCH: a request for the changes of a key, or of a prefix in one
// partition, behind a place.
//
//	 0  u32 partition; only with WatchPrefix
//	 4  u32 how long to wait for the first change, in ms
//	 8  u64 index and
//	16  u32 seen: the place
//	20  u32 the timeline of the place; 0: any
//	24  the key or prefix
//
// The body of the reply is the place behind it (u64 index, u32 seen) and the changes, see Change.
// Its version is the timeline for all places in it.
type WatchBody struct {
	Partition uint32
	WaitMs    uint32
	From      WatchPosition
	Timeline  uint32
	Key       []byte // a view
}

const (
	placeBytes     = 8 + 4
	watchBodyFixed = 4 + 4 + placeBytes + 4
)

func appendPlace(dst []byte, p WatchPosition) []byte {
	return le.AppendUint32(le.AppendUint64(dst, p.Index), p.Seen)
}

func placeAt(b []byte) WatchPosition {
	return WatchPosition{Index: le.Uint64(b), Seen: le.Uint32(b[8:])}
}

// Append appends the body.
func (w *WatchBody) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, w.Partition)
	dst = le.AppendUint32(dst, w.WaitMs)
	dst = le.AppendUint32(appendPlace(dst, w.From), w.Timeline)
	return append(dst, w.Key...)
}

// Decode reads and validates the body.
func (w *WatchBody) Decode(body []byte, lim *Limits) error {
	if len(body) < watchBodyFixed {
		return ErrTruncated
	}
	w.Partition = le.Uint32(body)
	w.WaitMs = le.Uint32(body[4:])
	w.From = placeAt(body[8:])
	w.Timeline = le.Uint32(body[8+placeBytes:])
	w.Key = body[watchBodyFixed:]
	return CheckKey(w.Key, lim)
}

// ChangeType says what has happened to a key. The numbers never change their meaning.
type ChangeType uint8

// The types of changes.
const (
	ChangePut    ChangeType = 1 // created or modified
	ChangeDelete ChangeType = 2
	ChangeExpire ChangeType = 3
	ChangeClear  ChangeType = 4 // all keys of the database were deleted together; there is no key
	// ChangeSplit is only for a prefix, and has no key. The partition with the number in Change.Previous was split
	// off, and has the later changes of some keys.
	ChangeSplit ChangeType = 5
)

// Change is one change of a key.
//
//	 0  u8  type
//	 1  u8  kind of the value, see package store
//	 2  u8  flags: 1 the value is too long and left out, 2 the same for the old value
//	 3  u64 index and
//	11  u32 seen: the place in front of the change
//	15  u64 version of the key before; 0: it did not exist
//	23  u64 expiry, unix ms; 0: none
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
	Key      []byte // a view, like Value and Old
	Value    []byte
	Old      []byte
}

const (
	changeBytes    = 43
	changeValueCut = 1
	changeOldCut   = 2
)

// Append appends the change.
func (c *Change) Append(dst []byte) []byte {
	var flags uint8
	if c.ValueCut {
		flags |= changeValueCut
	}
	if c.OldCut {
		flags |= changeOldCut
	}
	dst = appendPlace(append(dst, byte(c.Type), c.Kind, flags), c.At)
	dst = le.AppendUint64(le.AppendUint64(dst, c.Previous), c.ExpireAt)
	dst = le.AppendUint32(dst, uint32(len(c.Key)))
	dst = le.AppendUint32(dst, uint32(len(c.Value)))
	dst = le.AppendUint32(dst, uint32(len(c.Old)))
	return append(append(append(dst, c.Key...), c.Value...), c.Old...)
}

// Decode reads the change at the start of b, and returns the rest.
func (c *Change) Decode(b []byte) (rest []byte, err error) {
	if len(b) < changeBytes {
		return nil, ErrTruncated
	}
	*c = Change{
		Type: ChangeType(b[0]), Kind: b[1], ValueCut: b[2]&changeValueCut != 0, OldCut: b[2]&changeOldCut != 0,
		At: placeAt(b[3:]), Previous: le.Uint64(b[15:]), ExpireAt: le.Uint64(b[23:]),
	}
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

// AppendWatchReply appends the body of the reply to WATCH.
func AppendWatchReply(dst []byte, next WatchPosition, changes [][]byte) []byte {
	dst = appendPlace(dst, next)
	for _, c := range changes {
		dst = append(dst, c...)
	}
	return dst
}

// DecodeWatchReply returns the place behind the reply, and the changes, one behind the other.
func DecodeWatchReply(body []byte) (next WatchPosition, changes []byte, err error) {
	if len(body) < placeBytes {
		return next, nil, ErrTruncated
	}
	return placeAt(body), body[placeBytes:], nil
}
