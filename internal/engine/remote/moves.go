package remote

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// If a value changes its partition, as in RENAME, all of it goes into the log of the new partition. It can exceed
// several limits on the way there. The client gets the same error from all of them.

// If a request exceeds a limit and moves at least LargeMoveBytes to other partitions, its error is
// ErrValueTooLarge.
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
	if limit := v.client.data.Node.Transactions().MaxRecordBytes; limit > 0 && int64(len(entry)) > limit {
		return nil, ErrValueTooLarge
	}
	v.movedBytes += len(entry)
	return entry, nil
}

// blameMoves converts the error of a commit whose moved values each fit into a log record, but not together.
func (v *View) blameMoves(err error) error {
	refusal, refused := errors.AsType[*wire.Error](err)
	if refused && refusal.Status == wire.TooLarge && v.movedBytes >= LargeMoveBytes {
		return ErrValueTooLarge
	}
	return err
}
