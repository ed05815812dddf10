package list

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

var errIndexRange = resp.Err("index out of range")

func doLIndex(c *command.Call) {
	list := openExisting(c, c.W.Null) // Redis ignores the index if the key is absent
	if list == nil {
		return
	}
	index, ok := parse.Int(c, c.Args[2])
	if !ok {
		return
	}
	if i, ok := placeOf(index, list.Len()); ok {
		c.W.Bulk(list.At(i).Value)
		return
	}
	c.W.Null()
}

// placeOf converts an index, which counts from the end if it is negative, to the place of one of n elements.
func placeOf(index int64, n int) (i int, ok bool) {
	if index < 0 {
		index += int64(n)
	}
	return int(index), index >= 0 && index < int64(n)
}

func doLSet(c *command.Call) {
	list := openExisting(c, func() { c.W.Error(command.ErrNoKey) })
	if list == nil {
		return
	}
	index, ok := parse.Int(c, c.Args[2])
	if !ok {
		return
	}
	i, ok := placeOf(index, list.Len())
	if !ok {
		c.W.Error(errIndexRange)
		return
	}
	list.Replace(i, c.Args[3])
	c.W.OK()
}

// rangeOf reads the first and the last place of a range of a list.
func rangeOf(c *command.Call) (list *store.Collection, from, to int) {
	first, last, err := parse.Integers(c.Args[2], c.Args[3])
	if c.ReplyIfError(err) {
		return nil, 0, 0
	}
	if list = openList(c); list != nil {
		from, to = collection.Places(first, last, list.Len())
	}
	return list, from, to
}

func doLRange(c *command.Call) {
	list, from, to := rangeOf(c)
	if list == nil {
		return
	}
	c.AddWork(to - from)
	c.W.Array(to - from)
	for e := range collection.Range(list, from, to, false) {
		c.W.Bulk(e.Value)
	}
}

func doLTrim(c *command.Call) {
	list, from, to := rangeOf(c)
	if list == nil {
		return
	}
	c.ForceEvent(c.Args[1])
	list.Cut(to, list.Len())
	list.Cut(0, from)
	c.W.OK()
}

func doLInsert(c *command.Call) {
	after := resp.EqualFold(c.Args[2], "after")
	if !after && !resp.EqualFold(c.Args[2], "before") {
		c.W.Error(command.ErrSyntax)
		return
	}
	list := openExisting(c, func() { c.W.Int(0) })
	if list == nil {
		return
	}
	for i, e := range list.From(0) {
		c.AddWork(command.StepsOf(len(e.Value)))
		if bytes.Equal(e.Value, c.Args[3]) {
			if after {
				i++
			}
			list.Insert(i, c.Args[4])
			c.W.Count(list.Len())
			return
		}
	}
	c.W.Int(-1)
}

func doLRem(c *command.Call) {
	count, ok := parse.Int(c, c.Args[2])
	if !ok {
		return
	}
	list := openList(c)
	if list == nil {
		return
	}
	var found []int
	search := list.From(0)
	limit := int(count)
	if count < 0 {
		search = list.Back(list.Len() - 1)
		limit = int(-count)
	}
	for i, e := range search {
		c.AddWork(command.StepsOf(len(e.Value)))
		if bytes.Equal(e.Value, c.Args[3]) {
			if found = append(found, i); len(found) == limit {
				break
			}
		}
	}
	slices.Sort(found)
	removeAt(list, found)
	c.W.Count(len(found))
}

// removeAt removes the elements at these places, which ascend. Neighbours are removed together.
func removeAt(list *store.Collection, found []int) {
	for last := len(found) - 1; last >= 0; {
		first := last
		for first > 0 && found[first-1] == found[first]-1 {
			first--
		}
		list.Cut(found[first], found[last]+1)
		last = first - 1
	}
}

// openList is Open for the list that the first argument names.
func openList(c *command.Call) *store.Collection { return c.Open(c.Args[1], store.KindList) }

// openExisting is openList for a list that must exist. If it does not, openExisting calls replyAbsent and returns nil.
func openExisting(c *command.Call, replyAbsent func()) *store.Collection {
	list := openList(c)
	if list != nil && list.Len() == 0 {
		replyAbsent()
		return nil
	}
	return list
}
