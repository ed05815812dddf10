package remote

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A value that changes its partition, as in RENAME, goes whole into the log of the new one. Several limits
// apply on its way, and the client gets the same error from all of them.

// LargeMoveBytes is the size from which values that change their partition are taken for the reason why a
// request exceeds a limit.
const LargeMoveBytes = 1 << 20

// ErrValueTooLarge refuses a request that would move a large value. It is shared, so never change it.
var ErrValueTooLarge = resp.Err("a value is too large to change its partition, and nothing was written; " +
	"give the keys of the request a common hash tag, as in {a}from and {a}to")

// Move returns the entry that stores a value in another partition, or ErrValueTooLarge. It does not call
// encode for a value above maxValueBytes, because that would take seconds.
func (v *View) Move(value *store.Entry, encode func() []byte) ([]byte, error) {
	if value.Bytes() > maxValueBytes {
		return nil, ErrValueTooLarge
	}
	entry := encode()
	if limit := v.client.data.Node.Transactions().MaxRecordBytes(); limit > 0 && int64(len(entry)) > limit {
		return nil, ErrValueTooLarge
	}
	v.movedBytes += len(entry)
	return entry, nil
}

// blameMoves converts the error of a commit whose values fit into a record only one at a time.
func (v *View) blameMoves(err error) error {
	refusal, refused := errors.AsType[*wire.Error](err)
	if refused && refusal.Status == wire.TooLarge && v.movedBytes >= LargeMoveBytes {
		return ErrValueTooLarge
	}
	return err
}
