package list

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// listEnd is the end of a list at which elements are added or removed.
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

// push adds an element at this end of list.
func (end listEnd) push(list *store.Collection, value []byte) {
	if end == left {
		list.Insert(0, value)
		return
	}
	list.Insert(list.Len(), value)
}

// pop writes n elements from this end of list, the outermost first, and removes them. The list must
// have so many.
func (end listEnd) pop(c *command.Call, list *store.Collection, n int) {
	from, to := 0, n
	if end == right {
		from, to = list.Len()-n, list.Len()
	}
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

// pushElements executes LPUSH and its relatives.
func pushElements(c *command.Call, end listEnd, onlyExisting bool) {
	list := c.Open(c.Args[1], store.KindList)
	switch {
	case list == nil:
		return
	case onlyExisting && list.Len() == 0:
		c.W.Int(0)
		return
	}
	for _, value := range c.Args[2:] {
		end.push(list, value)
	}
	c.W.Int(int64(list.Len()))
}

// popElements executes LPOP and RPOP.
func popElements(c *command.Call, end listEnd) {
	counted := len(c.Args) > 2
	count := int64(1)
	ok := true
	switch {
	case len(c.Args) > 3:
		parse.RefuseArity(c)
		return
	case counted:
		if count, ok = parse.IntAtLeast(c, 0, c.Args[2], parse.ErrNotPositive); !ok {
			return
		}
	}
	list := c.Open(c.Args[1], store.KindList)
	switch {
	case list == nil:
		return
	case list.Len() > 0:
		n := int(min(count, int64(list.Len())))
		if counted {
			c.W.Array(n)
		}
		end.pop(c, list, n)
	case counted:
		c.W.NullArray()
	default:
		c.W.Null()
	}
}

func doLMPop(c *command.Call) {
	keys, options, err := parse.NumberedKeys(c.Args, 1)
	var end listEnd
	if err == nil {
		end, err = parseListEnd(options[0])
	}
	var count int64
	if err == nil {
		count, err = parse.PopCount(options[1:])
	}
	if err != nil {
		c.W.Error(err)
		return
	}
	if !popFirstList(c, keys, end, count) {
		c.W.NullArray()
	}
}

// popFirstList removes up to count elements from the first list that has any, and replies with its
// key and them, as LMPOP does. If all are empty, it returns false without a reply.
func popFirstList(c *command.Call, keys [][]byte, end listEnd, count int64) (replied bool) {
	key, list, ok := collection.FirstNonEmpty(c, keys, store.KindList)
	if !ok || list == nil {
		return !ok
	}
	n := int(min(count, int64(list.Len())))
	c.W.Array(2)
	c.ReplyKey(key)
	c.W.Array(n)
	end.pop(c, list, n)
	c.RecordRemoval(end.command("pop"), key, int64(n))
	return true
}

func doLMove(c *command.Call) {
	from, err := parseListEnd(c.Args[3])
	to, err2 := parseListEnd(c.Args[4])
	if err != nil || err2 != nil {
		c.W.Error(command.ErrSyntax)
		return
	}
	if !moveElement(c, c.Args[1], c.Args[2], from, to) {
		c.W.Null()
	}
}

// moveElement moves an element between two lists, or within one, and replies with it. If the source
// is empty, it returns false without a reply.
func moveElement(c *command.Call, source, destination []byte, from, to listEnd) (replied bool) {
	s := c.Open(source, store.KindList)
	if s == nil {
		return true
	}
	if s.Len() == 0 {
		return false
	}
	d := c.Open(destination, store.KindList)
	if d == nil {
		return true
	}
	i := 0
	if from == right {
		i = s.Len() - 1
	}
	if !collection.MayReplyRange(c, s, i, i+1) {
		return true
	}
	value := bytes.Clone(s.At(i).Value) // the change of the lists may overwrite it
	s.Cut(i, i+1)
	to.push(d, value)
	c.RecordRemoval(from.command("pop"), source, 1)
	c.RecordStep(to.command("push"), destination, value)
	c.W.Bulk(value)
	return true
}

// command returns the name of a command for this end. Example: "lpop" for "pop".
func (end listEnd) command(verb string) string {
	if end == left {
		return "l" + verb
	}
	return "r" + verb
}
