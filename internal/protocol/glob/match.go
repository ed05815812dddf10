package glob

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// This file matches a text against a compiled Pattern. A pattern is split at its stars into parts,
// whose elements (a literal, ? or a [...] set) each match one byte. For example,
// "app:*:cache:*.json" has the first part "app:", the middle part ":cache:" and the last part
// ".json".
//
// Begins checks the length and the first part's literals. MatchRest then checks the last part at
// the end of the text, and searches for the middle parts from left to right. It never backtracks,
// because the earliest match of a part leaves the most text for the later parts.
//
// Literals are compared eight bytes at a time. The pattern stores each such word as two integers,
// bytes and mask, and a little-endian word x of the text matches if x&mask == bytes. The mask is
// zero wherever the pattern has no literal.

// Match reports whether all of s matches the pattern. A nil Pattern matches everything.
//
// A caller that tests one text against several patterns can call Begins and MatchRest itself, and
// compute Head only once. The compiler inlines Begins, which rejects most texts that do not match.
func (p *Pattern) Match(s []byte) bool {
	return p == nil || (p.Begins(s, Head(s)) && (p.Decided || p.MatchRest(s)))
}

// MayMatch is a fast check of the length and beginning of s. If it returns false, Match would
// return false too.
func (p *Pattern) MayMatch(s []byte) bool { return p == nil || p.Begins(s, Head(s)) }

// Head returns the first 8 bytes of s as a little-endian integer, padded with zeros if s is
// shorter.
func Head(s []byte) (head uint64) {
	switch n := len(s); {
	case n >= 8:
		return binary.LittleEndian.Uint64(s)
	case n >= 4: // two overlapping 4-byte loads
		return uint64(binary.LittleEndian.Uint32(s)) | uint64(binary.LittleEndian.Uint32(s[n-4:]))<<(8*(n-4)&63)
	}
	for i, c := range s {
		head |= uint64(c) << (8 * i & 63)
	}
	return head
}

// Begins reports whether s has an acceptable length and matches the literal bytes before the
// pattern's first star. head must be Head(s).
func (p *Pattern) Begins(s []byte, head uint64) bool {
	// If s is shorter than minLen, the unsigned subtraction wraps around, so one comparison checks
	// both bounds.
	if head&p.head.mask != p.head.bytes || uint(len(s))-p.minLen > p.maxExtra {
		return false
	}
	for _, w := range p.first.words {
		if binary.LittleEndian.Uint64(s[w.at:w.at+wordBytes])&w.mask != w.bytes {
			return false
		}
	}
	return true
}

// MatchRest completes the match of s. It may be called only if Begins returned true for s.
func (p *Pattern) MatchRest(s []byte) bool {
	if !p.first.matchesSets(s, 0) {
		return false
	}
	if p.general {
		return p.matchLaterParts(s[p.first.size:])
	}
	// Fast path: every remaining part is a literal of at most 8 bytes, so it can be compared as a
	// single word. p.tail is the word for the last part, and p.short holds the middle parts.
	lastAt := len(s) - wordBytes
	var last uint64 // the last 8 bytes of s, with the low bytes zero if s is shorter
	if lastAt >= 0 {
		last = binary.LittleEndian.Uint64(s[lastAt:])
	} else {
		// Here and below, "& 63" does not change the shift count. It lets the compiler omit its
		// check for large shifts.
		last = Head(s) << (-8 * lastAt & 63)
	}
	if last&p.tail.mask != p.tail.bytes {
		return false
	}
	at := p.first.size
	for i := range p.short {
		m := &p.short[i]
		for limit := len(s) - p.last.size - m.size; ; {
			if at > limit {
				return false
			}
			var next uint64
			if at < lastAt {
				next = binary.LittleEndian.Uint64(s[at : at+wordBytes])
			} else {
				// At most 8 bytes remain, so take them from last instead of reading past the end.
				next = last >> (8 * (at - lastAt) & 63)
			}
			if next&m.mask == m.bytes {
				break
			}
			// Skip to the next occurrence of the part's first byte, which m.firsts holds in all
			// eight positions. The XOR turns each occurrence into a zero byte, and the OR excludes
			// the current position. The next line finds the lowest zero byte: ones has a 1 in every
			// byte, and subtracting it sets the high bit of a zero byte. If there is no such byte,
			// at advances by 8.
			diff := next ^ m.firsts | 0xff
			at += bits.TrailingZeros64((diff-ones)&^diff&(0x80*ones)) / 8
		}
		at += m.size
	}
	return true
}

// matchLaterParts reports whether s, the text after the first part, contains the middle parts in
// order and ends with the last part.
func (p *Pattern) matchLaterParts(s []byte) bool {
	end := len(s) - p.last.size
	for _, w := range p.last.words {
		if Head(s[end+w.at:])&w.mask != w.bytes {
			return false
		}
	}
	if !p.last.matchesSets(s, end) {
		return false
	}
	s = s[:end]
	for i := range p.middle {
		next := p.middle[i].find(s)
		if next < 0 {
			return false
		}
		s = s[next:]
	}
	return true
}

// matchesSets reports whether all of the part's [...] sets match when the part starts at offset at
// in s.
func (p *part) matchesSets(s []byte, at int) bool {
	for i := range p.sets {
		if set := &p.sets[i]; !set.has(s[at+set.at]) {
			return false
		}
	}
	return true
}

// find returns the offset in s just past the part's first match, or -1 if there is none.
//
// For parts that contain ? or sets, it uses the Shift-And algorithm (Baeza-Yates and Gonnet, A New
// Approach to Text Searching, 1992). Bit i of p.masks[c] is set if element i matches the byte c,
// and bit i of state is set when the last i+1 bytes match the first i+1 elements. For the part
// "a?c" and the text "abc", state is 001, 010 and then 100 in binary, which completes the match. A
// part with more than 64 elements spreads state over several words.
func (p *part) find(s []byte) int {
	if p.masks == nil {
		if i := bytes.Index(s, p.text); i >= 0 {
			return i + p.size
		}
		return -1
	}
	last := (p.size - 1) >> 6
	bit := uint64(1) << ((p.size - 1) & 63)
	var state mask
	for i, c := range s {
		carry := uint64(1)
		for w := 0; w <= last; w++ {
			state[w], carry = (state[w]<<1|carry)&p.masks[c][w], state[w]>>63
		}
		if state[last]&bit != 0 {
			return i + 1
		}
	}
	return -1
}
