package list

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the commands that push, pop and move elements at the ends of a list. Each
// handler receives a command.Call, which holds the request in c.Args (starting with the command's
// name) and the reply writer in c.W. openList opens the first key, treating a missing key as an
// empty list, and openExisting instead calls its callback to reply for a missing key. Both return
// nil if a reply has already been written.

// listEnd identifies one end of a list. Commands that come in a left and a right variant, such as
// LPUSH and RPUSH, are implemented once, as methods of listEnd.
type listEnd bool

const (
	left  listEnd = false // the head
	right listEnd = true  // the tail
)

func parseListEnd(word []byte) (end listEnd, err *resp.Error) {
	switch {
	case resp.EqualFold(word, "left"):
		return left, nil
	case resp.EqualFold(word, "right"):
		return right, nil
	}
	return left, command.ErrSyntax
}

// push adds an element at this end of the list.
func (end listEnd) push(list *store.Collection, value []byte) {
	at := 0
	if end == right {
		at = list.Len()
	}
	list.Insert(at, value)
}

// positions returns the range [from, to) that the n elements at this end of the list occupy.
func (end listEnd) positions(list *store.Collection, n int) (from, to int) {
	if end == left {
		return 0, n
	}
	to = list.Len()
	return to - n, to
}

// pop removes n elements from this end of the list and writes them to the reply, starting with the
// outermost. The list must contain at least n elements. If they would exceed the reply size limit,
// the command is rejected and nothing is removed, so that no element is lost.
func (end listEnd) pop(c *command.Call, list *store.Collection, n int) {
	from, to := end.positions(list, n)
	if !collection.MayReplyRange(c, list, from, to) {
		return
	}
	for i := range n {
		if end == right {
			i = n - 1 - i
		}
		c.W.Bulk(list.At(from + i).Value)
	}
	list.Cut(from, to)
}

// doPush executes LPUSH and RPUSH.
func (end listEnd) doPush(c *command.Call) {
	list := openList(c)
	if list == nil {
		return
	}
	for _, value := range c.Args[2:] {
		end.push(list, value)
	}
	c.W.Count(list.Len())
}

// doPushX executes LPUSHX and RPUSHX.
func (end listEnd) doPushX(c *command.Call) {
	if openExisting(c, func() { c.W.Int(0) }) != nil {
		end.doPush(c)
	}
}

// doPop executes LPOP and RPOP.
func (end listEnd) doPop(c *command.Call) {
	if len(c.Args) > 3 {
		parse.RejectArity(c)
		return
	}
	count, ok := parse.OptionalCount(c)
	if !ok {
		return
	}
	hasCount := len(c.Args) > 2
	list := openList(c)
	switch {
	case list == nil:
		return
	case list.Len() > 0:
		n := int(min(count, int64(list.Len())))
		if hasCount {
			c.W.Array(n)
		}
		end.pop(c, list, n)
	case hasCount:
		c.W.NullArray()
	default:
		c.W.Null()
	}
}

// doLMPop executes LMPOP, which pops from the first of several lists that is not empty.
func doLMPop(c *command.Call) {
	collection.MultiPop(c, store.KindList, parseListEnd, func(key []byte, list *store.Collection, end listEnd, n int) {
		c.W.Array(n)
		end.pop(c, list, n)
		c.RecordRemoval(end.popCommand(), key, int64(n))
	})
}

func doLMove(c *command.Call) {
	from, fromErr := parseListEnd(c.Args[3])
	to, toErr := parseListEnd(c.Args[4])
	if !c.ReplyIfError(cmp.Or(fromErr, toErr)) {
		moveElement(c, from, to)
	}
}

func doRPopLPush(c *command.Call) { moveElement(c, right, left) }

// moveElement pops an element from the source list, pushes it onto the destination list, and
// replies with it. The source and the destination may be the same list.
func moveElement(c *command.Call, from, to listEnd) {
	source := c.Args[1]
	destination := c.Args[2]
	src := openExisting(c, c.W.Null)
	if src == nil {
		return
	}
	dst := c.Open(destination, store.KindList)
	if dst == nil {
		return
	}
	i, end := from.positions(src, 1)
	if !collection.MayReplyRange(c, src, i, end) {
		return
	}
	var buf [128]byte
	// Copy the value, because modifying the lists may overwrite it.
	value := append(buf[:0], src.At(i).Value...)
	src.Cut(i, end)
	to.push(dst, value)
	orderMoveEvents(c, from, to)
	// The change log is the node's record of recent changes, from which the change feed reads.
	// Record the move there as two single-key commands, a pop and a push.
	c.RecordRemoval(from.popCommand(), source, 1)
	c.RecordStep(to.pushCommand(), destination, value)
	c.W.Bulk(value)
}

// popCommand returns the name of the command that pops from this end.
func (end listEnd) popCommand() string {
	if end == left {
		return "lpop"
	}
	return "rpop"
}

// pushCommand returns the name of the command that pushes onto this end.
func (end listEnd) pushCommand() string {
	if end == left {
		return "lpush"
	}
	return "rpush"
}

// moveEvent is the Spec.EventOf function of LMOVE and its variants. The source key reports a pop,
// and the destination key reports a push.
func moveEvent(args [][]byte, _ *command.KeyList, keyIndex int) string {
	if keyIndex == 0 {
		return validatedEnd(args[3]).popCommand()
	}
	return validatedEnd(args[4]).pushCommand()
}

// orderMoveEvents arranges for a move's push event to be published before its pop event, as in
// Redis. If the move rotates a single list, both events are published for that key.
func orderMoveEvents(c *command.Call, from, to listEnd) {
	if key := c.Args[1]; bytes.Equal(key, c.Args[2]) {
		c.SetEvent(key, to.pushCommand())
		c.AddEvent(key, from.popCommand())
	}
	c.ReverseEvents()
}

// multiPopEvent is the Spec.EventOf function of LMPOP and BLMPOP, whose LEFT or RIGHT argument
// comes directly after the keys.
func multiPopEvent(args [][]byte, keys *command.KeyList, _ int) string {
	return validatedEnd(args[keys.Position(keys.Len()-1)+1]).popCommand()
}

// validatedEnd converts a LEFT or RIGHT argument, which must already have been validated, to a
// listEnd.
func validatedEnd(word []byte) listEnd {
	end, _ := parseListEnd(word)
	return end
}
