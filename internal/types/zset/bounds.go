package zset

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
)

const (
	rangeReads   = "O(log N + M), N being the size of the sorted set and M the number of members returned"
	rangeRemoves = "O(log N + M), N being the size of the sorted set and M the number of members removed"
	rangeCounts  = "O(log N), N being the size of the sorted set"
)

func sortedRanges() []*command.Spec {
	specs := []*command.Spec{
		{
			Name: "zrange", Flags: command.FlagReadOnly,
			Since: "1.2.0", Complexity: rangeReads,
			Syntax: "key start stop sortby:[BYSCORE | BYLEX] [REV] limit:[LIMIT offset:integer count] [WITHSCORES]",
			Summary: "Returns the members in a range of ranks, " +
				"scores (BYSCORE) or, if all scores are equal, members (BYLEX).",
			Do: func(c *command.Call) { replyRange(c, sortedRange{}, true) },
		},
		{
			Name: "zrangestore", Flags: command.GrowingWrite,
			LastKey:  2,
			KeyFlags: "OW update", OtherKeyFlags: "RO access",
			Since: "6.2.0", Complexity: rangeReads,
			Syntax:  "dst:key src:key min max sortby:[BYSCORE | BYLEX] [REV] limit:[LIMIT offset:integer count]",
			Summary: "Stores the members in a range, as ZRANGE has it, and returns their number.",
			Do:      doZRangeStore,
			Growth:  command.GrowthOfResult,
		},
		{
			Name: "zcount", Flags: command.FastRead,
			Since: "2.0.0", Complexity: rangeCounts, Syntax: "key min:double max:double",
			Summary: "Returns how many members have a score in a range.",
			Do:      func(c *command.Call) { countRange(c, byScore) },
		},
		{
			Name: "zlexcount", Flags: command.FastRead,
			Since: "2.8.9", Complexity: rangeCounts, Syntax: "key min max",
			Summary: "Returns how many members are in a range of members, if all scores are equal.",
			Do:      func(c *command.Call) { countRange(c, byMember) },
		},
	}
	return slices.Concat(specs, sortedRangeForms(), sortedRangeRemovals())
}

// sortedRangeForms are the commands that ZRANGE has replaced.
func sortedRangeForms() []*command.Spec {
	const limit = " limit:[LIMIT offset:integer count]"
	form := func(name, since, syntax, summary string, r sortedRange) *command.Spec {
		return &command.Spec{
			Name:       name,
			Flags:      command.FlagReadOnly,
			Since:      since,
			Complexity: rangeReads,
			Syntax:     syntax,
			Summary:    "Returns the members in a range of " + summary,
			Do:         func(c *command.Call) { replyRange(c, r, false) },
		}
	}
	return []*command.Spec{
		form("zrevrange", "1.2.0", "key start:integer stop:integer [WITHSCORES]",
			"ranks, in the reverse order.", sortedRange{reverse: true}),
		form("zrangebyscore", "1.0.5",
			"key min:double max:double [WITHSCORES]"+limit, "scores.", sortedRange{unit: byScore}),
		form("zrevrangebyscore", "2.2.0", "key max:double min:double [WITHSCORES]"+limit,
			"scores, in the reverse order.", sortedRange{unit: byScore, reverse: true}),
		form("zrangebylex", "2.8.9", "key min max"+limit,
			"members, if all scores are equal.", sortedRange{unit: byMember}),
		form("zrevrangebylex", "2.8.9", "key max min"+limit,
			"members, in the reverse order, if all scores are equal.", sortedRange{unit: byMember, reverse: true}),
	}
}

func sortedRangeRemovals() []*command.Spec {
	removal := func(name, since, syntax, summary string, unit rangeUnit) *command.Spec {
		return &command.Spec{
			Name:       name,
			Flags:      command.FlagWrite,
			KeyFlags:   "RW delete",
			Since:      since,
			Complexity: rangeRemoves,
			Syntax:     syntax,
			Summary:    "Removes the members in a range of " + summary,
			Do:         func(c *command.Call) { removeRange(c, unit) },
		}
	}
	return []*command.Spec{
		removal("zremrangebyrank", "2.0.0", "key start:integer stop:integer",
			"ranks and returns their number.", byRank),
		removal("zremrangebyscore", "1.2.0", "key min:double max:double", "scores and returns their number.", byScore),
		removal("zremrangebylex", "2.8.9", "key min max",
			"members, if all scores are equal, and returns their number.", byMember),
	}
}

// replyRange executes ZRANGE and its relatives.
func replyRange(c *command.Call, r sortedRange, choose bool) {
	err := r.options(c.Args[4:], choose, true)
	if err == nil {
		err = r.borders(c.Args[2], c.Args[3])
	}
	if c.ReplyIfError(err) {
		return
	}
	if z := openSorted(c); z != nil {
		from, to := r.in(z)
		c.AddWork(to - from)
		scoresFor(c.W, r.withScores).writeRange(c.W, z, from, to, r.reverse)
	}
}

func doZRangeStore(c *command.Call) {
	var r sortedRange
	err := r.options(c.Args[5:], true, false)
	if err == nil {
		err = r.borders(c.Args[3], c.Args[4])
	}
	if c.ReplyIfError(err) {
		return
	}
	z := c.Open(c.Args[2], store.KindSorted)
	if z == nil {
		return
	}
	from, to := r.in(z)
	result := c.Replace(c.Args[1], store.KindSorted)
	for e := range collection.Range(z, from, to, false) {
		if !storeMember(c, result, e.Key, e.Score) {
			return
		}
	}
	c.W.Count(to - from)
}

// openRange reads a range without options and opens the sorted set. It returns nil after an error,
// to which it has replied.
func openRange(c *command.Call, unit rangeUnit) (z *store.Collection, from, to int) {
	r := sortedRange{unit: unit, limit: -1}
	if err := r.borders(c.Args[2], c.Args[3]); err != nil {
		c.W.Error(err)
		return nil, 0, 0
	}
	if z = openSorted(c); z != nil {
		from, to = r.in(z)
	}
	return z, from, to
}

func countRange(c *command.Call, unit rangeUnit) {
	if z, from, to := openRange(c, unit); z != nil {
		c.W.Count(to - from)
	}
}

func removeRange(c *command.Call, unit rangeUnit) {
	if z, from, to := openRange(c, unit); z != nil && c.MayWork(to-from) {
		z.Cut(from, to)
		c.W.Count(to - from)
	}
}
