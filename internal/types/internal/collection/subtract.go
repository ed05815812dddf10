package collection

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Subtract helps to find the members of first that are in none of the other sets or sorted sets. It
// calls visit, in order, for each member that it has not ruled out itself, along with the sets in
// which visit must still look that member up. It stops if visit returns false or the command exceeds
// its limits. collectionOf returns the collection behind one of the others.
//
// Looking up N members in K sets takes N*K steps, even if those sets are tiny. Once the lookups have
// cost as much as reading the small sets would, Subtract therefore reads them and marks their
// members in first. A command that ends early, such as SDIFFCARD with LIMIT, never pays for that.
func Subtract[S any](c *command.Call, first *store.Collection, others []S, collectionOf func(S) *store.Collection,
	visit func(e store.Element, others []S) bool,
) {
	const lookupsPerMark = 4 // marking a member costs about as much as this many lookups
	var small []*store.Collection
	var large []S
	smallMembers := 0
	for _, other := range others {
		switch s := collectionOf(other); {
		case !c.Enforces(command.FixWorkCounts):
		case s == first:
			return
		case s.Len() < first.Len()/lookupsPerMark:
			small = append(small, s)
			smallMembers += s.Len()
		default:
			large = append(large, other)
		}
	}
	markAt := first.Len()
	if len(small) > 0 {
		markAt = lookupsPerMark * smallMembers / len(small)
	}
	for e := range Range(first, 0, markAt, false) {
		if !visit(e, others) || c.Rejected() {
			return
		}
	}
	if len(small) == 0 {
		return
	}

	marked := make([]byte, first.Len()/8+1) // one bit for each member
	for _, s := range small {
		for _, e := range s.From(0) {
			if !c.MayWork(command.StepsOf(len(e.Key))) {
				return
			}
			if i, found := first.Rank(e.Key); found {
				marked[i/8] |= 1 << (i % 8)
			}
		}
	}
	for i, e := range first.From(markAt) {
		isMarked := marked[i/8]&(1<<(i%8)) != 0
		if (!isMarked && !visit(e, large)) || c.Rejected() {
			return
		}
	}
}
