package command

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

func setCombinations() []*Spec {
	const all = "O(N), N being the number of members in all sets"
	const smallest = "O(N*M), N being the size of the smallest set and M the number of sets"
	read := func(name, complexity, summary string, combine combination) *Spec {
		return &Spec{
			Name: name, Arity: -2, Flags: FlagReadOnly, KeyFlags: "RO access", FirstKey: 1, LastKey: -1, KeyStep: 1,
			Since: "1.0.0", Complexity: complexity, Syntax: "key...", Summary: "Returns " + summary,
			Tips: []string{"nondeterministic_output_order"},
			Do:   func(c *Call) { returnCombination(c, combine) },
		}
	}
	write := func(name, complexity, summary string, combine combination) *Spec {
		return &Spec{
			Name: name, Arity: -3, Flags: FlagWrite | FlagDenyOOM, KeyFlags: "OW update", FirstKey: 1, LastKey: -1, KeyStep: 1,
			Since: "1.0.0", Complexity: complexity, Syntax: "destination:key key...", Summary: "Stores " + summary,
			Do: func(c *Call) { storeCombination(c, combine) },
		}
	}
	return []*Spec{
		read("sinter", smallest, "the members that several sets have in common.", intersection),
		read("sunion", all, "the members of several sets.", union),
		read("sdiff", all, "the members of the first set that no other set has.", difference),
		write("sinterstore", smallest, "the members that several sets have in common, and returns their number.", intersection),
		write("sunionstore", all, "the members of several sets, and returns their number.", union),
		write("sdiffstore", all, "the members of the first set that no other set has, and returns their number.", difference),
		{
			Name: "sintercard", Arity: -3, Flags: FlagReadOnly, KeyFlags: "RO access", FindKeys: findNumberedKeys(1),
			Since: "7.0.0", Complexity: smallest, Syntax: "numkeys:integer key... [LIMIT limit:integer]",
			Summary: "Returns how many members several sets have in common.",
			Do:      doSInterCard,
		},
	}
}

var errLimit = &resp.Error{Code: "ERR", Text: "LIMIT can't be negative"}

// A combination calls each for every member of its result, until each returns false or the
// command exceeds its limits.
type combination func(c *Call, sets []*store.Collection, each func(member []byte) bool)

func intersection(c *Call, sets []*store.Collection, each func(member []byte) bool) {
	smallest := slices.MinFunc(sets, func(a, b *store.Collection) int { return cmp.Compare(a.Len(), b.Len()) })
	for _, e := range smallest.From(0) {
		if c.allOrNone(sets, e.Key, true) && !each(e.Key) || c.refusal != nil {
			return
		}
	}
}

// fewSets is the number of sets up to which a union looks for each member in the sets before.
// That needs no memory, but its time grows with the square of their number.
const fewSets = 8

func union(c *Call, sets []*store.Collection, each func(member []byte) bool) {
	if len(sets) > fewSets {
		unionOfMany(c, sets, each)
		return
	}
	for i, s := range sets {
		for _, e := range s.From(0) {
			if c.allOrNone(sets[:i], e.Key, false) && !each(e.Key) || c.refusal != nil {
				return
			}
		}
	}
}

func unionOfMany(c *Call, sets []*store.Collection, each func(member []byte) bool) {
	seen := map[string]struct{}{}
	for _, s := range sets {
		for _, e := range s.From(0) {
			if !c.mayWork(stepsOf(len(e.Key))) {
				return
			}
			if _, again := seen[string(e.Key)]; again {
				continue
			}
			if !c.mayBorrow(mergedBytes/2+len(e.Key)) || !each(e.Key) {
				return
			}
			seen[string(e.Key)] = struct{}{}
		}
	}
}

func difference(c *Call, sets []*store.Collection, each func(member []byte) bool) {
	for _, e := range sets[0].From(0) {
		if c.allOrNone(sets[1:], e.Key, false) && !each(e.Key) || c.refusal != nil {
			return
		}
	}
}

// allOrNone reports whether all sets have a member, or with has = false, whether none has it.
func (c *Call) allOrNone(sets []*store.Collection, member []byte, has bool) bool {
	steps := stepsOf(len(member))
	if !c.mayWork(steps) {
		return false
	}
	for _, s := range sets {
		if _, found := s.Get(member); !c.mayWork(steps) || found != has {
			return false
		}
	}
	return true
}

// openSets opens all keys as sets. It returns nil if one has another type, which is then the reply.
func (c *Call) openSets(keys [][]byte) (sets []*store.Collection) {
	for _, key := range keys {
		s := c.Open(key, store.KindSet)
		if s == nil {
			return nil
		}
		sets = append(sets, s)
	}
	return sets
}

func returnCombination(c *Call, combine combination) {
	sets := c.openSets(c.Args[1:])
	if sets == nil {
		return
	}
	c.detach(sizeOfAll(sets))
	counted(c.W, c.W.Set, func() (n int) {
		combine(c, sets, func(member []byte) bool {
			c.W.Bulk(member)
			n++
			return !c.W.Exceeded()
		})
		return n
	})
}

func storeCombination(c *Call, combine combination) {
	sets := c.openSets(c.Args[2:])
	if sets == nil {
		return
	}
	result := c.Replace(c.Args[1], store.KindSet)
	combine(c, sets, func(member []byte) bool {
		if !c.mayGrow(len(member) + elementOverhead) {
			return false
		}
		result.Set(member, nil)
		return true
	})
	c.W.Int(int64(result.Len()))
}

func doSInterCard(c *Call) {
	count, ok := c.atLeast(1, c.Args[1], errNumKeys)
	if !ok {
		return
	}
	rest := c.Args[2:]
	if count > int64(len(rest)) {
		c.W.Errorf("ERR", "Number of keys can't be greater than number of args")
		return
	}
	keys, rest := rest[:count], rest[count:]
	limit := int64(0)
	for ; len(rest) > 0; rest = rest[2:] {
		if len(rest) < 2 || !resp.EqualFold(rest[0], "limit") {
			c.W.Error(errSyntax)
			return
		}
		if limit, ok = c.atLeast(0, rest[1], errLimit); !ok {
			return
		}
	}
	sets := c.openSets(keys)
	if sets == nil {
		return
	}
	c.detach(sizeOfAll(sets))
	n := int64(0)
	intersection(c, sets, func([]byte) bool {
		n++
		return n != limit
	})
	c.W.Int(n)
}

// sizeOfAll returns the number of members in all sets. A set that is named twice counts twice.
func sizeOfAll(sets []*store.Collection) (n int) {
	for _, s := range sets {
		n += s.Len()
	}
	return n
}
