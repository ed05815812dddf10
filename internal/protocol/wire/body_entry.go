package wire

import "github.com/prakashpandey/vegadb/internal/base/database"

// This file encodes and decodes the bodies of the single-key operations. Fields in brackets are
// present only if the corresponding operation flag is set. The last field has no length prefix,
// because it extends to the end of the body.
//
//	GET, PERSIST   key
//	PUT            u32 key length | [u64 expiry] | [u64 version] | key | value
//	DELETE         [u64 version] | key
//	INCREMENT      i64 delta | [u64 expiry] | key
//	EXPIRE         u64 expiry | key

// Bytes is the type constraint for keys and values.
type Bytes interface{ ~string | ~[]byte }

// maxTTL is the longest allowed time to live, in milliseconds (about 146 million years). The limit
// ensures that adding a TTL to the current time cannot overflow.
const maxTTL = 1<<62 - 1

// CheckKey returns ErrKeyTooLarge if key exceeds the size limit, and ErrReservedKey if it is a
// staging key, an internal key under which a large value is assembled. It also serves as the
// decoder for GET and PERSIST, whose body is just the key.
func CheckKey(key []byte, lim *Limits) error {
	if uint64(len(key)) > uint64(lim.MaxKey) {
		return ErrKeyTooLarge
	}
	if database.IsStaging(key) {
		return ErrReservedKey
	}
	return nil
}

// ErrReservedKey is returned for a key in the range reserved for database.StagingKeys. It must not
// be modified.
var ErrReservedKey = &Error{InvalidArgument, "the key's prefix is reserved for values that are being restored"}

// EntryMeta holds the metadata of an entry. If a GET request sets GetMeta, the reply body starts
// with an EntryMeta.
type EntryMeta struct {
	RemainingMs int64  `json:"remaining_ms"` // time to live by the server's clock, or -1 if it never expires
	ExpireAt    uint64 `json:"expire_at"`    // in Unix ms, or 0 if it never expires
	ValueLen    uint64 `json:"value_len"`    // in bytes
}

// EntryMetaSize is the encoded size of EntryMeta.
const EntryMetaSize = 24

// Append appends the encoded metadata to dst.
func (m *EntryMeta) Append(dst []byte) []byte {
	dst = le.AppendUint64(dst, uint64(m.RemainingMs))
	dst = le.AppendUint64(dst, m.ExpireAt)
	return le.AppendUint64(dst, m.ValueLen)
}

// Decode parses the metadata at the start of a GET reply body, and returns the value that follows
// it. The value is empty if the request set GetNoValue.
func (m *EntryMeta) Decode(body []byte) (value []byte, err error) {
	if len(body) < EntryMetaSize {
		return nil, ErrTruncated
	}
	m.RemainingMs = int64(le.Uint64(body))
	m.ExpireAt = le.Uint64(body[8:])
	m.ValueLen = le.Uint64(body[16:])
	return body[EntryMetaSize:], nil
}

// PutBody is the body of a PUT request.
type PutBody struct {
	Key, Value []byte
	Expiry     uint64 // a TTL in ms with WriteTTL, or a time in Unix ms with WriteExpireAt
	IfVersion  uint64 // used only with WriteIfVersion
}

// AppendPut appends the body of a PUT request to dst. flags determines whether expiry and ifVersion
// are included.
func AppendPut[K, V Bytes](dst []byte, flags uint8, key K, value V, expiry, ifVersion uint64) []byte {
	dst = le.AppendUint32(dst, uint32(len(key)))
	if flags&(WriteTTL|WriteExpireAt) != 0 {
		dst = le.AppendUint64(dst, expiry)
	}
	if flags&WriteIfVersion != 0 {
		dst = le.AppendUint64(dst, ifVersion)
	}
	dst = append(dst, key...)
	return append(dst, value...)
}

