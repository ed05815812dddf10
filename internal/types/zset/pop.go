package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// popCommands returns the specs of the non-blocking pop commands. A spec holds the metadata that
// COMMAND reports and the handler, Do. A spec that sets Like inherits its unset fields from the
// named command. The blocking variants are in wait.go.
func popCommands() []*command.Spec {
	const complexity = "O(M log N) where M is the number of members returned and N is the size of the sorted set"
	return []*command.Spec{
		{
			Name: "zpopmin", Flags: command.FastWrite, KeyFlags: "RW access delete",
			Since: "5.0.0", Complexity: complexity, Syntax: "key [count]",
			Summary: "Removes and returns the members with the lowest scores.",
			Do:      lowest.doPop,
			Costs: command.Costs{
				Reach: command.ReachEnds.Always, Unbounded: command.UnboundedWithCount,
				ReturnsData: true,
			},
			Execution: command.Execution{StaysOpen: true},
		},
		{
			Name: "zpopmax", Like: "zpopmin",
			Summary: "Removes and returns the members with the highest scores.",
			Do:      highest.doPop,
			Costs:   command.Costs{PopsLast: true},
		},
		{
			Name:  "zmpop",
			Flags: command.FlagWrite,
			Since: "7.0.0",
			Complexity: "O(K + M log N) where K is the number of keys, M is the number of members returned " +
				"and N is the size of the sorted set",
			Syntax:  "numkeys:integer key... where:(MIN | MAX) [COUNT count]",
			Summary: "Pops members from the first non-empty sorted set and returns them with its key.",
			Do:      doZMPop,
			Targets: command.Targets{KeySpecs: []command.KeySpec{command.KeysCounted(1, "RW access delete")}},
			Costs:   command.Costs{Reach: command.ReachEnds.Always, ReturnsData: true},
			Events:  command.Events{EventOf: multiPopEvent},
		},
	}
}

// sortedEnd identifies the end of a sorted set from which members are popped.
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

// pop removes up to count members from this end of z and writes them as an array, starting with the
// outermost. form determines whether members and scores alternate in one flat array or form nested
// pairs. If the members would exceed the reply size limit, the command is rejected and nothing is
// removed, so that no member is lost.
func (end sortedEnd) pop(c *command.Call, z *store.Collection, count int64, form scoreForm) {
	n := int(min(count, int64(z.Len())))
	from := 0
	to := n
	if end == highest {
		from = z.Len() - n
		to = z.Len()
	}
	if !collection.MayReplyRange(c, z, from, to) {
		return
	}
	form.writeRange(c.W, z, from, to, end == highest)
	z.Cut(from, to)
}

// doPop executes ZPOPMIN and ZPOPMAX.
func (end sortedEnd) doPop(c *command.Call) {
	count, ok := parse.OptionalCount(c)
	if !ok {
		return
	}
	// Without a count argument, the reply is a flat array even in RESP3.
	form := flatScores
	if len(c.Args) > 2 {
		form = scoresFor(c.W, true)
	}
	if z := openSorted(c); z != nil {
		end.pop(c, z, count, form)
	}
}

// doZMPop executes ZMPOP, which pops from the first of its keys that is not empty.
func doZMPop(c *command.Call) {
	collection.MultiPop(c, store.KindSorted, parseSortedEnd, func(k []byte, z *store.Collection, end sortedEnd, n int) {
		end.pop(c, z, int64(n), pairedScores)
		// The change log is the node's record of recent changes, from which the change feed reads.
		// Record the pop there as a ZPOPMIN or ZPOPMAX of the one key that changed.
		c.RecordRemoval(end.popCommand(), k, int64(n))
	})
}

// popCommand returns the name of the command that pops from this end.
func (end sortedEnd) popCommand() string {
	if end == lowest {
		return "zpopmin"
	}
	return "zpopmax"
}

// multiPopEvent is the Spec.EventOf function of ZMPOP and BZMPOP, whose MIN or MAX argument comes
// directly after the keys.
func multiPopEvent(args [][]byte, keys *command.KeyList, _ int) string {
	end, _ := parseSortedEnd(args[keys.Position(keys.Len()-1)+1])
	return end.popCommand()
}
