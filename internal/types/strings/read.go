package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the read-only string commands GET, MGET, GETRANGE and STRLEN.

// doGetRange executes GETRANGE. For a missing key or an empty range, it replies with an empty
// string rather than null.
func doGetRange(c *command.Call) {
	e := c.Peek(c.Args[1])
	first, last, err := parse.Integers(c.Args[2], c.Args[3])
	switch {
	case err != nil:
		c.W.Error(err)
	case e == nil:
		c.W.Bulk(nil)
	case e.Kind != command.KindString:
		c.W.Error(command.ErrWrongType)
	case isReversed(first, last):
		c.W.Bulk(nil)
	default:
		from, to := clampRange(first, last, e.Bytes())
		c.ReplyValue(e, from, to)
	}
}

// isReversed reports whether a GETRANGE or BITCOUNT range is empty regardless of the string's
// length. For example, Redis treats the range from -2 to -3 as empty, even in a string so short
// that both offsets are clamped to the first byte.
func isReversed(first, last int64) bool { return last < first && first < 0 }

// clampRange converts an inclusive range to the half-open range [from, to) in a string of n bytes
// or bits. Negative offsets count from the end, and offsets before the start of the string are
// clamped to the start.
func clampRange(first, last, n int64) (from, to int64) {
	// The offset -n is the first position, so an end before the start of the string still selects
	// that position.
	return collection.Bounds(first, max(last, -n), n)
}

func doGet(c *command.Call) {
	switch e := c.Peek(c.Args[1]); {
	case e == nil:
		c.W.Null()
	case e.Kind == command.KindString:
		c.ReplyValue(e, 0, e.Bytes())
	default:
		c.W.Error(command.ErrWrongType)
	}
}

// doMGet executes MGET, which returns null rather than an error for a key that holds another type.
func doMGet(c *command.Call) {
	c.W.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		if e := c.Peek(key); e != nil && e.Kind == command.KindString {
			c.ReplyValue(e, 0, e.Bytes())
		} else {
			c.W.Null()
		}
	}
}

func doStrLen(c *command.Call) {
	if length, ok := stringLength(c, c.Args[1]); ok {
		c.W.Count(length)
	}
}

// stringLength returns the length of the string at key without decompressing it, or 0 if the key
// does not exist. If the key holds another type, it replies with an error and returns false.
func stringLength(c *command.Call, key []byte) (length int, ok bool) {
	switch e := c.Peek(key); {
	case e == nil:
		return 0, true
	case e.Kind == command.KindString:
		return int(e.Bytes()), true
	}
	c.W.Error(command.ErrWrongType)
	return 0, false
}
