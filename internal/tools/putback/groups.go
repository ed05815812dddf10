package putback

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
)

// This file condenses any number of keys into a report of bounded size.

// ByLoss orders different keys by how urgently an operator needs to know about them. Keys without an
// expiry come first, because the others are usually a cache, and then the keys that lost the most.
func ByLoss(a, b *Key) int {
	if a.Expires != b.Expires {
		if a.Expires {
			return 1
		}
		return -1
	}
	return cmp.Or(cmp.Compare(b.Contrast.LostBytes, a.Contrast.LostBytes), ByName(a, b))
}

// ByName orders keys by database and name.
func ByName(a, b *Key) int {
	return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Name, b.Name))
}

// A Sample counts keys, and retains the first few of them in some order.
type Sample struct {
	Count int
	First []*Key
}

// SampleSize is the maximum length of Sample.First.
const SampleSize = 20

// Add adds k to the sample. Every call must pass the same order.
func (s *Sample) Add(k *Key, order func(a, b *Key) int) {
	s.Count++
	if i, _ := slices.BinarySearchFunc(s.First, k, order); i < SampleSize {
		s.First = slices.Insert(s.First, i, k)
		s.First = s.First[:min(len(s.First), SampleSize)]
	}
}

// A Group describes the different keys of one database that share a prefix. The prefix is empty for
// the keys that belong to no other group.
type Group struct {
	Database  int
	Prefix    string
	Sample        // ordered ByLoss
	Lasting   int // the number of keys without an expiry
	LostBytes int64
}

type groupID struct {
	database int
	prefix   string
}

const (
	// Keys are grouped by two levels of prefix, such as shop:order:, unless that makes more than
	// maxFineGroups. With one level, the keys beyond maxGroups count as having no prefix.
	maxFineGroups = 30
	maxGroups     = 1000
)

// A Grouper groups different keys by prefix. The zero value is ready to use.
type Grouper struct {
	Count        int
	coarse, fine map[groupID]*Group
}

// Add adds a key that has a Contrast.
func (g *Grouper) Add(k *Key) {
	if g.Count == 0 {
		g.coarse = map[groupID]*Group{}
		g.fine = map[groupID]*Group{}
	}
	g.Count++
	if len(g.fine) <= maxFineGroups {
		addToGroup(g.fine, groupID{k.Database, prefixOf(k.Name, 2)}, k)
	}
	id := groupID{k.Database, prefixOf(k.Name, 1)}
	if g.coarse[id] == nil && len(g.coarse) >= maxGroups {
		id.prefix = ""
	}
	addToGroup(g.coarse, id, k)
}

func addToGroup(groups map[groupID]*Group, id groupID, k *Key) {
	group := groups[id]
	if group == nil {
		group = &Group{Database: id.database, Prefix: id.prefix}
		groups[id] = group
	}
	group.Add(k, ByLoss)
	group.LostBytes += k.Contrast.LostBytes
	if !k.Expires {
		group.Lasting++
	}
}

// Groups returns the groups, ordered ByLoss of their first keys.
func (g *Grouper) Groups() []*Group {
	groups := g.fine
	if len(groups) > maxFineGroups {
		groups = g.coarse
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b *Group) int { return ByLoss(a.First[0], b.First[0]) })
}

// prefixOf returns up to the given number of leading segments of a key's name. A colon ends a
// segment, and in a name without colons so does any common separator. A later segment that has a
// digit is probably an ID, and ends the prefix.
func prefixOf(name string, segments int) string {
	separators := keystats.DefaultSeparators
	if strings.Contains(name, ":") {
		separators = ":"
	}
	end := 0
	for range segments {
		length := strings.IndexAny(name[end:], separators)
		if length < 0 || (end > 0 && strings.ContainsAny(name[end:end+length], "0123456789")) {
			break
		}
		end += length + 1
	}
	return name[:end]
}
