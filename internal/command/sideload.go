package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Ops for values that are too large for the log. Package sideload describes them.

// AppendLend appends an op that changes nothing. It tells recovery that the sideloaded value with
// this number is the current value of key. The entry needs SetSideload.
func AppendLend(dst, key []byte, number uint64) []byte {
	return appendNumber(appendKey(dst, opLend, 0, key), int64(number))
}

// AppendTake appends an op that replaces key by a sideloaded value, which the table must have been
// offered (store.Table.Offer). The entry needs SetSideload.
func AppendTake(dst, key []byte, kind uint8, number uint64, expireAt int64) []byte {
	dst = appendExpiry(appendKey(dst, opTake, expiryFlag(expireAt), key), expireAt)
	return appendNumber(append(dst, kind), int64(number))
}

// SetSideload marks an entry that may contain AppendLend or AppendTake.
func SetSideload(entry []byte) { entry[offFlags] |= entrySideload }

// Sideload is an op of AppendLend or AppendTake.
type Sideload struct {
	Number uint64
	Key    []byte // a view into the entry
	Lend   bool
}

// Sideloads returns these ops of an entry. An invalid entry has none.
func Sideloads(entry []byte) (all []Sideload) {
	if !hasFlag(entry, entrySideload) {
		return nil
	}
	err := eachOp(nil, entry, func(o *op) {
		if o.code == opLend || o.code == opTake {
			all = append(all, Sideload{uint64(o.delta), o.key, o.code == opLend})
		}
	})
	if err != nil {
		return nil
	}
	return all
}

// take executes opTake.
func (a *Applier) take(s *store.Stripe, h uint64) {
	o := &a.op
	if !s.PutOffered(h, o.key, uint64(o.delta), store.Meta{Version: a.index, ExpireAt: o.expireAt, Kind: o.kind}) {
		a.result.Status = wire.InvalidArgument
	}
	a.emitChange(o.expireAt)
}
