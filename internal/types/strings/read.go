package strings

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

func doGetRange(c *command.Call) {
	part, err := substring(c.Args, c.Peek(c.Args[1]))
	if c.ReplyIfError(err) {
		return
	}
	c.ReplyValue(part)
}

// substring returns the part of a string that GETRANGE asks for. e is nil if the key is absent.
func substring(args [][]byte, e *store.Entry) ([]byte, *resp.Error) {
	from, to, err := parse.Integers(args[2], args[3])
	switch {
	case err != nil:
		return nil, err
	case e == nil:
		return nil, nil
	case e.Kind != command.KindString:
		return nil, command.ErrWrongType
	}
	from, end := substringRange(from, to, e.Bytes())
	return e.Blob().Read(int(from), int(end)), nil
}

// substringRange converts the places of GETRANGE to the bounds of a slice of a string with n bytes.
func substringRange(from, to, n int64) (start, end int64) {
	if from < 0 && to < 0 && from > to {
		return 0, 0
	}
	if from < 0 {
		from = max(from+n, 0)
	}
	if to < 0 {
		to = max(to+n, 0)
	}
	to = min(to, n-1)
	if from > to {
		return 0, 0
	}
	return from, to + 1
}

func doGet(c *command.Call) {
	switch e := c.Entry(c.Args[1]); {
	case e == nil:
		c.W.Null()
	case e.Kind == command.KindString:
		c.ReplyValue(e.Value)
	default:
		c.W.Error(command.ErrWrongType)
	}
}

// doMGet executes MGET, for which a value of another type counts as absent.
func doMGet(c *command.Call) {
	c.W.Array(len(c.Args) - 1)
	for _, key := range c.Args[1:] {
		if e := c.Entry(key); e != nil && e.Kind == command.KindString {
			c.W.Bulk(e.Value)
		} else {
			c.W.Null()
		}
	}
}

func doStrLen(c *command.Call) {
	if value, _, ok := c.Blob(c.Args[1], command.KindString); ok {
		c.W.Count(value.Len())
	}
}
