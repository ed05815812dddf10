package command

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file validates writes before they are logged. A write may store only keys and values that
// the native protocol can carry, because a backup that contained anything larger could not be
// restored.

// These errors are returned by Validate. They are shared and must not be modified.
var (
	errKeyTooLarge   = resp.Err("the key is longer than 512 KiB; the command was not executed")
	errValueTooLarge = resp.Err("a value or element is longer than max-value-bytes; the command was not executed")
	errExpands       = resp.Err(
		"the payload expands by more than max-value-bytes; add the elements in pieces")
)

// Validate checks a request before it is executed. The request must have passed Resolve, and its
// keys must be in their stored form, with the database prefix. maxValue is the value of the
// max-value-bytes setting. Any error is a *resp.Error.
func (s *Spec) Validate(args [][]byte, maxValue int64) error {
	if s.Check != nil {
		if err := s.Check(args); err != nil {
			return err
		}
	}
	if s.Flags&FlagWrite == 0 {
		return nil
	}
	// An argument of at most this length is valid as either a key or a value.
	alwaysAllowed := int(min(maxValue, wire.MaxKeyBytes))
	for i := range args {
		if len(args[i]) <= alwaysAllowed {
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

// checkLong checks a long argument, args[i], against the size limit for keys or for values,
// whichever applies.
func (s *Spec) checkLong(args [][]byte, i int, maxValue int64) error {
	if s.MayBeLong != nil && s.MayBeLong(i) {
		return nil
	}
	keys := s.KeysOf(args)
	for k := range keys.Len() {
		if keys.Position(k) == i {
			return CheckKey(args[i])
		}
	}
	if int64(len(args[i])) > maxValue {
		return errValueTooLarge
	}
	return nil
}

// CheckKey returns a *resp.Error if a stored key is too long to be created. The database prefix
// does not count toward the length, because SWAPDB can change it.
func CheckKey(stored []byte) error {
	if len(stored) <= wire.MaxKeyBytes {
		return nil
	}
	if _, key := database.Split(stored); len(key) > wire.MaxKeyBytes {
		return errKeyTooLarge
	}
	return nil
}

// CheckValue returns a *resp.Error if v's string, or any of its elements, is longer than maxValue.
func CheckValue(v *rdb.Value, maxValue int64) error {
	if int64(v.Longest()) > maxValue {
		return errValueTooLarge
	}
	return nil
}

// minExpansionLimit is the number of bytes by which a payload may always expand when it is
// decompressed, even if max-value-bytes is lower. That setting limits individual elements, so a
// collection may legitimately exceed it.
const minExpansionLimit = 16 << 20

// maxPartsOf returns the number of strings that may be decoded in order to check a payload.
func maxPartsOf(payload []byte) int { return len(payload) + minExpansionLimit/partBytes }

// CheckPayload is like CheckValue for a DUMP payload. It also rejects a payload that would need too
// much memory once decompressed. It does not reject a corrupt payload, because RESTORE reports that
// error itself.
func CheckPayload(payload []byte, maxValue int64) error {
	switch size := rdb.ExpandedSize(payload); {
	case size <= maxValue:
		return nil
	case size-int64(len(payload)) > max(maxValue, minExpansionLimit):
		return errExpands
	}
	// The value as a whole exceeds maxValue, so decode it and check each element.
	v, err := new(rdb.Restorer).RestoreAtMost(payload, maxPartsOf(payload))
	if errors.Is(err, rdb.ErrBadValue) { // below FixPayloads, RESTORE may still accept it
		v, err = (&rdb.Restorer{Lenient: true}).RestoreAtMost(payload, maxPartsOf(payload))
	}
	switch {
	case errors.Is(err, rdb.ErrTooManyParts):
		return errExpands
	case err != nil:
		return nil
	}
	return CheckValue(v, maxValue)
}
