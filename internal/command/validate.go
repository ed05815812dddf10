package command

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A write may store only keys and values that the native protocol can carry. Otherwise a backup could
// not be restored. The checks come before the log.

// Errors of Validate. They are shared, so never change them.
var (
	errKeyTooLarge   = resp.Err("the key is longer than 512 KiB")
	errValueTooLarge = resp.Err("a value or element is longer than max-value-bytes")
	errExpands       = resp.Err(
		"the payload expands by more than max-value-bytes; add the elements in pieces")
)

// Validate checks a request that has passed Resolve, with stored keys, before it is executed. maxValue is
// the setting max-value-bytes. The error is an *resp.Error.
func (s *Spec) Validate(args [][]byte, maxValue int64) error {
	if s.Check != nil {
		if err := s.Check(args); err != nil {
			return err
		}
	}
	if s.Flags&FlagWrite == 0 {
		return nil
	}
	short := int(min(maxValue, wire.MaxKeyBytes))
	for i, arg := range args {
		if len(arg) <= short {
			continue
		}
		if err := s.checkLong(args, i, maxValue); err != nil {
			return err
		}
	}
	if s.CheckSize != nil {
		return s.CheckSize(args, maxValue)
	}
	return nil
}

// checkLong checks the length of args[i].
func (s *Spec) checkLong(args [][]byte, i int, maxValue int64) error {
	if s.MayBeLong != nil && s.MayBeLong(i) {
		return nil
	}
	keys := s.KeysOf(args)
	for k := range keys.Len() {
		if keys.Place(k) == i {
			return CheckKey(args[i])
		}
	}
	if int64(len(args[i])) > maxValue {
		return errValueTooLarge
	}
	return nil
}

// CheckKey returns an *resp.Error if a stored key is too long to be created. The prefix of its database
// does not count, because SWAPDB changes it.
func CheckKey(stored []byte) error {
	if len(stored) <= wire.MaxKeyBytes {
		return nil
	}
	if _, key := database.Split(stored); len(key) > wire.MaxKeyBytes {
		return errKeyTooLarge
	}
	return nil
}

// CheckValue returns an *resp.Error if a string or an element of v is longer than maxValue.
func CheckValue(v *rdb.Value, maxValue int64) error {
	if int64(v.Longest()) > maxValue {
		return errValueTooLarge
	}
	return nil
}

// leastExpansion is by how many bytes a payload may always expand: a collection may be larger than
// max-value-bytes.
const leastExpansion = 16 << 20

// CheckPayload is CheckValue for a payload of DUMP. It also refuses a payload that would need too much
// memory without its compression. It leaves a damaged payload to RESTORE.
func CheckPayload(payload []byte, maxValue int64) error {
	switch size := rdb.ExpandedSize(payload); {
	case size <= maxValue:
		return nil
	case size-int64(len(payload)) > max(maxValue, leastExpansion):
		return errExpands
	}
	v, err := new(rdb.Restorer).RestoreAtMost(payload, len(payload)+leastExpansion/partBytes)
	switch {
	case errors.Is(err, rdb.ErrTooManyParts):
		return errExpands
	case err != nil:
		return nil
	}
	return CheckValue(v, maxValue)
}
