package list

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the list commands that address elements by index or by value: LINDEX, LSET,
// LRANGE, LTRIM, LINSERT and LREM. The commands that push and pop are in ends.go.

var errIndexRange = resp.Err("index out of range")

func doLIndex(c *command.Call) {
	list := openExisting(c, c.W.Null) // like Redis, look up the key before parsing the index
	if list == nil {
		return
	}
	index, ok := parse.Int(c, c.Args[2])
	if !ok {
		return
	}
	if i, ok := resolveIndex(index, list.Len()); ok {
		c.W.Bulk(list.At(i).Value)
		return
	}
	c.W.Null()
}

// resolveIndex converts an index argument to a position in a list of n elements. A negative index
// counts from the tail, so -1 is the last element. ok is false if the index is out of range.
func resolveIndex(index int64, n int) (i int, ok bool) {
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
	i, ok := resolveIndex(index, list.Len())
	if !ok {
		c.W.Error(errIndexRange)
		return
	}
	list.Replace(i, c.Args[3])
	c.W.OK()
}

// openRange opens the list for LRANGE or LTRIM, and converts the command's inclusive start and stop
// indexes to the positions [from, to). If it has replied with an error, list is nil.
func openRange(c *command.Call) (list *store.Collection, from, to int) {
	first, last, err := parse.Integers(c.Args[2], c.Args[3])
	if c.ReplyIfError(err) {
		return nil, 0, 0
	}
	if list = openList(c); list != nil {
		from, to = collection.Bounds(first, last, list.Len())
	}
	return list, from, to
}

func doLRange(c *command.Call) {
	list, from, to := openRange(c)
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
	list, from, to := openRange(c)
	if list == nil {
		return
	}
	// Publish the keyspace event even if nothing is removed.
	c.ForceEvent(c.Args[1])
	list.Cut(to, list.Len())
	list.Cut(0, from)
	c.W.OK()
}

// doLInsert executes LINSERT. It replies with the new length, with 0 if the list does not exist, or
// with -1 if the pivot is not found.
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
	pivot := -1
	searched := search{value: c.Args[3]}.run(c, list, func(i int) bool {
		pivot = i
		return false
	})
	switch {
	case !searched:
	case pivot < 0:
		c.W.Int(-1)
	default:
		if after {
			pivot++
		}
		list.Insert(pivot, c.Args[4])
		c.W.Count(list.Len())
	}
}

// doLRem executes LREM, which removes up to count matching elements. A negative count searches from
// the tail, and 0 removes all matches.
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
	searched := search{value: c.Args[3], fromTail: count < 0}.run(c, list, func(i int) bool {
		found = append(found, i)
		// A count of 0 is never reached, so all matches are collected.
		return int64(len(found)) != max(count, -count)
	})
	if !searched {
		return
	}
	slices.Sort(found)
	removeAt(list, found)
	c.W.Count(len(found))
}

// removeAt removes the elements at the given positions, which must be in ascending order. It works
// from the tail so that the remaining positions stay valid, and removes each run of adjacent
// elements in a single step.
func removeAt(list *store.Collection, positions []int) {
	for last := len(positions) - 1; last >= 0; {
		first := last
		for first > 0 && positions[first-1] == positions[first]-1 {
			first--
		}
		list.Cut(positions[first], positions[last]+1)
		last = first - 1
	}
}

// openList opens the list named by the command's first argument. A missing key is opened as an
// empty list. If the key holds another type, openList replies with an error and returns nil.
func openList(c *command.Call) *store.Collection { return c.Open(c.Args[1], store.KindList) }

// openExisting is like openList, but if the list does not exist, it calls replyAbsent and returns
// nil.
func openExisting(c *command.Call, replyAbsent func()) *store.Collection {
	list := openList(c)
	if list != nil && list.Len() == 0 {
		replyAbsent()
		return nil
	}
	return list
}
