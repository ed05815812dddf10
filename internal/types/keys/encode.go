package keys

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// The commands in this file are not stored in the replicated log as their arguments. Instead, a
// Spec.Encode function translates each request into a compact binary operation, which it appends to
// the log entry in dst.

// encodeDel is the Spec.Encode function of DEL. It is called once per key, with that key as its
// only argument.
func encodeDel(dst []byte, args [][]byte, _ int64) ([]byte, error) {
	return command.AppendDelete(dst, args[0], command.DeleteOp{}), nil
}

// encodeExpiry returns the Spec.Encode function for EXPIRE, PEXPIRE, EXPIREAT or PEXPIREAT. The
// function converts the time argument, which is in the given unit, to an absolute time, so that
// every replica applies the same expiry.
func encodeExpiry(unit parse.ExpiryUnit) func([]byte, [][]byte, int64) ([]byte, error) {
	return func(dst []byte, args [][]byte, now int64) ([]byte, error) {
		flags, err := parse.ExpireConditions(args[3:])
		if err != nil {
			return dst, err
		}
		v, ok := resp.ParseInt(args[2])
		if !ok {
			return dst, command.ErrNotInteger
		}
		at, ok := unit.Absolute(v, now)
		if !ok {
			return dst, parse.ErrExpireTime(args[0])
		}
		return command.AppendExpire(dst, args[1], at, flags), nil
	}
}

// encodePersist is the Spec.Encode function of PERSIST. It appends an operation that removes the
// key's expiry. The final 0 means that no option flags are set.
func encodePersist(dst []byte, args [][]byte, _ int64) ([]byte, error) {
	return command.AppendPersist(dst, args[1], 0), nil
}
