package zset

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/collection"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

// This file implements the union, intersection and difference of sorted sets. Each command parses
// its request into a sortedMerge and computes the result, which it then returns, stores or counts.
// Because the inputs can be large, the computation checks the command's limits on work and scratch
// memory as it goes (Call.MayWork and Call.MayBorrow).

func combineCommands() []*command.Spec {
	const (
		union = "O(N + M log M) where N is the total number of members in all sources and M is the size of the result"
		inter = "O(N*K + M log M) where N is the size of the smallest source, K is the number of sources " +
			"and M is the size of the result"
		diff = "O(N*K + M log M) where N is the size of the first source, K is the number of sources and M " +
			"is the size of the result"
		sources = "numkeys:integer key..."
		weights = " [WEIGHTS weight:double...] [AGGREGATE aggregate:(SUM | MIN | MAX | COUNT)]"
	)
	return []*command.Spec{
		{
			Name: "zunion", Flags: command.FlagReadOnly,
			Since: "6.2.0", Complexity: union, Syntax: sources + weights + " [WITHSCORES]",
			Summary: "Returns the union of the given sorted sets.",
			Do:      opUnion.reply,
			Targets: command.Targets{KeySpecs: []command.KeySpec{command.KeysCounted(1, "RO access")}},
		},
		{
			Name: "zinter", Like: "zunion", Complexity: inter,
			Summary: "Returns the intersection of the given sorted sets.",
			Do:      opInter.reply,
		},
		{
			Name: "zdiff", Like: "zunion", Complexity: diff, Syntax: sources + " [WITHSCORES]",
			Summary: "Returns the members of the first sorted set that are not in any of the others.",
			Do:      opDiff.reply,
		},
		{
			Name: "zintercard", Like: "zinter", Since: "7.0.0", Syntax: sources + " [LIMIT limit:integer]",
			Summary: "Returns the size of the intersection of the given sorted sets.",
			Do:      doZInterCard,
		},
		{
			Name: "zunionstore", Flags: command.GrowingWrite,
			Since: "2.0.0", Complexity: union, Syntax: "destination:key " + sources + weights,
			Summary: "Stores the union of the given sorted sets in a key and returns its size.",
			Do:      opUnion.store,
			Targets: command.Targets{
				KeySpecs: []command.KeySpec{command.KeyAt(1, "OW update"), command.KeysCounted(2, "RO access")},
			},
			Costs: command.Costs{Growth: command.GrowthOfResult},
		},
		{
			Name: "zinterstore", Like: "zunionstore", Complexity: inter,
			Summary: "Stores the intersection of the given sorted sets in a key and returns its size.",
			Do:      opInter.store,
		},
		{
			Name: "zdiffstore", Like: "zunionstore",
			Since: "6.2.0", Complexity: diff, Syntax: "destination:key " + sources,
			Summary: "Stores the members of the first sorted set that are not in any of the others, and " +
				"returns their count.",
			Do: opDiff.store,
		},
	}
}

// setOperation specifies how sorted sets are combined: by union, intersection or difference.
type setOperation uint8

const (
	opUnion setOperation = iota
	opInter
	opDiff
)

// source is one input of a set operation. It is either a sorted set or a plain set, whose members
// are treated as having a score of 1.
type source struct {
	*store.Collection
	plain  bool // treat every score as 1
	weight float64
}

func (s *source) score(e store.Element) float64 {
	if s.plain {
		return s.weight
	}
	return s.weight * e.Score
}

// aggregate is the value of the AGGREGATE option, which determines how a member's scores from
// different sources are combined.
type aggregate int

const (
	bySum aggregate = iota + 1
	byMin
	byMax
	byCount // the sum of the weights
)

// combine combines two scores. a is never NaN. If b is NaN, MIN and MAX ignore it.
func (by aggregate) combine(a, b float64) float64 {
	switch {
	case by == bySum, by == byCount:
		return orZero(a + b)
	case by == byMin && b < a, by == byMax && b > a:
		return b
	}
	return a
}

