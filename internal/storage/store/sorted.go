package store

import "bytes"

// A large sorted set has two trees: main has its elements by score, members has the scores by
// member. A score in members lacks the zero bytes at its end, which are most of an integer's. That
// tree is only in memory, so it is no part of a format.

// SetScore adds a member to a sorted set, or changes its score. score must be a number.
func (c *Collection) SetScore(member []byte, score float64) (created bool) {
	bits := scoreBits(score)
	e := c.write(member, nil, bits)
	if !c.large {
		i, ok := c.packed.find(byScore, member)
		if ok && byScore.numberOf(c.packed.elem(i)) == bits {
			return false
		}
		to := i
		if ok {
			to++
		}
		if c.packed.fits(i, to, e) {
			if ok {
				c.splice(i, to)
			}
			i, _ = c.packed.place(byScore, &target{bits, e[8:]})
			c.splice(i, i, e)
			return !ok
		}
		c.grow()
	}
	return c.moveMember(e)
}

// moveMember puts an element in its place in both trees.
func (c *Collection) moveMember(e []byte) (created bool) {
	x := target{byScore.numberOf(e), e[8:]}
	member := byField.targetOf(x.rest, 0)
	ok := c.members.find(&member, &c.q, true)
	if ok {
		_, old := cutMember(c.members.elem(&c.q))
		if old == x.key {
			return false
		}
		c.take()
		c.main.find(&target{old, x.rest}, &c.p, false)
		c.main.remove(&c.p)
		c.main.descend(&x, &c.p)
		c.members.replace(&c.q, c.memberOf(e), uint8(member.key))
	} else {
		c.take()
		c.main.descend(&x, &c.p) // its leaf arrives in the cache while the other tree changes
		c.members.insert(&c.q, c.memberOf(e), uint8(member.key))
	}
	c.main.findInLeaf(&x, &c.p, true)
	c.main.insert(&c.p, e, 0)
	return !ok
}

// addMember adds the member of an element, which is new, to members.
func (c *Collection) addMember(e []byte) {
	x := byField.targetOf(e[8:], 0)
	c.members.find(&x, &c.q, true)
	c.members.insert(&c.q, c.memberOf(e), uint8(x.key))
}

// memberOf writes the element of members for an element of main to c.member.
func (c *Collection) memberOf(e []byte) []byte {
	c.member = append(appendKey(c.member[:0], e[8:]), bytes.TrimRight(e[:8], "\x00")...)
	return c.member
}

// cutMember divides an element of members into the member and its score, as sortable bits.
func cutMember(e []byte) (member []byte, bits uint64) {
	member, score := cutKey(e)
	return member, firstEight(score)
}

// scoreOf returns the score of a member as sortable bits. c.q then leads to the member.
func (c *Collection) scoreOf(member []byte) (bits uint64, ok bool) {
	x := byField.targetOf(member, 0)
	if !c.members.find(&x, &c.q, false) {
		return 0, false
	}
	_, bits = cutMember(c.members.elem(&c.q))
	return bits, true
}

func (c *Collection) deleteMember(member []byte) bool {
	score, ok := c.scoreOf(member)
	if !ok {
		return false
	}
	c.main.find(&target{score, member}, &c.p, false)
	c.take()
	c.main.remove(&c.p)
	c.members.remove(&c.q)
	return true
}

// cutMembers removes the members at the places from … to-1 of main from members.
func (c *Collection) cutMembers(from, to int) {
	if from == 0 && to == int(c.main.count) {
		c.members.cut(from, to)
		return
	}
	c.main.seek(from, &c.p)
	for ; from < to && c.main.stepToNextLeaf(&c.p); from++ {
		x := byField.targetOf(c.main.elem(&c.p)[8:], 0)
		c.members.find(&x, &c.q, false)
		c.members.remove(&c.q)
		c.p.pos++
	}
}

// Rank returns the place of a member in a sorted set.
func (c *Collection) Rank(member []byte) (i int, ok bool) {
	if !c.large {
		return c.packed.find(byScore, member)
	}
	score, ok := c.scoreOf(member)
	if !ok {
		return 0, false
	}
	i, _ = c.below(target{score, member})
	return i, true
}

// BelowScore returns how many members of a sorted set have a score below this one, or an equal one too.
func (c *Collection) BelowScore(score float64, orEqual bool) int {
	x := target{key: scoreBits(score)}
	if orEqual {
		x.key++
	}
	i, _ := c.below(x)
	return i
}
