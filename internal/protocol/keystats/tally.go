package keystats

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// The limits of a Tally. They keep it, and its encoding, below 1 MiB.
const (
	MaxBiggest = 100 // keys in Tally.Biggest
	MaxDepth   = 4   // separators in a prefix

	maxKinds       = 16
	maxNameBytes   = 512 // of a key in Tally.Biggest
	maxPrefixBytes = 80
	prefixSlots    = 2048 // for each depth
	probedSlots    = 16   // in which one prefix can be
)

// Usage is the number of some keys, and their memory.
type Usage struct {
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
}

// Add adds other to u.
func (u *Usage) Add(other Usage) {
	u.Keys += other.Keys
	u.Bytes += other.Bytes
}

// Key describes one key.
type Key struct {
	Database  int
	Name      []byte // Tally.Biggest has only the start of a long name
	NameBytes int    // the length of the whole name
	Kind      uint8  // see package store
	ExpireAt  int64  // unix ms; 0: never
	Bytes     int64
}

// Prefix is the usage of the keys that start with Request.Prefix and then Name.
type Prefix struct {
	Database int
	Name     []byte
	Usage
	AtLeast bool // some of its keys may not be counted
}

// Tally has the sums of some keys. It is not safe for concurrent use.
type Tally struct {
	Databases [database.Count]Usage
	Kinds     [maxKinds]Usage
	Expiring  Usage
	Biggest   []Key // in descending order

	seed maphash.Seed
	// Each depth has its own table, so that a million prefixes like user:17: cannot displace session:.
	depths [MaxDepth]prefixTable
}

// NewTally returns an empty Tally.
func NewTally() *Tally { return &Tally{seed: maphash.MakeSeed()} }

// Reset empties the tally.
func (t *Tally) Reset() {
	clear(t.Databases[:])
	clear(t.Kinds[:])
	t.Expiring = Usage{}
	t.Biggest = nil
	for i := range t.depths {
		clear(t.depths[i].slots[:])
		t.depths[i].overflowed = false
	}
}

// Total returns the usage of all keys.
func (t *Tally) Total() (total Usage) {
	for _, u := range t.Databases {
		total.Add(u)
	}
	return total
}

// AddKey counts a key if the request selects it. It allocates only for one of the biggest keys.
func (t *Tally) AddKey(r *Request, k Key) {
	name, selected := bytes.CutPrefix(k.Name, r.Prefix)
	if !selected {
		return
	}
	u := Usage{Keys: 1, Bytes: k.Bytes}
	t.Databases[k.Database].Add(u)
	t.Kinds[k.Kind].Add(u)
	if k.ExpireAt != 0 {
		t.Expiring.Add(u)
	}
	t.rank(k)

	name = name[:min(len(name), maxPrefixBytes)]
	end := 0
	for depth := range MaxDepth {
		at := bytes.IndexAny(name[end:], r.Separators)
		if at < 0 {
			break
		}
		end += at + 1
		t.addPrefix(depth, k.Database, name[:end], u)
	}
}

// rank adds a key to Biggest if it is big enough.
func (t *Tally) rank(k Key) {
	at := len(t.Biggest)
	for at > 0 && t.Biggest[at-1].Bytes < k.Bytes {
		at--
	}
	if at < MaxBiggest {
		k.Name = bytes.Clone(k.Name[:min(len(k.Name), maxNameBytes)])
		t.Biggest = slices.Insert(t.Biggest[:min(len(t.Biggest), MaxBiggest-1)], at, k)
	}
}

// prefixTable finds heavy prefixes with the Space-Saving algorithm (Metwally et al., ICDT 2005). A new prefix
// replaces the lightest one and inherits its weight, so a prefix that keeps appearing soon stays. Unlike in the
// paper, it competes for only probedSlots slots, which needs no heap.
type prefixTable struct {
	slots [prefixSlots]struct {
		hash   uint64
		weight int64 // bytes, including inherited ones; 0: the slot is free
	}
	prefixes [prefixSlots]struct {
		Usage            // since the prefix got its slot
		database, length uint8
		name             [maxPrefixBytes]byte
	}
	overflowed bool // a prefix has been replaced
}

func (t *Tally) addPrefix(depth, db int, name []byte, u Usage) {
	table := &t.depths[depth]
	hash := maphash.Bytes(t.seed, name) + uint64(db)*probedSlots
	at := table.find(hash)
	slot := &table.slots[at]
	p := &table.prefixes[at]
	if slot.hash != hash {
		table.overflowed = table.overflowed || slot.weight > 0
		slot.hash = hash
		p.Usage = Usage{}
		p.database = uint8(db)
		p.length = uint8(copy(p.name[:], name))
	}
	slot.weight += u.Bytes
	p.Add(u)
}

// find returns the slot that has a hash, or else the one that it should take.
func (t *prefixTable) find(hash uint64) (lightest uint64) {
	lightest = hash % prefixSlots
	stride := hash>>32 | 1 // double hashing: neighbouring slots would fill up in clusters
	for i := range uint64(probedSlots) {
		at := (hash + i*stride) % prefixSlots
		switch slot := &t.slots[at]; {
		case slot.hash == hash, slot.weight == 0:
			return at
		case slot.weight < t.slots[lightest].weight:
			lightest = at
		}
	}
	return lightest
}

// EachPrefix visits the prefixes with depth+1 separators. Their names are valid until the tally changes.
func (t *Tally) EachPrefix(depth int, visit func(Prefix)) {
	table := &t.depths[depth]
	for i := range table.slots {
		if p := &table.prefixes[i]; table.slots[i].weight > 0 {
			visit(Prefix{Database: int(p.database), Name: p.name[:p.length], Usage: p.Usage, AtLeast: table.overflowed})
		}
	}
}
