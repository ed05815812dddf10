package remote

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// When a command such as RENAME moves a value to another partition, the entire value is written to
// that partition's log. A large value can exceed any of several limits along the way. The code in
// this file ensures that the client sees the same error in every case.

// LargeMoveBytes is the threshold for attributing a failure to moved values. If a request exceeds a
// limit and moves at least this many bytes between partitions, it fails with ErrValueTooLarge.
const LargeMoveBytes = 1 << 20

// ErrValueTooLarge is returned for a request that would move too large a value between partitions.
// It is shared and must not be modified.
var ErrValueTooLarge = resp.Err("a value is too large to move to another partition, and nothing was " +
	"written; give the keys of the request a common hash tag, as in {a}from and {a}to")

// Move calls encode to build the log entry that stores value in another partition. It returns
// ErrValueTooLarge if the entry would not fit in a log record. A value larger than maxValueBytes is
// rejected without calling encode, which would take seconds.
func (v *View) Move(value *store.Entry, encode func() []byte) ([]byte, error) {
	if value.Bytes() > maxValueBytes {
		return nil, ErrValueTooLarge
	}
	entry := encode()
	if limit := v.client.data.Set.MaxEntryBytes(); limit > 0 && int64(len(entry)) > limit {
		return nil, ErrValueTooLarge
	}
	v.movedBytes += len(entry)
	return entry, nil
}

// translateTooLarge converts a commit's TooLarge error to ErrValueTooLarge if moved values are the
// likely cause. This happens when each value fits in a log record but their total does not.
func (v *View) translateTooLarge(err error) error {
	wireErr, ok := errors.AsType[*wire.Error](err)
	if ok && wireErr.Status == wire.TooLarge && v.movedBytes >= LargeMoveBytes {
		return ErrValueTooLarge
	}
	return err
}
