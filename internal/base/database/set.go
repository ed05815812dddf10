package database

import "slices"

// Set is an immutable set of database numbers. It never contains the numbers of staging keys, unless
// it is the set of all databases or was derived from it. The zero value is empty.
type Set struct {
	listed   []int // sorted
	inverted bool  // the set contains every number that is not listed
}

// SetOf returns the set of the given numbers. If one of them is All, the set contains every
// database.
func SetOf(numbers ...int) Set {
	if slices.Contains(numbers, All) {
		return Set{inverted: true}
	}
	return Set{listed: slices.Compact(slices.Sorted(slices.Values(numbers)))}
}

// Has reports whether s contains db.
func (s Set) Has(db int) bool {
	_, listed := slices.BinarySearch(s.listed, db)
	return listed != s.inverted
}

// IsEmpty reports whether s contains no database.
func (s Set) IsEmpty() bool { return !s.inverted && len(s.listed) == 0 }

// IsAll reports whether s contains every database, however many there are.
func (s Set) IsAll() bool { return s.inverted && len(s.listed) == 0 }

// Numbers returns the members of s in ascending order, or nil if s was derived from the set of all
// databases. The caller must not modify the result.
func (s Set) Numbers() []int {
	if s.inverted {
		return nil
	}
	return s.listed
}

// Union returns the databases that are in s or t.
func (s Set) Union(t Set) Set {
	if s.IsEmpty() {
		return t
	}
	return s.combine(t, func(inS, inT bool) bool { return inS || inT })
}

// Without returns the databases that are in s but not in t.
func (s Set) Without(t Set) Set {
	return s.combine(t, func(inS, inT bool) bool { return inS && !inT })
}

func (s Set) combine(t Set, keep func(inS, inT bool) bool) Set {
	inverted := keep(s.inverted, t.inverted)
	candidates := SetOf(slices.Concat(s.listed, t.listed)...).listed
	isUnlisted := func(db int) bool { return keep(s.Has(db), t.Has(db)) == inverted }
	return Set{slices.DeleteFunc(candidates, isUnlisted), inverted}
}

// lowMask has the bits of all databases below Low.
const lowMask = 1<<Low - 1

// Mask returns s in the format of releases up to 0.4.0, in which bit n stands for database n and a
// full mask for all databases. ok is false if that format cannot represent s.
func (s Set) Mask() (mask uint16, ok bool) {
	if s.inverted {
		return lowMask, s.IsAll()
	}
	for _, db := range s.listed {
		if db >= Low {
			return 0, false
		}
		mask |= 1 << db
	}
	return mask, mask != lowMask
}

// SetOfMask is the inverse of Set.Mask.
func SetOfMask(mask uint16) (s Set) {
	if mask == lowMask {
		return SetOf(All)
	}
	for db := range Low {
		if mask&(1<<db) != 0 {
			s.listed = append(s.listed, db)
		}
	}
	return s
}

// Within returns s as it applies where there are count databases: the set of all databases if s
// lists each of them, and otherwise s itself.
func (s Set) Within(count int) Set {
	if !s.inverted && len(s.listed) == count && s.listed[count-1] == count-1 {
		return SetOf(All)
	}
	return s
}