// sortedMerge is a parsed request for a set operation, such as ZUNION or ZINTERSTORE.
type sortedMerge struct {
	op         setOperation
	sources    []source
	aggregate  aggregate
	withScores bool
	limit      int64 // maximum number of members to count, or 0 for no limit
}

// mergeMode specifies whether a command returns, stores or counts its result, which determines the
// options that it accepts.
type mergeMode uint8

const (
	mergeReturns mergeMode = iota
	mergeStores
	mergeCounts
)

// parse parses the request, starting at the numkeys argument at position at, and opens the sources.
// On failure, it replies with an error and returns false.
func (m *sortedMerge) parse(c *command.Call, at int, mode mergeMode) bool {
	numKeys, ok := parse.Int(c, c.Args[at])
	rest := c.Args[at+1:]
	switch {
	case !ok:
		return false
	case numKeys < 1:
		c.W.Errf("at least 1 input key is needed for '%s' command", bytes.ToLower(c.Args[0]))
		return false
	case numKeys > int64(len(rest)):
		c.W.Error(command.ErrSyntax)
		return false
	}
	for _, key := range rest[:numKeys] {
		s := source{Collection: c.Open(key, store.KindSorted, store.KindSet), weight: 1}
		if s.Collection == nil {
			return false
		}

		m.sources = append(m.sources, s)
	}
	m.aggregate = bySum
	if c.ReplyIfError(m.parseOptions(rest[numKeys:], mode)) {
		return false
	}
	for i, s := range m.sources {
		m.sources[i].plain = s.Kind() == store.KindSet || m.aggregate == byCount
	}
	// Process the smallest source first. The order is visible to clients, because floating-point
	// sums depend on it.
	if m.op != opDiff {
		slices.SortStableFunc(m.sources, func(a, b source) int { return cmp.Compare(a.Len(), b.Len()) })
	}
	return true
}

var errWeight = resp.Err("weight value is not a float")

func (m *sortedMerge) parseOptions(args [][]byte, mode mergeMode) *resp.Error {
	weighted := m.op != opDiff && mode != mergeCounts
	for len(args) > 0 {
		switch word := parse.Keyword(args[0]); {
		case weighted && len(args) > len(m.sources) && word == "weights":
			for i := range m.sources {
				var ok bool
				m.sources[i].weight, ok = resp.ParseDouble(args[i+1])
				if !ok {
					return errWeight
				}
			}
			args = args[len(m.sources)+1:]
		case weighted && len(args) > 1 && word == "aggregate":
			// Choice returns a 1-based position, which matches the order of the constants, or 0 for
			// no match.
			m.aggregate = aggregate(parse.Choice(args[1], "sum", "min", "max", "count"))
			if m.aggregate == 0 {
				return command.ErrSyntax
			}
			args = args[2:]
		case mode == mergeReturns && word == "withscores":
			m.withScores = true
			args = args[1:]
		case mode == mergeCounts && len(args) > 1 && word == "limit":
			var ok bool
			m.limit, ok = resp.ParseInt(args[1])
			if !ok || m.limit < 0 {
				return parse.ErrLimit
			}
			args = args[2:]
		default:
			return command.ErrSyntax
		}
	}
	return nil
}

