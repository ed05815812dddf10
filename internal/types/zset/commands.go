package zset

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// memberCommands returns the specs of the commands that look up, remove, sample or scan the members
// of a sorted set. A spec holds the metadata that COMMAND reports and the handler, Do. A spec that
// sets Like inherits its unset fields from the named command. Element is a prefetching hint that
// gives the position of the member argument.
//
// Each handler receives a command.Call, which holds the request in c.Args (starting with the
// command's name) and the reply writer in c.W.
func memberCommands() []*command.Spec {
	const logarithmic = "O(log N) where N is the size of the sorted set"
	return []*command.Spec{
		{
			Name: "zrem", Flags: command.FastWrite, KeyFlags: "RW delete",
			Since:      "1.2.0",
			Complexity: "O(M log N) where M is the number of members given and N is the size of the sorted set",
			Syntax:     "key member...",
			Summary:    "Removes members from a sorted set and returns the number removed.",
			Do:         func(c *command.Call) { collection.RemoveNamed(c, openSorted(c)) },
			Execution:  command.Execution{Element: 2},
		},
		{
			Name: "zcard", Flags: command.FastRead, KeyFlags: "RO",
			Since: "1.2.0", Syntax: "key",
			Summary: "Returns the number of members in a sorted set.",
			Do:      collection.Len(store.KindSorted),
		},
		{
			Name: "zscore", Flags: command.FastRead,
			Since: "1.2.0", Syntax: "key member",
			Summary:   "Returns a member's score.",
			Do:        doZScore,
			Execution: command.Execution{Element: 2},
		},
		{
			Name: "zmscore", Flags: command.FastRead,
			Since: "6.2.0", Complexity: "O(N) where N is the number of members requested", Syntax: "key member...",
			Summary: "Returns the scores of multiple members.",
			Do:      doZMScore,
		},
		{
			Name: "zrank", Flags: command.FastRead,
			Since: "2.0.0", Complexity: logarithmic, Syntax: "key member [WITHSCORE]",
			Summary:   "Returns a member's rank, where rank 0 has the lowest score.",
			Do:        func(c *command.Call) { rankMember(c, false) },
			Execution: command.Execution{Element: 2},
		},
		{
			Name: "zrevrank", Like: "zrank",
			Summary: "Returns a member's rank in reverse order, where rank 0 has the highest score.",
			Do:      func(c *command.Call) { rankMember(c, true) },
		},
		{
			Name: "zrandmember", Flags: command.FlagReadOnly,
			Since: "6.2.0", Complexity: "O(N) where N is the number of members returned",
			Syntax: "key options:[count [WITHSCORES]]",
			Summary: "Returns random members of a sorted set. With a negative count, the same member may " +
				"appear more than once.",
			Tips: "nondeterministic_output",
			Do:   doZRandMember,
		},
		{
			Name: "zscan", Flags: command.FlagReadOnly,
			Since: "2.8.0", Complexity: "O(1) per call", Syntax: "key cursor [MATCH pattern] [COUNT count] [NOSCORES]",
			Summary:  "Iterates over the members and scores of a sorted set, one page at a time.",
			Tips:     "nondeterministic_output",
			Do:       func(c *command.Call) { collection.Scan(c, store.KindSorted) },
			Handling: command.Handling{Traits: command.ReturnsPages},
		},
	}
}

// scoreForm specifies whether and how a reply includes the members' scores.
type scoreForm uint8

const (
	noScores     scoreForm = iota
	flatScores             // members and scores alternate in one array
	pairedScores           // each member and its score form a nested array
)

// scoresFor returns the form to use for a reply, given whether WITHSCORES was requested. Scores are
// flat in RESP2 and paired in RESP3.
func scoresFor(w *resp.Writer, withScores bool) scoreForm {
	switch {
	case !withScores:
		return noScores
	case w.Proto < 3:
		return flatScores
	}
	return pairedScores
}

// width returns the number of elements that each member adds to the reply's top-level array.
func (f scoreForm) width() int {
	if f == flatScores {
		return 2
	}
	return 1
}

func (f scoreForm) write(w *resp.Writer, e store.Element) {
	if f == pairedScores {
		w.Array(2)
	}
	w.Bulk(e.Key)
	if f != noScores {
		w.Double(e.Score)
	}
}

// writeRange writes the members at the positions [from, to) as an array, in reverse order if
// backwards is true.
func (f scoreForm) writeRange(w *resp.Writer, z *store.Collection, from, to int, backwards bool) {
	w.Array((to - from) * f.width())
	for e := range collection.Range(z, from, to, backwards) {
		f.write(w, e)
	}
}

func doZScore(c *command.Call) {
	if z := openSorted(c); z != nil {
		writeScore(c.W, z, c.Args[2])
	}
}

func doZMScore(c *command.Call) {
	z := openSorted(c)
	if z == nil {
		return
	}
	c.W.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		writeScore(c.W, z, member)
	}
}

func writeScore(w *resp.Writer, z *store.Collection, member []byte) {
	if e, ok := z.Get(member); ok {
		w.Double(e.Score)
		return
	}
	w.Null()
}

// rankMember executes ZRANK and ZREVRANK.
func rankMember(c *command.Call, reverse bool) {
	withScore := len(c.Args) > 3
	switch {
	case len(c.Args) > 4:
		parse.RejectArity(c)
		return
	case withScore && !resp.EqualFold(c.Args[3], "withscore"):
		c.W.Error(command.ErrSyntax)
		return
	}
	z := openSorted(c)
	if z == nil {
		return
	}
	rank, found := z.Rank(c.Args[2])
	switch {
	case found && reverse:
		rank = z.Len() - 1 - rank
	case !found && withScore:
		c.W.NullArray()
		return
	case !found:
		c.W.Null()
		return
	}
	if withScore {
		c.W.Array(2)
	}
	c.W.Int(int64(rank))
	if withScore {
		writeScore(c.W, z, c.Args[2])
	}
}

func doZRandMember(c *command.Call) {
	collection.Random(c, store.KindSorted, "withscores", func(e store.Element) { c.W.Double(e.Score) })
}

// openSorted opens the sorted set named by the command's first argument. A missing key is opened as
// an empty set. If the key holds another type, openSorted replies with an error and returns nil.
func openSorted(c *command.Call) *store.Collection { return c.Open(c.Args[1], store.KindSorted) }
