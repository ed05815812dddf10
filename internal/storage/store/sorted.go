package store

import "bytes"

// A large sorted set consists of two trees. The main tree holds the elements in score order, and
// the members tree maps each member to its score. An element e of the main tree is an 8-byte
// encoded score followed by the member, so e[8:] is the member. In the methods below, c.p is a path
// into main and c.q is a path into members.
//
// The members tree stores scores without their trailing zero bytes, which saves most of the 8 bytes
// for an integer score. To avoid storing a long member twice, it holds only a stub for it. A stub
// is a keyless element with the member's hash, its score and a locator, which is a prefix of the
// member that is long enough to find it in main (see stub.go). The members tree exists only in
// memory and is not part of any persistent format.

// SetScore adds a member to a sorted set or updates its score, and reports whether the member is
// new. score must not be NaN.
func (c *Collection) SetScore(member []byte, score float64) (created bool) {
	bits := scoreBits(score)
	e := c.encodeElement(member, nil, bits)
	if !c.large {
		i, ok := c.packed.find(byScore, member)
		if ok && byScore.numberOf(c.packed.elem(i)) == bits {
			return false
		}
		to := i
		if ok {
			to++
		}
		if c.fitsPacked(i, to, e) {
			if ok {
				c.splice(i, to)
			}
			i, _ = c.packed.search(byScore, &target{bits, e[8:]})
			c.splice(i, i, e)
			return !ok
		}
		c.grow()
	}
	return c.moveMember(e)
}

// moveMember inserts e into both trees, replacing the member's previous element if it has one.
func (c *Collection) moveMember(e []byte) (created bool) {
	x := target{byScore.numberOf(e), e[8:]}
	if isLong(x.rest) {
		return c.moveLongMember(&x, e)
	}
	member := byName.targetOf(x.rest, 0)
	ok := c.members.find(&member, &c.q, true)
	if ok {
		_, old := cutMember(c.members.elem(&c.q))
		if old == x.key {
			return false
		}
		c.takeTrees()
		c.main.find(&target{old, x.rest}, &c.p, false)
		c.main.remove(&c.p)
		c.main.descend(&x, &c.p)
		c.members.replace(&c.q, c.memberOf(e), uint8(member.key))
	} else {
		c.takeTrees()
		c.main.descend(&x, &c.p) // prefetches the leaf while members is updated
		c.members.insert(&c.q, c.memberOf(e), uint8(member.key))
	}
	c.main.findInLeaf(&x, &c.p, true)
	c.insertScored(e)
	return !ok
}

// moveLongMember implements moveMember for a long member. x is the element's target in main.
func (c *Collection) moveLongMember(x *target, e []byte) (created bool) {
	old, ok := c.scoreOf(x.rest)
	if ok && old == x.key {
		return false
	}
	if ok {
		c.deleteFound(old, x.rest)
	}
	c.takeTrees()
	c.main.find(x, &c.p, true)
	c.addMember(c.main.neighbor(&c.p, -1), e)
	c.insertScored(e)
	return !ok
}

// insertScored inserts an element into main at c.p. If the next member's locator would then lead to
// the new element instead, insertScored first extends that locator (see stub.go).
func (c *Collection) insertScored(e []byte) {
	next := c.main.neighbor(&c.p, 0)
	if next != nil && isLong(next[8:]) {
		needed := locatorLength(e, next)
		if needed > 0 && needed > locatorLength(c.main.neighbor(&c.p, -1), next) {
			c.findMember(next[8:])
			c.removeMember()
			c.addMember(e, next)
		}
	}
	c.main.insert(&c.p, e, 0)
}

// addMember adds e's member to the members tree, which must not contain it yet. previous is the
// element that precedes e in main, or nil.
func (c *Collection) addMember(previous, e []byte) {
	x := byName.targetOf(e[8:], 0)
	if isLong(x.rest) && c.addStub(x.key, previous, e) {
		return
	}
	c.members.find(&x, &c.q, true)
	c.members.insert(&c.q, c.memberOf(e), uint8(x.key))
}

// loadMember is like addMember for an element from an external source, which may be a duplicate. It
// returns false if the set already contains the member. It may modify c.p.
func (c *Collection) loadMember(previous, e []byte) bool {
	if isLong(e[8:]) {
		_, exists := c.scoreOf(e[8:])
		if !exists {
			c.addMember(previous, e)
		}
		return !exists
	}
	x := byName.targetOf(e[8:], 0)
	if c.members.find(&x, &c.q, true) {
		return false
	}
	c.members.insert(&c.q, c.memberOf(e), uint8(x.key))
	return true
}

// memberOf converts an element of main to the corresponding element of members. The result is
// stored in c.member.
func (c *Collection) memberOf(e []byte) []byte {
	c.member = append(appendKey(c.member[:0], e[8:]), bytes.TrimRight(e[:8], "\x00")...)
	return c.member
}

