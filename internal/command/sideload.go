package command

import (
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file defines the log operations (ops) for sideloaded values. Such a value is a large
// collection that moves between the partitions of a standalone node. It is stored outside the log,
// and entries refer to it by number, so that the move takes constant time. For example, RENAME a b
// is logged as:
//
//	partition of a    lend a as 7, delete a
//	partition of b    take 7 as b
//
// The lend op associates the number with the key's current value, which lets crash recovery
// reconstruct that value by replaying the source partition. The take op stores the numbered value
// at a key. Package sideload describes the mechanism.

// AppendLend appends an op that changes no data, but tells recovery that the sideloaded value with
// the given number is the current value of key. The caller must call SetSideload on the entry.
func AppendLend(dst, key []byte, number uint64) []byte {
	return appendNumber(appendKey(dst, opLend, 0, key), int64(number))
}

// AppendTake appends an op that sets key to a sideloaded value of the given kind (data type).
// expireAt is in Unix milliseconds, or 0 for no expiry. Before the op is applied, the value must
// have been registered under its number with store.Table.Offer. The caller must call SetSideload on
// the entry.
func AppendTake(dst, key []byte, kind uint8, number uint64, expireAt int64) []byte {
	dst = appendExpiry(appendKey(dst, opTake, expiryFlag(expireAt), key), expireAt)
	return appendNumber(append(dst, kind), int64(number))
}

// SetSideload flags an entry as possibly containing ops added by AppendLend or AppendTake. The flag
// lets Sideloads skip all other entries without decoding them.
func SetSideload(entry []byte) { entry[offFlags] |= entrySideload }

// Sideload is a decoded lend or take op.
type Sideload struct {
	Number uint64
	Key    []byte // aliases the entry
	Lend   bool
}

// Sideloads returns the lend and take ops in an entry. It returns nil if the entry is invalid.
func Sideloads(entry []byte) (sideloads []Sideload) {
	if !hasFlag(entry, entrySideload) {
		return nil
	}
	err := eachOp(nil, entry, func(o *op) {
		if o.code == opLend || o.code == opTake {
			sideloads = append(sideloads, Sideload{uint64(o.delta), o.key, o.code == opLend})
		}
	})
	if err != nil {
		return nil
	}
	return sideloads
}

// take executes the take op in a.op, whose delta field holds the value's number. s is the locked
// shard of the table that holds the op's key, and h is the key's hash. The result is
// InvalidArgument if no value is registered under that number.
func (a *Applier) take(s *store.Stripe, h uint64) {
	o := &a.op
	if !s.PutOffered(h, o.key, uint64(o.delta), store.Meta{Version: a.index, ExpireAt: o.expireAt, Kind: o.kind}) {
		a.result.Status = wire.InvalidArgument
	}
	a.emitChange(o.expireAt)
}
