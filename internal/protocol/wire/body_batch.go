package wire

import "math"

// A batch is a count (u32), followed by that many items, in requests and in replies. To write a batch:
// start := len(dst); dst = BeginBatch(dst); append items; FinishBatch(dst, start, n).

// BeginBatch appends a count of 0, which FinishBatch replaces.
func BeginBatch(dst []byte) []byte { return append(dst, 0, 0, 0, 0) }

// FinishBatch writes the count of the batch that starts at dst[start:].
func FinishBatch(dst []byte, start, items int) { le.PutUint32(dst[start:], uint32(items)) }

// Keys iterates over the keys of a GETBATCH.
type Keys struct{ list }

// Decode starts the iteration over the body of a GETBATCH.
func (k *Keys) Decode(body []byte, lim *Limits) error { return k.begin(body, 4, lim.MaxBatch) }

// Next returns the next key, as a view. ok is false after the last key and after an error.
func (k *Keys) Next(lim *Limits) (key []byte, ok bool, err error) { return k.nextBytes(lim.MaxKey) }

// WriteItem is one item of a WRITEBATCH: a PUT, DELETE, INCREMENT, EXPIRE or PERSIST with the same flags
// and body as in a single request.
type WriteItem struct {
	Op      Op
	OpFlags uint8
	Body    []byte // a view
}

// writeItemHeader is u8 op, u8 flags, u16 zero, u32 length.
const writeItemHeader = 8

// BeginWriteItem appends the header of an item. Then append the operation's body, and call FinishWriteItem
// with the length that dst had before BeginWriteItem.
func BeginWriteItem(dst []byte, op Op, opFlags uint8) []byte {
	return append(dst, byte(op), opFlags, 0, 0, 0, 0, 0, 0)
}

// FinishWriteItem writes the length of the item that starts at dst[start:].
func FinishWriteItem(dst []byte, start int) {
	le.PutUint32(dst[start+4:], uint32(len(dst)-start-writeItemHeader))
}

// WriteItems iterates over the items of a WRITEBATCH.
type WriteItems struct{ list }

// Decode starts the iteration over the body of a WRITEBATCH.
func (w *WriteItems) Decode(body []byte, lim *Limits) error {
	return w.begin(body, writeItemHeader, lim.MaxBatch)
}

// Next reads the next item into item. ok is false after the last item and after an error. The decoder of
// the item's operation validates the item's body.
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
	if item.OpFlags&^ops[item.Op].flags != 0 || w.rest[2]|w.rest[3] != 0 {
		return false, w.fail(ErrUnknownOpFlag)
	}
	item.Body, err = w.take(writeItemHeader, uint64(n))
	return err == nil, err
}

// KeyOfItem returns the key of an encoded item as a view, or nil if the item is malformed.
func KeyOfItem(item []byte) []byte {
	if len(item) < writeItemHeader {
		return nil
	}
	return KeyOf(Op(item[0]), item[1], item[writeItemHeader:])
}

// AppendItemWithKeyPrefix appends a copy of a valid write item whose key begins with a prefix.
func AppendItemWithKeyPrefix(dst, item []byte, prefix string) []byte {
	key := KeyOfItem(item)
	keyStart := len(item) - len(key) // the key is the end of all bodies but that of PUT
	isPut := Op(item[0]) == OpPut
	if isPut { // there it follows the fields that an item without key and value has
		keyStart = len(AppendPut(make([]byte, writeItemHeader, 32), item[1], "", "", 0, 0))
	}
	start := len(dst)
	dst = append(dst, item[:keyStart]...)
	dst = append(dst, prefix...)
	dst = append(dst, item[keyStart:]...)
	if isPut {
		le.PutUint32(dst[start+writeItemHeader:], uint32(len(prefix)+len(key)))
	}
	FinishWriteItem(dst, start)
	return dst
}

// ItemResult is one item of the reply to GETBATCH or WRITEBATCH. It has the same content as the reply to a
// single request.
type ItemResult struct {
	Status  Status
	Version uint64
	Body    []byte // a view; empty if the status is above 15
}

// itemResultHeader is u16 status, u16 zero, u32 length, u64 version.
const itemResultHeader = 16

// AppendItem appends one item of a batch's reply.
func AppendItem(dst []byte, status Status, version uint64, body []byte) []byte {
	dst = append(dst, byte(status), byte(status>>8), 0, 0)
	dst = le.AppendUint32(dst, uint32(len(body)))
	dst = le.AppendUint64(dst, version)
	return append(dst, body...)
}

// ItemResults iterates over the items of a batch reply.
type ItemResults struct{ list }

// Decode starts the iteration over the body of a batch reply.
func (r *ItemResults) Decode(body []byte) error {
	return r.begin(body, itemResultHeader, math.MaxUint32)
}

// Next reads the next item into item. ok is false after the last item and after an error.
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