// cutMember splits an element of members into the member and its score, encoded as by scoreBits.
// The element must not be keyless.
func cutMember(e []byte) (member []byte, bits uint64) {
	member, score := cutKey(e)
	return member, firstEight(score)
}

// findMember positions c.q at a member in the members tree or, failing that, at the stub with the
// member's hash. Finding a stub does not prove that the set contains the member, because the stub
// may belong to another member with the same hash.
func (c *Collection) findMember(member []byte) (found bool) {
	x := byName.targetOf(member, 0)
	if c.members.find(&x, &c.q, false) {
		return true
	}
	return isLong(member) && c.members.find(&target{key: x.key}, &c.q, false) && isStub(c.members.elem(&c.q))
}

// scoreOf returns a member's score, encoded as by scoreBits. On success, c.q points to the member
// or its stub. In the case of a stub, c.p also points to the member in main.
func (c *Collection) scoreOf(member []byte) (bits uint64, ok bool) {
	if !c.findMember(member) {
		return 0, false
	}
	e := c.members.elem(&c.q)
	if e[0] != keyless {
		_, bits = cutMember(e)
		return bits, true
	}
	bits = stub(e).score()
	return bits, c.main.find(&target{bits, member}, &c.p, false)
}

// seekFound positions c.p at the member that scoreOf has just found, unless scoreOf already did so.
func (c *Collection) seekFound(score uint64, member []byte) {
	if !isLong(member) || !isStub(c.members.elem(&c.q)) {
		c.main.find(&target{score, member}, &c.p, false)
	}
}

func (c *Collection) deleteMember(member []byte) bool {
	score, ok := c.scoreOf(member)
	if ok {
		c.deleteFound(score, member)
	}
	return ok
}

// deleteFound removes the member that scoreOf has just found from both trees.
func (c *Collection) deleteFound(score uint64, member []byte) {
	c.seekFound(score, member)
	c.takeTrees()
	c.main.remove(&c.p)
	c.removeMember()
}

// removeMember removes the member or the stub at c.q from members.
func (c *Collection) removeMember() {
	number, shared := prefixNumberOf(c.members.elem(&c.q))
	c.members.remove(&c.q)
	if shared {
		c.releasePrefix(number)
	}
}

// cutMembers removes from the members tree the members whose ranks in main are in the range [from,
// to).
func (c *Collection) cutMembers(from, to int) {
	// When all members are removed, drop the whole tree instead of looking up each one.
	if from == 0 && to == int(c.main.count) {
		c.members.dropSubtree(c.members.root)
		c.members.root = 0
		return
	}
	c.main.seek(from, &c.p)
	for ; from < to && c.main.stepToNextLeaf(&c.p); from++ {
		c.findMember(c.main.elem(&c.p)[8:])
		c.removeMember()
		c.p.pos++
	}
}

// membersByHash implements ByHash for a large sorted set.
func (c *Collection) membersByHash(from uint64, yield func(uint64, Element) bool) {
	// Members with equal hashes must be returned in bytewise order, but a stub always sorts first
	// among the elements with its hash. A stub's member is therefore deferred until we reach an
	// element that sorts after it.
	var deferred Element
	var deferredHash uint64
	var locator []byte
	var p path
	c.members.find(&target{key: from}, &p, true)
	for ; c.members.stepToNextLeaf(&p); p.pos++ {
		e := c.members.elem(&p)
		hash := byName.numberOf(e)
		if deferred.Key != nil && (hash != deferredHash || bytes.Compare(deferred.Key, byName.keyOf(e)) < 0) {
			if !yield(deferredHash, deferred) {
				return
			}
			deferred = Element{}
		}
		if e[0] != keyless {
			member, score := cutMember(e)
			if !yield(hash, Element{Key: member, Score: scoreOf(score)}) {
				return
			}
		} else if isStub(e) {
			locator = c.appendLocator(locator[:0], e)
			deferred = c.locate(stub(e).score(), locator)
			deferredHash = hash
		}
	}
	if deferred.Key != nil {
		yield(deferredHash, deferred)
	}
}

// Rank returns the index of a member in a set or sorted set.
func (c *Collection) Rank(member []byte) (i int, ok bool) {
	if !c.large {
		return c.packed.find(c.main.order, member)
	}
	if c.kind == KindSet {
		return c.below(c.main.order.targetOf(member, 0))
	}
	score, ok := c.scoreOf(member)
	if !ok {
		return 0, false
	}
	c.seekFound(score, member)
	return c.main.indexOf(&c.p), true
}

// BelowScore returns the number of members in a sorted set whose score is less than score. If
// orEqual is true, it also counts the members with exactly that score.
func (c *Collection) BelowScore(score float64, orEqual bool) int {
	x := target{key: scoreBits(score)}
	if orEqual {
		// Encoded scores are ordered integers, so adding 1 gives the next possible score.
		x.key++
	}
	i, _ := c.below(x)
	return i
}
