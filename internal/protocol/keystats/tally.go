package keystats

import (
	"bytes"
	"hash/maphash"
	"slices"
)

// These limits keep both a Tally and its encoding below 1 MiB.
const (
	MaxBiggest = 100 // keys in Tally.Biggest
	MaxDepth   = 4   // separators in a prefix

	maxKinds       = 16
	maxNameBytes   = 512 // length of a key name in Tally.Biggest
	maxPrefixBytes = 80
	prefixSlots    = 2048 // table slots per depth
	probedSlots    = 16   // candidate slots for each prefix
)

// Usage holds the number of keys in some group and the memory that they use.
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
	Name      []byte // truncated in Tally.Biggest if it is long
	NameBytes int    // length of the full name
	Kind      uint8  // the value's type; see package store
	ExpireAt  int64  // Unix milliseconds, or 0 if the key does not expire
	Bytes     int64
}

// Prefix holds the usage of the keys that start with Request.Prefix followed by Name.
type Prefix struct {
	Database int
	Name     []byte
	Usage
	AtLeast bool // Usage is only a lower bound
}

// A Tally accumulates memory statistics for a set of keys: exact totals by database, type and
// expiry, the biggest keys, and the prefixes that use the most memory. A prefix ends at a
// separator, so "user:17:name" counts toward "user:" at depth 0 and "user:17:" at depth 1.
//
// Apart from the totals per database, a Tally has a fixed size, however many keys are added. It is
// not safe for concurrent use.
type Tally struct {
	Databases map[int]Usage // omits databases without keys
	Kinds     [maxKinds]Usage
	Expiring  Usage
	Biggest   []Key // in descending order of size

	seed maphash.Seed
	// Each depth has its own table, so that a million prefixes like "user:17:" cannot displace
	// "session:".
	depths [MaxDepth]prefixTable
}

// NewTally returns an empty Tally.
func NewTally() *Tally { return &Tally{Databases: map[int]Usage{}, seed: maphash.MakeSeed()} }

// Reset empties the tally.
func (t *Tally) Reset() {
	clear(t.Databases)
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

// AddKey counts k if it starts with the request's prefix. It allocates only if k is among the
// biggest keys so far.
func (t *Tally) AddKey(r *Request, k Key) {
	name, selected := bytes.CutPrefix(k.Name, r.Prefix)
	if !selected {
		return
	}
	u := Usage{Keys: 1, Bytes: k.Bytes}
	t.addDatabase(k.Database, u)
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

func (t *Tally) addDatabase(db int, u Usage) {
	if u != (Usage{}) {
		u.Add(t.Databases[db])
		t.Databases[db] = u
	}
}

// rank inserts k into t.Biggest if it is large enough.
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

// prefixTable finds the heaviest prefixes using the Space-Saving algorithm (Metwally et al., ICDT
// 2005). When the table is full, a new prefix replaces the lightest one and inherits its weight, so
// a prefix that keeps appearing soon becomes too heavy to be replaced. Unlike in the paper, a
// prefix competes for only probedSlots slots, which avoids the need for a heap.
type prefixTable struct {
	slots [prefixSlots]struct {
		hash   uint64
		weight int64 // bytes, including inherited weight; 0 if the slot is free
	}
	prefixes [prefixSlots]struct {
		Usage    // counted since the prefix took this slot
		database uint16
		length   uint8
		name     [maxPrefixBytes]byte
	}
	overflowed bool // some prefix has been replaced
}

// addPrefix adds u to a prefix's usage, replacing a lighter prefix if no slot is free.
func (t *Tally) addPrefix(depth, db int, name []byte, u Usage) {
	table := &t.depths[depth]
	// Mix in the database, so that the same prefix in two databases is counted separately.
	hash := maphash.Bytes(t.seed, name) + uint64(db)*probedSlots
	at := table.find(hash)
	slot := &table.slots[at]
	p := &table.prefixes[at]
	// The prefix takes over the slot. Its usage starts at zero, but the slot's weight is inherited.
	if slot.hash != hash {
		table.overflowed = table.overflowed || slot.weight > 0
		slot.hash = hash
		p.Usage = Usage{}
		p.database = uint16(db)
		p.length = uint8(copy(p.name[:], name))
	}
	slot.weight += u.Bytes
	p.Add(u)
}

// find returns the slot that holds hash. If there is none, it returns a free slot or the lightest
// candidate.
func (t *prefixTable) find(hash uint64) (lightest uint64) {
	lightest = hash % prefixSlots
	stride := hash>>32 | 1 // double hashing avoids the clustering of linear probing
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

// EachPrefix calls visit for each prefix that contains depth+1 separators. A prefix's Name is valid
// only until the tally is next modified.
func (t *Tally) EachPrefix(depth int, visit func(Prefix)) {
	table := &t.depths[depth]
	for i := range table.slots {
		if p := &table.prefixes[i]; table.slots[i].weight > 0 {
			visit(Prefix{Database: int(p.database), Name: p.name[:p.length], Usage: p.Usage, AtLeast: table.overflowed})
		}
	}
}
