package command

import (
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// KeyList is the keys of a request.
type KeyList struct {
	args              [][]byte
	first, step, size int
	places            []int // not nil: the positions, because they depend on the arguments
}

// KeysOf finds the keys of a request, which must have passed the arity check. Example: MSET a 1 b 2
// has the keys a and b.
func (s *Spec) KeysOf(args [][]byte) KeyList {
	if s.FindKeys != nil {
		places := s.FindKeys(args)
		return KeyList{args: args, size: len(places), places: places}
	}
	if s.FirstKey == 0 {
		return KeyList{}
	}
	last := s.LastKey
	if last < 0 {
		last += len(args)
	}
	return KeyList{args: args, first: s.FirstKey, step: s.KeyStep, size: (last-s.FirstKey)/s.KeyStep + 1}
}

// KeyPlaces returns a result for Spec.FindKeys: n places from first on, at a distance of step. It is read-only.
func KeyPlaces(first, n, step int) []int {
	if end := first + n; step == 1 && end <= len(ascending) {
		return ascending[first:end:end]
	}
	places := make([]int, n)
	for i := range places {
		places[i] = first + i*step
	}
	return places
}

// ascending has the number i at place i. It saves most allocations of KeyPlaces, and never changes.
var ascending = func() (places [64]int) {
	for i := range places {
		places[i] = i
	}
	return places
}()

// OneKey reports whether args[1] is the only key of every request. Hot paths then save the call of KeysOf.
func (s *Spec) OneKey() bool { return s.LastKey == 1 && s.FindKeys == nil && s.FindPatterns == nil }

// ElementOf returns the argument of a request that is probably a field or member in the collection
// at args[1], or nil. It is a hint for prefetching.
func (s *Spec) ElementOf(args [][]byte) []byte {
	switch {
	case s.Element > 0:
		return args[s.Element]
	case s.Element < 0:
		return args[len(args)-1]
	}
	return nil
}

// Len returns the number of keys.
func (k *KeyList) Len() int { return k.size }

// Place returns the position of the i-th key among the arguments.
func (k *KeyList) Place(i int) int {
	if k.places != nil {
		return k.places[i]
	}
	return k.first + i*k.step
}

// At returns the i-th key.
func (k *KeyList) At(i int) []byte { return k.args[k.Place(i)] }

// All yields the keys in their order.
func (k KeyList) All(yield func(key []byte) bool) {
	for i := range k.size {
		if !yield(k.At(i)) {
			return
		}
	}
}

// Keyed reports whether the command has keys. A request may still have none: EVAL script 0.
func (s *Spec) Keyed() bool { return s.FirstKey != 0 || s.FindKeys != nil }

// PatternsOf returns the patterns of the keys that a request uses besides those of KeysOf.
func (s *Spec) PatternsOf(args [][]byte) [][]byte {
	if s.FindPatterns == nil {
		return nil
	}
	return s.FindPatterns(args)
}

// KeySpec describes where a request has keys and how they are used: a key specification of
// COMMAND INFO. The server itself finds keys with Spec.KeysOf.
type KeySpec struct {
	Flags string // such as "RW access delete"

	// The search begins at the argument Index. With a Keyword, it begins after that word, which
	// is looked for from Index on; a negative Index counts from the end. Index 0: clients must ask
	// COMMAND GETKEYS.
	Index   int
	Keyword string

	// Counted means that the first argument is the number of keys. Otherwise Last is the place of
	// the last key after the first; a negative Last counts from the end of the request.
	Counted bool
	Last    int
	Step    int // from one key to the next
	// Share means that only the first 1/Share of the remaining arguments are keys; 0: all.
	Share int
}

// KeyAt describes one key at a place among the arguments.
func KeyAt(place int, flags string) KeySpec { return KeySpec{Flags: flags, Index: place, Step: 1} }

// KeysFrom describes keys from a place to the end of the request.
func KeysFrom(place int, flags string) KeySpec {
	return KeySpec{Flags: flags, Index: place, Last: -1, Step: 1}
}

// KeysCounted describes keys that follow their number, which is at this place.
func KeysCounted(place int, flags string) KeySpec {
	return KeySpec{Flags: flags, Index: place, Counted: true, Step: 1}
}

// deriveKeys sets the range of keys and KeySpecs in the usual cases.
func (s *Spec) deriveKeys() {
	if n := len(s.KeySpecs); n > 0 && s.KeySpecs[n-1].Counted && s.FindKeys == nil {
		s.FindKeys = findCountedKeys(s.KeySpecs[:n-1], s.KeySpecs[n-1])
	}
	if (s.KeyFlags != "" && s.FindKeys == nil) || s.LastKey != 0 {
		s.FirstKey = cmp.Or(s.FirstKey, 1)
		s.LastKey = cmp.Or(s.LastKey, 1)
		s.KeyStep = cmp.Or(s.KeyStep, 1)
	}
	if s.Merge != MergeNone {
		s.LastKey = -1
	}
	if s.KeySpecs != nil || s.KeyFlags == "" {
		return
	}
	if s.FindKeys != nil {
		s.KeySpecs = []KeySpec{{Flags: s.KeyFlags}}
		return
	}
	keys := KeySpec{Flags: s.KeyFlags, Index: s.FirstKey, Last: s.LastKey, Step: s.KeyStep}
	if s.OtherKeyFlags != "" {
		s.KeySpecs = []KeySpec{KeyAt(s.FirstKey, s.KeyFlags)}
		keys.Flags = s.OtherKeyFlags
		keys.Index++
	}
	if keys.Last > 0 {
		keys.Last -= keys.Index
	}
	s.KeySpecs = append(s.KeySpecs, keys)
}

// FlagsOfKey returns the flags of a request's i-th key, such as "RW access update".
func (s *Spec) FlagsOfKey(args [][]byte, i int) string {
	switch {
	case s.KeyFlagsOf != nil:
		return s.KeyFlagsOf(args)
	case i == 0:
		return s.KeySpecs[0].Flags
	}
	return s.KeySpecs[len(s.KeySpecs)-1].Flags
}

// findCountedKeys returns FindKeys for keys that follow their number, as in ZUNIONSTORE dst 2 a b. Each of before is
// a single key. If the number is invalid, it finds at least one key, and the command replies with an error.
func findCountedKeys(before []KeySpec, counted KeySpec) func(args [][]byte) []int {
	var places []int
	for _, single := range before {
		places = append(places, single.Index)
	}
	first := counted.Index + 1
	return func(args [][]byte) []int {
		n, _ := resp.ParseInt(args[counted.Index])
		n = max(1, min(n, int64((len(args)-first)/counted.Step)))
		return slices.Insert(KeyPlaces(first, int(n), counted.Step), 0, places...)
	}
}
