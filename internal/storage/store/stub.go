package store

import (
	"bytes"
	"encoding/binary"
)

// A stub represents a long member in the members tree of a large sorted set (see sorted.go). To
// save memory, a long member, such as a scheduled job, is stored only in the main tree, and its
// stub holds the member's hash and score.
//
// A lookup finds the stub by hash and then confirms that main contains the member with that score.
// Correctness therefore never depends on hashes being unique.
//
// A scan has to go in the other direction, from a stub to its member. The score is not enough for
// that, because many members can share it, so a stub also holds a locator. This is a prefix of the
// member that is long enough to sort after the preceding element in main, so that one search for
// the score and the locator finds the member. For example, if "job:1234:…" follows "job:1199:…",
// its locator must begin with "job:12". The locator is empty if the preceding element has a
// different score. An insertion may have to extend the next member's locator (see insertScored),
// whereas a removal never invalidates a locator.
//
// If members have a long common prefix, their locators would be almost as long as the members
// themselves. In that case, the stub stores only the end of the locator. The beginning is stored
// once, as a reference-counted shared prefix, which is a separate element in members. The three
// layouts are:
//
//	stub           keyless │ member hash u64   │ 0 │ wholeLocator │ score 8 │ locator
//	stub           keyless │ member hash u64   │ 0 │ splitLocator │ score 8 │ prefix number u64 │ locator end
//	shared prefix  keyless │ prefix number u64 │ 0 │ sharedPrefix │ references u32 │ prefix
//
// All of these elements have an empty key, so members can hold only one of them per sort number
// (the hash or prefix number). If a number is already taken, the member is stored in both trees
// like a short member, without a stub. Deliberate hash collisions can therefore increase memory use
// but cannot slow down operations.
type stub []byte

// LongMemberBytes is the length above which a member of a large sorted set is stored only once.
const LongMemberBytes = 64

const (
	// keyless marks an element of members that stores its sort number instead of a key. It has the
	// same value as expiryMarker, so that cutKey skips the number in the same way as a field's
	// expiry time.
	keyless = expiryMarker

	roleAt      = expiryHeaderLen + 1 // after the empty key
	keylessHead = roleAt + 1
	stubHead    = keylessHead + 8
	prefixHead  = keylessHead + 4
)

// The roles of keyless elements.
const (
	wholeLocator = iota
	splitLocator
	sharedPrefix
)

const (
	// locatorStep is the granularity to which locator lengths are rounded up. Rounding means that
	// locators rarely need to be extended, and that neighboring members can share a prefix.
	locatorStep = 8
	// locatorEnd is the number of bytes of a split locator that are stored in the stub. They
	// include at least 8 bytes in common with the preceding member, so that the shared prefix is
	// likely to suit many members rather than just those two.
	locatorEnd = 2 * locatorStep
	// longestWholeLocator is the length above which a locator is split.
	longestWholeLocator = 32
)

func isLong(member []byte) bool { return len(member) > LongMemberBytes }

// isStub reports whether an element of members is a stub.
func isStub(e []byte) bool { return e[0] == keyless && e[roleAt] != sharedPrefix }

// score returns the member's score, encoded as by scoreBits.
func (s stub) score() uint64 { return binary.BigEndian.Uint64(s[keylessHead:]) }

// prefixNumberOf returns the number of the shared prefix to which an element of members refers, if
// any.
func prefixNumberOf(e []byte) (number uint64, ok bool) {
	if e[0] != keyless || e[roleAt] != splitLocator {
		return 0, false
	}
	return load8(e[stubHead:]), true
}

// locatorLength returns the length of the locator that the element e of main needs in order to sort
// after previous, which may be nil. Because of rounding, the result can exceed the length of the
// member.
func locatorLength(previous, e []byte) int {
	// The first iteration compares the scores.
	for n := 0; ; n += locatorStep {
		end := n + locatorStep
		if end > min(len(previous), len(e)) || load8(previous[n:]) != load8(e[n:]) {
			return n
		}
	}
}

