package zset

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types/internal/parse"
)

func sortedCombinations() []*command.Spec {
	const (
		union = "O(N + M log M), N being the number of members " +
			"in all sources and M the number of members in the result"
		inter = "O(N*K + M log M), N being the size of the smallest source, " +
			"K the number of sources and M the number of members in the result"
		diff = "O(N*K + M log M), N being the size of the first source, " +
			"K the number of sources and M the number of members in the result"
		sources   = "numkeys:integer key..."
		weights   = " [WEIGHTS weight:double...] [AGGREGATE aggregate:(SUM | MIN | MAX | COUNT)]"
		inUnion   = "the members of several sorted sets"
		inAll     = "the members that several sorted sets have in common"
		inFirst   = "the members of the first sorted set that no other one has"
		andNumber = " and returns their number."
	)
	read := func(name, since, complexity, syntax, summary string, do func(c *command.Call)) *command.Spec {
		return &command.Spec{
			Name: name, Flags: command.FlagReadOnly, FindKeys: parse.FindNumberedKeys(1),
			KeySpecs: []command.KeySpec{command.KeysCounted(1, "RO access")},
			Since:    since, Complexity: complexity, Syntax: syntax, Summary: summary, Do: do,
		}
	}
	write := func(name, since, complexity, syntax, summary string, op setOperation) *command.Spec {
		return &command.Spec{
			Name:       name,
			Flags:      command.GrowingWrite,
			FindKeys:   parse.FindNumberedKeys(2, 1),
			KeySpecs:   []command.KeySpec{command.KeyAt(1, "OW update"), command.KeysCounted(2, "RO access")},
			Since:      since,
			Complexity: complexity,
			Syntax:     "destination:key " + syntax,
			Summary:    summary,
			Do:         func(c *command.Call) { storeCombined(c, op) },
			Growth:     command.GrowthOfResult,
		}
	}
	return []*command.Spec{
		read("zunion", "6.2.0", union, sources+weights+" [WITHSCORES]",
			"Returns "+inUnion+".", func(c *command.Call) { replyCombined(c, inAny) }),
		read("zinter", "6.2.0", inter, sources+weights+" [WITHSCORES]",
			"Returns "+inAll+".", func(c *command.Call) { replyCombined(c, inEach) }),
		read("zdiff", "6.2.0", diff, sources+" [WITHSCORES]", "Returns "+inFirst+".",
			func(c *command.Call) { replyCombined(c, onlyFirst) }),
		read("zintercard", "7.0.0", inter, sources+" [LIMIT limit:integer]",
			"Returns how many members several sorted sets have in common.", doZInterCard),
		write("zunionstore", "2.0.0", union, sources+weights, "Stores "+inUnion+andNumber, inAny),
		write("zinterstore", "2.0.0", inter, sources+weights, "Stores "+inAll+andNumber, inEach),
		write("zdiffstore", "6.2.0", diff, sources, "Stores "+inFirst+andNumber, onlyFirst),
	}
}

func isCount(word []byte) bool { return resp.EqualFold(word, "count") }

// setOperation says which members of several sorted sets are in the result.
type setOperation uint8

const (
	inAny setOperation = iota
	inEach
	onlyFirst
)

// source is a sorted set, or a set: its members have the score 1.
type source struct {
	*store.Collection
	plain  bool // each member counts as 1
	weight float64
}

func (s *source) score(e store.Element) float64 {
	if s.plain {
		return s.weight
	}
	return s.weight * e.Score
}

// sortedMerge is a request of ZUNION and its relatives.
type sortedMerge struct {
	op         setOperation
	sources    []source
	aggregate  func(a, b float64) float64
	counts     bool // AGGREGATE COUNT: a score is the sum of the weights
	withScores bool
	limit      int64 // the most members; 0: all
}

// mergeOptions are the options that a command has besides weights.
type mergeOptions uint8

const (
	mergeReturns mergeOptions = iota
	mergeStores
	mergeCounts
)

// read reads the request from the number of keys on. After an error, to which it has replied, it returns false.
func (m *sortedMerge) read(c *command.Call, at int, options mergeOptions) bool {
	number, ok := parse.Int(c, c.Args[at])
	rest := c.Args[at+1:]
	switch {
	case !ok:
		return false
	case number < 1:
		c.W.Errf("at least 1 input key is needed for '%s' command", bytes.ToLower(c.Args[0]))
		return false
	case number > int64(len(rest)):
		c.W.Error(command.ErrSyntax)
		return false
	}
	for _, key := range rest[:number] {
		s := source{Collection: c.Open(key, store.KindSorted, store.KindSet), weight: 1}
		if s.Collection == nil {
			return false
		}
		s.plain = s.Kind() == store.KindSet
		m.sources = append(m.sources, s)
	}
	m.aggregate = addScores
	if err := m.options(c, rest[number:], options); err != nil {
		c.W.Error(err)
		return false
	}
	for i := range m.sources {
		m.sources[i].plain = m.sources[i].plain || m.counts
	}
	if m.op != onlyFirst { // sums depend on the order
		slices.SortStableFunc(m.sources, func(a, b source) int { return cmp.Compare(a.Len(), b.Len()) })
	}
	return true
}

var errWeight = resp.Err("weight value is not a float")

