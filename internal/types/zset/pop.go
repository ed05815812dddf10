package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

func sortedPops() []*command.Spec {
	const complexity = "O(M log N), M being the number of members returned and N the size of the sorted set"
	return []*command.Spec{
		{
			Name: "zpopmin", Arity: -2, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW access delete",
			Unbounded: command.UnboundedWithCount,
			Since:     "5.0.0", Complexity: complexity, Syntax: "key [count]",
			Summary:     "Removes the members with the lowest scores and returns them.",
			Do:          func(c *command.Call) { popSorted(c, lowest) },
			ReturnsData: true,
		},
		{
			Name: "zpopmax", Arity: -2, Flags: command.FlagWrite | command.FlagFast, KeyFlags: "RW access delete",
			Unbounded: command.UnboundedWithCount,
			Since:     "5.0.0", Complexity: complexity, Syntax: "key [count]",
			Summary:     "Removes the members with the highest scores and returns them.",
			Do:          func(c *command.Call) { popSorted(c, highest) },
			ReturnsData: true,
		},
		{
			Name:     "zmpop",
			Arity:    -4,
			Flags:    command.FlagWrite,
			FindKeys: parse.FindNumberedKeys(1),
			KeySpecs: []command.KeySpec{command.KeysCounted(1, "RW access delete")},
			Since:    "7.0.0",
			Complexity: "O(K + M log N), K being the number of keys, " +
				"M the number of members returned and N the size of the sorted set",
			Syntax:      "numkeys:integer key... where:(MIN | MAX) [COUNT count]",
			Summary:     "Removes members from the first sorted set that has any, and returns its key and them.",
			Do:          doZMPop,
			EventOf:     multiPopEvent,
			ReturnsData: true,
		},
	}
}

// sortedEnd is the end of a sorted set from which members are removed.
type sortedEnd bool

const (
	lowest  sortedEnd = false
	highest sortedEnd = true
)

func parseSortedEnd(word []byte) (end sortedEnd, err *resp.Error) {
	switch {
	case resp.EqualFold(word, "min"):
		return lowest, nil
	case resp.EqualFold(word, "max"):
		return highest, nil
	}
	return lowest, command.ErrSyntax
}

// pop writes an array with up to count members from this end of z, the outermost first, and removes them.
func (end sortedEnd) pop(c *command.Call, z *store.Collection, count int64, form scoreForm) {
	n := int(min(count, int64(z.Len())))
	from, to := 0, n
	if end == highest {
		from, to = z.Len()-n, z.Len()
	}
	if !collection.MayReplyRange(c, z, from, to) {
		return
	}
	form.writeRange(c.W, z, from, to, end == highest)
	z.Cut(from, to)
}

// popSorted executes ZPOPMIN and ZPOPMAX.
func popSorted(c *command.Call, end sortedEnd) {
	count, form := int64(1), flatScores
	switch len(c.Args) {
	case 2:
	case 3:
		var ok bool
		if count, ok = parse.IntAtLeast(c, 0, c.Args[2], parse.ErrNotPositive); !ok {
			return
		}
		form = scoresFor(c.W, true)
	default:
		c.W.Error(command.ErrSyntax)
		return
	}
	if z := c.Open(c.Args[1], store.KindSorted); z != nil {
		end.pop(c, z, count, form)
	}
}

func doZMPop(c *command.Call) {
	keys, options, err := parse.NumberedKeys(c.Args, 1)
	var end sortedEnd
	if err == nil {
		end, err = parseSortedEnd(options[0])
	}
	var count int64
	if err == nil {
		count, err = parse.PopCount(options[1:])
	}
	if err != nil {
		c.W.Error(err)
		return
	}
	if !popFirstSorted(c, keys, end, count) {
		c.W.NullArray()
	}
}

// popFirstSorted removes up to count members from the first sorted set that has any, and replies
// with its key and them, as ZMPOP does. If all are empty, it returns false without a reply.
func popFirstSorted(c *command.Call, keys [][]byte, end sortedEnd, count int64) (replied bool) {
	key, z, ok := collection.FirstNonEmpty(c, keys, store.KindSorted)
	if !ok || z == nil {
		return !ok
	}
	c.W.Array(2)
	c.ReplyKey(key)
	end.pop(c, z, count, pairedScore)
	c.RecordRemoval(end.popCommand(), key, count)
	return true
}

// popCommand returns the name of the command that removes members at this end.
func (end sortedEnd) popCommand() string {
	if end == lowest {
		return "zpopmin"
	}
	return "zpopmax"
}
