package keys

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// encodeDel is called with one key.
func encodeDel(dst []byte, args [][]byte, _ int64) ([]byte, error) {
	return command.AppendDelete(dst, args[0], command.DeleteOp{}), nil
}

func encodeExpire(dst []byte, args [][]byte, now int64) ([]byte, error) {
	return encodeExpiry(dst, args, parse.InSeconds, now, "expire")
}

func encodePExpire(dst []byte, args [][]byte, now int64) ([]byte, error) {
	return encodeExpiry(dst, args, parse.InMillis, now, "pexpire")
}

func encodeExpireAt(dst []byte, args [][]byte, now int64) ([]byte, error) {
	return encodeExpiry(dst, args, parse.AtSeconds, now, "expireat")
}

func encodePExpireAt(dst []byte, args [][]byte, now int64) ([]byte, error) {
	return encodeExpiry(dst, args, parse.AtMillis, now, "pexpireat")
}

func encodeExpiry(dst []byte, args [][]byte, unit parse.ExpiryUnit, now int64, name string) ([]byte, error) {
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
		return dst, parse.ErrExpireTime(name)
	}
	return command.AppendExpire(dst, args[1], at, flags), nil
}

func encodePersist(dst []byte, args [][]byte, _ int64) ([]byte, error) {
	return command.AppendPersist(dst, args[1], 0), nil
}