// orZero replaces NaN with 0. NaN results from adding infinities of opposite sign, or from
// multiplying infinity by 0.
func orZero(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

// scoredMember is a member of the result and its score. member aliases the memory of a source.
type scoredMember struct {
	member []byte
	score  float64
}

// result computes the result, sorted by score and then by member. It returns nil if the command has
// exceeded its limits.
func (m *sortedMerge) result(c *command.Call) (found []scoredMember) {
	if m.op == opUnion {
		found = m.union(c)
	} else {
		m.filter(c, func(member []byte, score float64) bool {
			found = append(found, scoredMember{member, score})
			return c.MayBorrow(command.MergedBytes)
		})
	}
	const sortSteps = 2 // work per member
	if !c.MayWork(sortSteps * len(found)) {
		return nil
	}
	slices.SortFunc(found, func(a, b scoredMember) int {
		if a.score != b.score {
			return cmp.Compare(a.score, b.score)
		}
		return bytes.Compare(a.member, b.member)
	})
	return found
}

func (m *sortedMerge) union(c *command.Call) (found []scoredMember) {
	index := map[string]int{}
	for i := range m.sources {
		s := &m.sources[i]
		for _, e := range s.From(0) {
			if !c.MayWork(command.StepsOf(len(e.Key))) {
				return nil
			}
			score := orZero(s.score(e))
			if at, seen := index[string(e.Key)]; seen {
				found[at].score = m.aggregate.combine(found[at].score, score)
				continue
			}
			// Charge scratch memory for the result entry and for the map's copy of the member.
			if !c.MayBorrow(command.MergedBytes + len(e.Key)) {
				return nil
			}
			if i < len(m.sources)-1 { // nothing looks up the members of the last, largest source
				index[string(e.Key)] = len(found)
			}
			found = append(found, scoredMember{e.Key, score})
		}
	}
	return found
}

// filter computes an intersection or a difference, both of which are subsets of the first source.
// It calls yield for every member of the result, and stops early if yield returns false.
func (m *sortedMerge) filter(c *command.Call, yield func(member []byte, score float64) bool) {
	first := &m.sources[0]
	visit := func(e store.Element, others []source) bool {
		c.AddWork(1)
		score, kept := m.lookUp(c, others, e.Key, orZero(first.score(e)))
		return !kept || yield(e.Key, score)
	}
	if m.op == opDiff {
		collectionOf := func(s source) *store.Collection { return s.Collection }
		collection.Subtract(c, first.Collection, m.sources[1:], collectionOf, visit)
		return
	}
	for _, e := range first.From(0) {
		if !visit(e, m.sources[1:]) || c.Rejected() {
			return
		}
	}
}

// lookUp looks up a member of the first source in the other sources. It returns the member's
// aggregated score and whether the member belongs in the result.
func (m *sortedMerge) lookUp(c *command.Call, others []source, member []byte, score float64) (_ float64, kept bool) {
	for _, other := range others {
		if !c.MayWork(command.StepsOf(len(member))) {
			return 0, false
		}
		e, found := other.Get(member)
		// An intersection requires the member to be in every other source, and a difference in
		// none.
		if found != (m.op == opInter) {
			return 0, false
		}
		if found {
			score = m.aggregate.combine(score, other.score(e))
		}
	}
	return score, true
}

// reply executes ZUNION, ZINTER and ZDIFF.
func (op setOperation) reply(c *command.Call) {
	m := sortedMerge{op: op}
	if !m.parse(c, 1, mergeReturns) {
		return
	}
	found := m.result(c)
	form := scoresFor(c.W, m.withScores)
	c.W.Array(len(found) * form.width())
	for _, e := range found {
		form.write(c.W, store.Element{Key: e.member, Score: e.score})
	}
}

// store executes ZUNIONSTORE, ZINTERSTORE and ZDIFFSTORE.
func (op setOperation) store(c *command.Call) {
	m := sortedMerge{op: op}
	if !m.parse(c, 2, mergeStores) {
		return
	}
	found := m.result(c)
	z := c.Replace(c.Args[1], store.KindSorted)
	for _, e := range found {
		if !mayStore(c, e.member) {
			return
		}
	}
	z.Fill(len(found), func(i int) store.Element { return store.Element{Key: found[i].member, Score: found[i].score} })
	c.W.Count(len(found))
}

// storeMember adds a member to a sorted set that was returned by Call.Replace. It returns false if
// the command has exceeded its limits.
func storeMember(c *command.Call, z *store.Collection, member []byte, score float64) bool {
	if !mayStore(c, member) {
		return false
	}
	z.SetScore(member, score)
	return true
}

// mayStore counts a new member, which is stored in two trees, against the command's limits.
func mayStore(c *command.Call, member []byte) bool {
	return c.MayGrow(2*len(member) + command.ElementOverhead)
}

func doZInterCard(c *command.Call) {
	m := sortedMerge{op: opInter}
	if !m.parse(c, 1, mergeCounts) {
		return
	}
	n := int64(0)
	m.filter(c, func([]byte, float64) bool {
		n++
		// A limit of 0 is never reached, so it means no limit.
		return n != m.limit
	})
	c.W.Int(n)
}