// Decode parses and validates body. Key and Value alias body.
func (p *PutBody) Decode(flags uint8, body []byte, lim *Limits) error {
	const conditions = WriteIfAbsent | WriteIfPresent | WriteIfVersion
	const expiries = WriteTTL | WriteExpireAt | WriteKeepTTL
	const invalidWithDump = WriteIfPresent | WriteIfVersion | WriteKeepTTL | WriteReturnOld
	conflictsWithDump := flags&WriteDumped != 0 && flags&invalidWithDump != 0
	if severalBits(flags&conditions) || severalBits(flags&expiries) || conflictsWithDump {
		return ErrConflict
	}
	if len(body) < 4 {
		return ErrTruncated
	}
	keyLen := le.Uint32(body)
	body = body[4:]
	if keyLen > lim.MaxKey {
		return ErrKeyTooLarge
	}
	var err error
	p.Expiry, body, err = takeExpiry(flags, body)
	if err != nil {
		return err
	}
	p.IfVersion, body, err = takeIf(flags&WriteIfVersion != 0, body)
	if err != nil {
		return err
	}
	if uint64(len(body)) < uint64(keyLen) {
		return ErrTruncated
	}
	p.Key = body[:keyLen:keyLen]
	p.Value = body[keyLen:]
	if uint64(len(p.Value)) > uint64(lim.MaxValue) {
		return ErrValueTooLarge
	}
	return CheckKey(p.Key, lim)
}

// DeleteBody is the body of a DELETE request.
type DeleteBody struct {
	Key       []byte
	IfVersion uint64 // used only with WriteIfVersion
}

// AppendDelete appends the body of a DELETE request to dst.
func AppendDelete[K Bytes](dst []byte, flags uint8, key K, ifVersion uint64) []byte {
	if flags&WriteIfVersion != 0 {
		dst = le.AppendUint64(dst, ifVersion)
	}
	return append(dst, key...)
}

// Decode parses and validates body. Key aliases body.
func (d *DeleteBody) Decode(flags uint8, body []byte, lim *Limits) (err error) {
	d.IfVersion, body, err = takeIf(flags&WriteIfVersion != 0, body)
	if err != nil {
		return err
	}
	d.Key = body
	return CheckKey(body, lim)
}

// IncrementBody is the body of an INCREMENT request.
type IncrementBody struct {
	Key    []byte
	Delta  int64
	Expiry uint64 // as in PutBody; used only if the increment creates the entry
}

// AppendIncrement appends the body of an INCREMENT request to dst.
func AppendIncrement[K Bytes](dst []byte, flags uint8, key K, delta int64, expiry uint64) []byte {
	dst = le.AppendUint64(dst, uint64(delta))
	if flags&(WriteTTL|WriteExpireAt) != 0 {
		dst = le.AppendUint64(dst, expiry)
	}
	return append(dst, key...)
}

// Decode parses and validates body. Key aliases body.
func (i *IncrementBody) Decode(flags uint8, body []byte, lim *Limits) error {
	if severalBits(flags & (WriteTTL | WriteExpireAt)) {
		return ErrConflict
	}
	delta, body, err := takeIf(true, body)
	if err != nil {
		return err
	}
	i.Delta = int64(delta)
	i.Expiry, body, err = takeExpiry(flags, body)
	if err != nil {
		return err
	}
	i.Key = body
	return CheckKey(body, lim)
}

// ExpireBody is the body of an EXPIRE request.
type ExpireBody struct {
	Key    []byte
	Expiry uint64 // as in PutBody
}

// AppendExpire appends the body of an EXPIRE request to dst.
func AppendExpire[K Bytes](dst []byte, key K, expiry uint64) []byte {
	dst = le.AppendUint64(dst, expiry)
	return append(dst, key...)
}

// Decode parses and validates body. Key aliases body.
func (e *ExpireBody) Decode(flags uint8, body []byte, lim *Limits) error {
	const conditions = ExpireIfNone | ExpireIfSome | ExpireIfLater | ExpireIfEarlier
	expiryFlags := flags & (WriteTTL | WriteExpireAt)
	if expiryFlags == 0 || severalBits(expiryFlags) {
		return ErrNeedsExpiry
	}
	if severalBits(flags & conditions) {
		return ErrConflict
	}
	var err error
	e.Expiry, body, err = takeExpiry(flags, body)
	if err != nil {
		return err
	}
	e.Key = body
	return CheckKey(body, lim)
}