// addStub adds a stub for the element e of main, whose member has the given hash. If a sort number
// that it needs is already taken, it returns false and changes nothing.
func (c *Collection) addStub(hash uint64, previous, e []byte) bool {
	length := locatorLength(previous, e)
	// An element of main is an 8-byte score followed by the member.
	locator := e[8:min(8+length, len(e))]
	role := uint8(wholeLocator)
	var number uint64
	if length > longestWholeLocator {
		role = splitLocator
		prefix := locator[:length-locatorEnd]
		locator = locator[len(prefix):]
		// Invert the hash to avoid a collision when the prefix is itself a member.
		number = ^elementHash(prefix)
		if !c.retainPrefix(number, prefix) {
			return false
		}
	}
	if !c.findFreeNumber(hash) {
		if role == splitLocator {
			c.releasePrefix(number)
		}
		return false
	}
	b := append(c.beginKeyless(hash, role), e[:8]...)
	if role == splitLocator {
		b = le.AppendUint64(b, number)
	}
	c.member = append(b, locator...)
	c.members.insert(&c.q, c.member, uint8(hash))
	return true
}

// addLongMembers adds all long members in main to the members tree, without reserving spare
// capacity in its leaves.
func (c *Collection) addLongMembers() {
	c.members.tight = true
	var w walk
	var previous []byte
	for i := range c.total() {
		e := c.raw(i, &w)
		if isLong(e[8:]) {
			c.addMember(previous, e)
		}
		previous = e
	}
}

// beginKeyless encodes the header of a keyless element, reusing the buffer c.member.
func (c *Collection) beginKeyless(number uint64, role uint8) []byte {
	return append(le.AppendUint64(append(c.member[:0], keyless), number), 0, role)
}

// findFreeNumber reports whether a sort number is available for a keyless element, and if so,
// positions c.q at the insertion point. The hash of the empty member is never available, because
// that member also has an empty key.
func (c *Collection) findFreeNumber(number uint64) bool {
	return !c.members.find(&target{key: number}, &c.q, true) && number != elementHash(nil)
}

// retainPrefix adds a reference to a shared prefix, creating the prefix if necessary. It returns
// false if the prefix's number is taken by a different element.
func (c *Collection) retainPrefix(number uint64, prefix []byte) bool {
	if c.findFreeNumber(number) {
		c.member = append(le.AppendUint32(c.beginKeyless(number, sharedPrefix), 1), prefix...)
		c.members.insert(&c.q, c.member, uint8(number))
		return true
	}
	if number == elementHash(nil) {
		return false
	}
	if e := c.members.elem(&c.q); isStub(e) || !bytes.Equal(e[prefixHead:], prefix) {
		return false
	}
	c.addReferences(1)
	return true
}

// releasePrefix drops a reference to a shared prefix, and removes the prefix if that was the last
// reference.
func (c *Collection) releasePrefix(number uint64) {
	c.members.find(&target{key: number}, &c.q, false)
	if c.addReferences(-1) == 0 {
		c.members.remove(&c.q)
	}
}

// addReferences changes the reference count of the shared prefix at c.q, and returns the new count.
func (c *Collection) addReferences(delta int) uint32 {
	// The count is modified in place, so first copy any shared nodes on the path.
	c.members.own(&c.q)
	field := c.members.elem(&c.q)[keylessHead:]
	count := le.Uint32(field) + uint32(delta)
	le.PutUint32(field, count)
	return count
}

// appendLocator appends a stub's complete locator, including any shared prefix, to dst.
func (c *Collection) appendLocator(dst []byte, s stub) []byte {
	end := s[stubHead:]
	if number, ok := prefixNumberOf(s); ok {
		c.members.find(&target{key: number}, &c.q, false)
		dst = append(dst, c.members.elem(&c.q)[prefixHead:]...)
		// Skip the prefix number.
		end = end[8:]
	}
	return append(dst, end...)
}

// locate returns the element of main that is identified by a stub's score and locator.
func (c *Collection) locate(score uint64, locator []byte) Element {
	c.main.find(&target{score, locator}, &c.p, true)
	c.main.stepToNextLeaf(&c.p)
	return decodeElement(KindSorted, c.main.elem(&c.p))
}
