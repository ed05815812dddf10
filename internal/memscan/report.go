package memscan

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Report is the result of a scan: a breakdown of memory usage by data type, key prefix and
// individual key. Sizes count one replica of each key, and lists are sorted by size, largest first.
type Report struct {
	Complete bool    `json:"complete"`
	Scanned  float64 `json:"scanned"`           // fraction of the key space, from 0 to 1
	Problem  string  `json:"problem,omitempty"` // text of Scan.Err, if any
	keystats.Usage
	WithExpiry    keystats.Usage `json:"with_expiry"`
	WithoutExpiry keystats.Usage `json:"without_expiry"`
	Types         []Type         `json:"types"`
	Databases     []Prefix       `json:"databases"` // each is named after the request's prefix
	Biggest       []Key          `json:"biggest"`
	Nodes         []Node         `json:"nodes,omitempty"` // filled in by the caller
}

// Name identifies a key or a prefix within a database. If the name is not valid UTF-8, it is stored
// in Binary instead of Text.
type Name struct {
	Database int    `json:"database"`
	Text     string `json:"name"`
	Binary   []byte `json:"name_base64,omitempty"`
}

func nameOf(db int, name []byte) Name {
	if utf8.Valid(name) {
		return Name{Database: db, Text: string(name)}
	}
	return Name{Database: db, Binary: name}
}

// Raw returns the bytes of the name.
func (n Name) Raw() string { return n.Text + string(n.Binary) }

// Type is the memory usage of one data type.
type Type struct {
	Type string `json:"type"`
	keystats.Usage
}

// Prefix is the memory usage of all keys that start with Name.
type Prefix struct {
	Name
	keystats.Usage
	// AtLeast is true if Usage is only a lower bound, because there were too many prefixes to count
	// each one exactly.
	AtLeast  bool     `json:"at_least,omitempty"`
	Prefixes []Prefix `json:"prefixes,omitempty"` // prefixes that are one separator longer
}

// Key describes one of the largest keys.
type Key struct {
	Name
	Truncated bool   `json:"truncated,omitempty"` // Name is only the beginning of the key
	Type      string `json:"type"`
	Bytes     int64  `json:"bytes"`
	ExpireAt  int64  `json:"expire_at_ms,omitempty"`
}

// Report returns the results so far. It lists at most top keys, and at most top children under each
// prefix.
func (s *Scan) Report(top int) *Report {
	// Merge the current partition into a copy, so that the scan can continue afterward.
	all := *s.finished
	all.Biggest = slices.Clone(all.Biggest)
	merge(&all, s.current)
	r := &Report{
		Complete: s.finishedSlots == keystats.Slots, Usage: all.Total(), WithExpiry: all.Expiring,
		Types: []Type{}, Databases: s.prefixTree(&all, top), Biggest: []Key{},
	}
	_, r.Scanned = s.Progress()
	if s.err != nil {
		r.Problem = s.err.Error()
	}
	r.WithoutExpiry = keystats.Usage{Keys: r.Keys - all.Expiring.Keys, Bytes: r.Bytes - all.Expiring.Bytes}
	for kind, usage := range all.Kinds {
		if usage.Keys > 0 {
			r.Types = append(r.Types, Type{Type: types.Table().TypeName(uint8(kind)), Usage: usage})
		}
	}
	slices.SortStableFunc(r.Types, func(a, b Type) int { return cmp.Compare(b.Bytes, a.Bytes) })
	for _, k := range all.Biggest[:min(top, len(all.Biggest))] {
		r.Biggest = append(r.Biggest, Key{
			Name: nameOf(k.Database, k.Name), Truncated: k.NameBytes > len(k.Name),
			Type: types.Table().TypeName(k.Kind), Bytes: k.Bytes, ExpireAt: k.ExpireAt,
		})
	}
	return r
}

// prefixTree arranges the flat per-prefix totals in t into one tree for each database. For example,
// with the separator ":", the key "user:eu:1" counts toward "user:eu:" (depth 1), whose parent is
// "user:" (depth 0), whose parent is the database. The deepest prefixes are built first, so that
// each prefix finds its children complete.
func (s *Scan) prefixTree(t *keystats.Tally, top int) []Prefix {
	type parent struct {
		database int
		name     string
	}
	children := map[parent][]Prefix{}
	build := func(p keystats.Prefix) Prefix {
		subtrees := children[parent{p.Database, string(p.Name)}]
		// If the parent's figures are only lower bounds, the sum of its children may be more
		// accurate.
		var sum keystats.Usage
		for _, child := range subtrees {
			sum.Add(child.Usage)
		}
		return Prefix{
			Name:    nameOf(p.Database, slices.Concat(s.request.Prefix, p.Name)),
			Usage:   keystats.Usage{Keys: max(p.Keys, sum.Keys), Bytes: max(p.Bytes, sum.Bytes)},
			AtLeast: p.AtLeast, Prefixes: largest(subtrees, top),
		}
	}
	for depth := keystats.MaxDepth - 1; depth >= 0; depth-- {
		t.EachPrefix(depth, func(p keystats.Prefix) {
			// Find the parent by dropping the trailing separator and the last component. For
			// example, the parent of "a:b:" is "a:".
			name := string(p.Name[:max(len(p.Name)-1, 0)])
			parentKey := parent{p.Database, name[:strings.LastIndexAny(name, s.request.Separators)+1]}
			children[parentKey] = append(children[parentKey], build(p))
		})
	}
	databases := []Prefix{}
	for _, db := range slices.Sorted(maps.Keys(t.Databases)) {
		databases = append(databases, build(keystats.Prefix{Database: db, Usage: t.Databases[db]}))
	}
	return largest(databases, len(databases))
}

// largest sorts all in place by decreasing size, and returns at most n prefixes.
func largest(all []Prefix, n int) []Prefix {
	slices.SortFunc(all, func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), strings.Compare(a.Text, b.Text))
	})
	return all[:min(n, len(all))]
}