// KeyOf extracts the key from the body of a GET, PUT, DELETE, INCREMENT, EXPIRE or PERSIST request,
// so that the request can be routed. It does not validate the body, and the key aliases it. KeyOf
// returns nil for any other operation, or if the body is too short.
func KeyOf(op Op, opFlags uint8, body []byte) []byte {
	// Add up the sizes of the fields that precede the key; see the layouts at the top of this file.
	var keyStart uint64
	keyLen := uint64(len(body))
	switch op {
	case OpGet, OpPersist:
	case OpPut:
		if len(body) < 4 {
			return nil
		}
		keyStart = 4
		keyLen = uint64(le.Uint32(body))
		fallthrough
	case OpDelete:
		if opFlags&WriteIfVersion != 0 {
			keyStart += 8
		}
	case OpIncrement:
		keyStart = 8
	case OpExpire:
	default:
		return nil
	}
	mayHaveExpiry := op == OpPut || op == OpIncrement || op == OpExpire
	if mayHaveExpiry && opFlags&(WriteTTL|WriteExpireAt) != 0 {
		keyStart += 8
	}
	size := uint64(len(body))
	if op != OpPut {
		// The key is the rest of the body. max avoids an underflow if the body is too short.
		keyLen = max(size, keyStart) - keyStart
	}
	if keyStart+keyLen > size {
		return nil
	}
	return body[keyStart : keyStart+keyLen : keyStart+keyLen]
}

// AppendInt appends the body of an INCREMENT or COUNT reply to dst.
func AppendInt(dst []byte, n int64) []byte { return le.AppendUint64(dst, uint64(n)) }

// DecodeInt parses the body of an INCREMENT or COUNT reply.
func DecodeInt(body []byte) (int64, error) {
	if len(body) != 8 {
		return 0, ErrTruncated
	}
	return int64(le.Uint64(body)), nil
}

// AppendOld appends the reply body for a write that set WriteReturnOld. The body consists of one
// byte, which is 1 if the entry existed and 0 otherwise, followed by the old value.
func AppendOld(dst []byte, existed bool, value []byte) []byte {
	if !existed {
		return append(dst, 0)
	}
	dst = append(dst, 1)
	return append(dst, value...)
}

// DecodeOld parses a body written by AppendOld. value aliases body.
func DecodeOld(body []byte) (existed bool, value []byte, err error) {
	if len(body) < 1 || body[0] > 1 || (body[0] == 0 && len(body) > 1) {
		return false, nil, ErrTruncated
	}
	return body[0] == 1, body[1:], nil
}

// takeIf consumes a u64 from b if present is true. It returns the number, or 0 if present is false,
// and the remaining bytes.
func takeIf(present bool, b []byte) (uint64, []byte, error) {
	if !present {
		return 0, b, nil
	}
	if len(b) < 8 {
		return 0, nil, ErrTruncated
	}
	return le.Uint64(b), b[8:], nil
}

// takeExpiry consumes the expiry from b if flags indicate that there is one. It rejects an expiry
// of 0, whose meaning would be ambiguous, but allows a time in the past.
func takeExpiry(flags uint8, b []byte) (uint64, []byte, error) {
	if flags&(WriteTTL|WriteExpireAt) == 0 {
		return 0, b, nil
	}
	expiry, b, err := takeIf(true, b)
	if err != nil {
		return 0, nil, err
	}
	if expiry == 0 || int64(expiry) < 0 || (flags&WriteTTL != 0 && expiry > maxTTL) {
		return 0, nil, ErrBadExpiry
	}
	return expiry, b, nil
}

// severalBits reports whether more than one bit is set.
func severalBits(b uint8) bool { return b&(b-1) != 0 }

// AppendDatabase appends the body of a COUNT or FLUSH request for database db, which may be
// database.All. The number is a u8 below database.Low, and otherwise a u16. Servers without high
// databases reject the longer form, so they can never mistake it for another database.
func AppendDatabase(dst []byte, db int) []byte {
	switch {
	case db == database.All:
		return dst
	case db < database.Low:
		return append(dst, byte(db))
	}
	return le.AppendUint16(dst, uint16(db))
}

// DecodeDatabase is the inverse of AppendDatabase.
func DecodeDatabase(body []byte) (db int, err error) {
	switch {
	case len(body) == 0:
		return database.All, nil
	case len(body) == 2 && le.Uint16(body) >= database.Low:
		return int(le.Uint16(body)), nil
	case len(body) > 1:
		return 0, ErrTrailing
	case body[0] >= database.Low:
		return 0, ErrNoDatabase
	}
	return int(body[0]), nil
}

// CheckEmpty returns ErrTrailing unless body is empty. It validates STATS, TOPOLOGY and SNAPSHOT
// requests, which have no body.
func CheckEmpty(body []byte) error {
	if len(body) != 0 {
		return ErrTrailing
	}
	return nil
}