func (m *sortedMerge) options(c *command.Call, args [][]byte, options mergeOptions) *resp.Error {
	weighted := m.op != onlyFirst && options != mergeCounts
	for len(args) > 0 {
		switch word := args[0]; {
		case weighted && len(args) > len(m.sources) && resp.EqualFold(word, "weights"):
			for i := range m.sources {
				var ok bool
				m.sources[i].weight, ok = resp.ParseDouble(args[i+1])
				if !ok {
					return errWeight
				}
			}
			args = args[len(m.sources)+1:]
		case weighted && len(args) > 1 && resp.EqualFold(word, "aggregate"):
			m.aggregate = aggregateOf(args[1])
			m.counts = isCount(args[1])
			if m.aggregate == nil {
				return command.ErrSyntax
			}
			args = args[2:]
		case options == mergeReturns && resp.EqualFold(word, "withscores"):
			m.withScores = true
			args = args[1:]
		case options == mergeCounts && len(args) > 1 && resp.EqualFold(word, "limit"):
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

func aggregateOf(word []byte) func(a, b float64) float64 {
	switch {
	case resp.EqualFold(word, "sum"), isCount(word):
		return addScores
	case resp.EqualFold(word, "min"):
		return func(a, b float64) float64 {
			if b < a { // not if b is not a number
				return b
			}
			return a
		}
	case resp.EqualFold(word, "max"):
		return func(a, b float64) float64 {
			if b > a {
				return b
			}
			return a
		}
	}
	return nil
}

func addScores(a, b float64) float64 { return orZero(a + b) }

// orZero returns 0 for what is not a number: infinity minus infinity, and 0 times infinity.
func orZero(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

// scored is a member of a result. member is a view into a source.
type scored struct {
	member []byte
	score  float64
}

// result returns the members of the result with their scores, in the order of a sorted set. It
// returns nil if the command has exceeded its limits.
func (m *sortedMerge) result(c *command.Call) (found []scored) {
	add := func(member []byte, score float64) bool {
		found = append(found, scored{member, score})
		return c.MayBorrow(command.MergedBytes)
	}
	switch m.op {
	case inAny:
		found = m.union(c)
	case inEach:
		m.intersection(c, add)
	case onlyFirst:
		m.difference(c, add)
	}
	const sortSteps = 2 // for each member
	if !c.MayWork(sortSteps * len(found)) {
		return nil
	}
	slices.SortFunc(found, func(a, b scored) int {
		return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.member, b.member))
	})
	return found
}

func (m *sortedMerge) union(c *command.Call) (found []scored) {
	place := map[string]int{}
	for i := range m.sources {
		s := &m.sources[i]
		for _, e := range s.From(0) {
			if !c.MayWork(command.StepsOf(len(e.Key))) {
				return nil
			}
			score := orZero(s.score(e))
			if at, again := place[string(e.Key)]; again {
				found[at].score = m.aggregate(found[at].score, score)
				continue
			}
			if !c.MayBorrow(command.MergedBytes + len(e.Key)) {
				return nil
			}
			place[string(e.Key)] = len(found)
			found = append(found, scored{e.Key, score})
		}
	}
	return found
}

// intersection calls each for every member that all sources have, until each returns false.
func (m *sortedMerge) intersection(c *command.Call, each func(member []byte, score float64) bool) {
	first := &m.sources[0]
	others := m.sources[1:]
next:
	for _, e := range first.From(0) {
		c.AddWork(1)
		score := orZero(first.score(e))
		for i := range others {
			if !c.MayWork(command.StepsOf(len(e.Key))) {
				return
			}
			same, ok := others[i].Get(e.Key)
			if !ok {
				continue next
			}
			score = m.aggregate(score, others[i].score(same))
		}
		if !each(e.Key, score) {
			return
		}
	}
}

// difference calls each for every member that only the first source has, until each returns false.
func (m *sortedMerge) difference(c *command.Call, each func(member []byte, score float64) bool) {
next:
	for _, e := range m.sources[0].From(0) {
		c.AddWork(1)
		for _, other := range m.sources[1:] {
			if !c.MayWork(command.StepsOf(len(e.Key))) {
				return
			}
			if _, ok := other.Get(e.Key); ok {
				continue next
			}
		}
		if !each(e.Key, m.sources[0].score(e)) {
			return
		}
	}
}

func replyCombined(c *command.Call, op setOperation) {
	m := sortedMerge{op: op}
	if !m.read(c, 1, mergeReturns) {
		return
	}
	found := m.result(c)
	form := scoresFor(c.W, m.withScores)
	c.W.Array(len(found) * form.width())
	for _, e := range found {
		form.write(c.W, store.Element{Key: e.member, Score: e.score})
	}
}

func storeCombined(c *command.Call, op setOperation) {
	m := sortedMerge{op: op}
	if !m.read(c, 2, mergeStores) {
		return
	}
	found := m.result(c)
	z := c.Replace(c.Args[1], store.KindSorted)
	for _, e := range found {
		if !storeMember(c, z, e.member, e.score) {
			return
		}
	}
	c.W.Count(len(found))
}

// storeMember adds a member to a sorted set of Replace. It returns false if the command is refused.
func storeMember(c *command.Call, z *store.Collection, member []byte, score float64) bool {
	if !c.MayGrow(2*len(member) + command.ElementOverhead) { // a member is in two trees
		return false
	}
	z.SetScore(member, score)
	return true
}

func doZInterCard(c *command.Call) {
	m := sortedMerge{op: inEach}
	if !m.read(c, 1, mergeCounts) {
		return
	}
	n := int64(0)
	m.intersection(c, func([]byte, float64) bool {
		n++
		return n != m.limit
	})
	c.W.Int(n)
}
