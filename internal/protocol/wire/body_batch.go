package wire

import "math"

// The bodies of GETBATCH and WRITEBATCH requests and replies all consist of a u32 count followed by
// that many items. To encode one, record start := len(dst), call BeginBatch, append the items, and
// then call FinishBatch(dst, start, n).

// BeginBatch appends a placeholder for the item count, which FinishBatch fills in.
func BeginBatch(dst []byte) []byte { return append(dst, 0, 0, 0, 0) }

// FinishBatch fills in the item count of the batch that starts at dst[start:].
func FinishBatch(dst []byte, start, items int) { le.PutUint32(dst[start:], uint32(items)) }

// Keys iterates over the keys in a GETBATCH request.
type Keys struct{ list }

// Decode prepares k to iterate over the body of a GETBATCH request.
func (k *Keys) Decode(body []byte, lim *Limits) error { return k.begin(body, 4, lim.MaxBatch) }

// Next returns the next key, which aliases the body. ok is false when there are no more keys or an
// error has occurred.
func (k *Keys) Next(lim *Limits) (key []byte, ok bool, err error) { return k.nextBytes(lim.MaxKey) }

// WriteItem is one write in a WRITEBATCH request. It is a PUT, DELETE, INCREMENT, EXPIRE or
// PERSIST, with the same flags and body as when it is sent as a request of its own.
type WriteItem struct {
	Op      Op
	OpFlags uint8
	Body    []byte // aliases the frame
}

// writeItemHeader is the size of an item's header, which consists of a u8 operation, u8 flags, a
// u16 zero and a u32 length.
const writeItemHeader = 8

// BeginWriteItem appends an item header to dst. The caller must then append the operation's body
// and call FinishWriteItem, passing the length that dst had before this call.
func BeginWriteItem(dst []byte, op Op, opFlags uint8) []byte {
	return append(dst, byte(op), opFlags, 0, 0, 0, 0, 0, 0)
}

// FinishWriteItem fills in the length of the item that starts at dst[start:].
func FinishWriteItem(dst []byte, start int) {
	le.PutUint32(dst[start+4:], uint32(len(dst)-start-writeItemHeader))
}

// WriteItems iterates over the items in a WRITEBATCH request.
type WriteItems struct{ list }

// Decode prepares w to iterate over the body of a WRITEBATCH request.
func (w *WriteItems) Decode(body []byte, lim *Limits) error {
	return w.begin(body, writeItemHeader, lim.MaxBatch)
}

// Next decodes the next item into item. ok is false when there are no more items or an error has
// occurred. Next does not validate the item's body, which is left to the decoder for its operation.
func (w *WriteItems) Next(item *WriteItem) (ok bool, err error) {
	if !w.has(writeItemHeader) {
		return false, w.end()
	}
	item.Op = Op(w.rest[0])
	item.OpFlags = w.rest[1]
	n := le.Uint32(w.rest[4:])
	switch item.Op {
	case OpPut, OpDelete, OpIncrement, OpExpire, OpPersist:
	default:
		return false, w.fail(ErrNotAWrite)
	}
	// Reject flags that the operation does not define. The two reserved bytes must be zero.
	if item.OpFlags&^ops[item.Op].flags != 0 || w.rest[2]|w.rest[3] != 0 {
		return false, w.fail(ErrUnknownOpFlag)
	}
	item.Body, err = w.take(writeItemHeader, uint64(n))
	return err == nil, err
}

// KeyOfItem returns the key of an encoded write item, or nil if the item is malformed. The key
// aliases item.
func KeyOfItem(item []byte) []byte {
	if len(item) < writeItemHeader {
		return nil
	}
	return KeyOf(Op(item[0]), item[1], item[writeItemHeader:])
}

// AppendItemWithKeyPrefix appends a copy of item to dst, with prefix inserted in front of its key.
// item must be a valid encoded write item.
func AppendItemWithKeyPrefix(dst, item []byte, prefix string) []byte {
	key := KeyOfItem(item)
	keyStart := len(item) - len(key) // except in a PUT, the key comes last
	isPut := Op(item[0]) == OpPut
	// In a PUT, the key follows the fixed fields. Measure them by encoding a PUT with an empty key
	// and value.
	if isPut {
		keyStart = len(AppendPut(make([]byte, writeItemHeader, 32), item[1], "", "", 0, 0))
	}
	start := len(dst)
	dst = append(dst, item[:keyStart]...)
	dst = append(dst, prefix...)
	dst = append(dst, item[keyStart:]...)
	if isPut {
		// A PUT body starts with the key's length, which has changed.
		le.PutUint32(dst[start+writeItemHeader:], uint32(len(prefix)+len(key)))
	}
	FinishWriteItem(dst, start)
	return dst
}

// ItemResult is the result of one item in a GETBATCH or WRITEBATCH. It has the same contents as the
// reply to the equivalent single request.
type ItemResult struct {
	Status  Status
	Version uint64
	// Body aliases the frame. It is empty if Status is an error (above 15) rather than an ordinary
	// outcome such as NotFound.
	Body []byte
}

// itemResultHeader is the size of a result's header, which consists of a u16 status, a u16 zero, a
// u32 length and a u64 version.
const itemResultHeader = 16

// AppendItem appends one item result to a batch reply.
func AppendItem(dst []byte, status Status, version uint64, body []byte) []byte {
	dst = append(dst, byte(status), byte(status>>8), 0, 0)
	dst = le.AppendUint32(dst, uint32(len(body)))
	dst = le.AppendUint64(dst, version)
	return append(dst, body...)
}

// ItemResults iterates over the items of a batch reply.
type ItemResults struct{ list }

// Decode prepares r to iterate over the body of a batch reply.
func (r *ItemResults) Decode(body []byte) error {
	return r.begin(body, itemResultHeader, math.MaxUint32)
}

// Next decodes the next result into item. ok is false when there are no more results or an error
// has occurred.
func (r *ItemResults) Next(item *ItemResult) (ok bool, err error) {
	if !r.has(itemResultHeader) {
		return false, r.end()
	}
	item.Status = Status(le.Uint16(r.rest))
	n := le.Uint32(r.rest[4:])
	item.Version = le.Uint64(r.rest[8:])
	item.Body, err = r.take(itemResultHeader, uint64(n))
	return err == nil, err
}
