package store

import (
	"bytes"
	"encoding/binary"
)

// A long member of a sorted set, such as a scheduled job, is stored only in main. In its place,
// members contains a stub with the member's hash and score.
//
// A lookup finds the stub by the hash, and then confirms that main has the member with that score.
// So no result depends on hashes being unique.
//
// A scan goes in the other direction, from a stub to its member. The score is not enough for that,
// because many members can share it. So a stub also has a locator: a prefix of the member that is long
// enough to sort after the previous element of main. One search for the score and the locator leads to
// the member. For example, the locator of "job:1234:…" after "job:1199:…" must begin with "job:12". It is
// empty if the previous element has another score. An insertion may have to extend the locator of the next
// member (see insertScored). A removal leaves all locators valid.
//
// If members have a long common prefix, their locators would be almost as long as they are. So the
// stub of such a member keeps only the end of its locator. The rest is a shared prefix, which is another
// element of members, and counts the stubs that refer to it.
//
//	stub           keyless │ hash of the member u64    │ 0 │ wholeLocator │ score 8 │ locator
//	stub           keyless │ hash of the member u64    │ 0 │ splitLocator │ score 8 │ number of the prefix u64 │ end
//	shared prefix  keyless │ number of the prefix u64  │ 0 │ sharedPrefix │ references u32 │ prefix
//
// These elements have an empty key, so members can hold only one of them for each number. If a number
// is taken, the member gets no stub and is stored in both trees, like a short member. So chosen hash
// collisions cost memory, but no time.
type stub []byte

// LongMemberBytes is the length above which a member of a large sorted set is stored only once.
const LongMemberBytes = 64

const (
	// keyless begins an element of members that contains its number instead of a key. cutKey skips
	// the number as it skips the expiry of a field.
	keyless = expiring

	roleAt      = expiringHead + 1 // after the empty key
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
	// locatorStep is the multiple to which the lengths of locators are rounded up. Locators then rarely
	// need to be extended, and neighbors share the same prefix.
	locatorStep = 8
	// locatorEnd is the part of a split locator that stays in the stub. It includes at least 8 bytes that the
	// previous member has too, so that the prefix is common to many members instead of only those two.
	locatorEnd = 2 * locatorStep
	// longestWholeLocator is the length above which a locator is split.
	longestWholeLocator = 32
)

func isLong(member []byte) bool { return len(member) > LongMemberBytes }

// isStub reports whether an element of members is a stub.
func isStub(e []byte) bool { return e[0] == keyless && e[roleAt] != sharedPrefix }

// score returns the member's score as sortable bits.
func (s stub) score() uint64 { return binary.BigEndian.Uint64(s[keylessHead:]) }

// prefixNumberOf returns the number of the shared prefix to which an element of members refers, if any.
func prefixNumberOf(e []byte) (number uint64, ok bool) {
	if e[0] != keyless || e[roleAt] != splitLocator {
		return 0, false
	}
	return load8(e[stubHead:]), true
}

// locatorLength returns the length of the locator that an element of main needs after previous, which
// may be nil. Because of rounding, the result can exceed the length of the member.
func locatorLength(previous, e []byte) int {
	// The first step compares the scores.
	for n := 0; ; n += locatorStep {
		end := n + locatorStep
		if end > min(len(previous), len(e)) || load8(previous[n:]) != load8(e[n:]) {
			return n
		}
	}
}

// addStub adds the stub for an element of main, whose member has this hash. It returns false, and
// changes nothing, if a number that it needs is taken.
func (c *Collection) addStub(hash uint64, previous, e []byte) bool {
	length := locatorLength(previous, e)
	locator := e[8:min(8+length, len(e))]
	role := uint8(wholeLocator)
	var number uint64
	if length > longestWholeLocator {
		role = splitLocator
		prefix := locator[:length-locatorEnd]
		locator = locator[len(prefix):]
		number = ^elementHash(prefix) // differs from the hash, because the prefix may also be a member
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

// addLongMembers adds all long members of main to members, and leaves no free space in its leaves.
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

// beginKeyless writes the head of a keyless element to the buffer of c.member.
func (c *Collection) beginKeyless(number uint64, role uint8) []byte {
	return append(le.AppendUint64(append(c.member[:0], keyless), number), 0, role)
}

// findFreeNumber reports whether a keyless element may use a number. If so, c.q leads to its place.
// The hash of the empty member is reserved, because that member has an empty key too.
func (c *Collection) findFreeNumber(number uint64) bool {
	return !c.members.find(&target{key: number}, &c.q, true) && number != elementHash(nil)
}

// retainPrefix adds a reference to a shared prefix, and creates it if necessary. It returns false if
// another element has its number.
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

// releasePrefix removes a reference to a shared prefix, and removes the prefix with its last reference.
func (c *Collection) releasePrefix(number uint64) {
	c.members.find(&target{key: number}, &c.q, false)
	if c.addReferences(-1) == 0 {
		c.members.remove(&c.q)
	}
}

// addReferences changes the reference count of the shared prefix at c.q, and returns the new count.
func (c *Collection) addReferences(delta int) uint32 {
	c.members.own(&c.q)
	field := c.members.elem(&c.q)[keylessHead:]
	count := le.Uint32(field) + uint32(delta)
	le.PutUint32(field, count)
	return count
}

// appendLocator appends the whole locator of a stub to dst.
func (c *Collection) appendLocator(dst []byte, s stub) []byte {
	end := s[stubHead:]
	if number, ok := prefixNumberOf(s); ok {
		c.members.find(&target{key: number}, &c.q, false)
		dst = append(dst, c.members.elem(&c.q)[prefixHead:]...)
		end = end[8:]
	}
	return append(dst, end...)
}

// locate returns the element to which a stub's score and locator lead.
func (c *Collection) locate(score uint64, locator []byte) Element {
	c.main.find(&target{score, locator}, &c.p, true)
	c.main.stepToNextLeaf(&c.p)
	return read(KindSorted, c.main.elem(&c.p))
}
