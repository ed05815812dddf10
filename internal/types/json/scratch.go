package json

import "encoding/binary"

// scratch is an arena allocator for the temporary values that a JSON command builds while it edits
// a document. It carves small buffers out of a larger chunk and frees them all together, which
// avoids a heap allocation for each one. It charges all allocations to the command's budget, which
// fails the command if it uses too much temporary memory.
type scratch struct {
	budget  *budget
	arena   []byte // the chunk that alloc is currently using
	pending int    // bytes charged since the last reset
}

// reset frees everything that alloc has returned. It retains the current chunk for reuse, unless
// the chunk is larger than maxRetainedBytes.
func (s *scratch) reset() {
	s.arena = reuse(s.arena)
	s.budget.release(s.pending)
	s.pending = 0
}

// charge adds scratch memory to the budget until the next reset, and reports whether the command
// may continue.
func (s *scratch) charge(bytes int) bool {
	s.pending += bytes
	return s.budget.borrow(bytes)
}

// alloc returns an empty buffer with capacity n, which is valid until the next reset.
func (s *scratch) alloc(n int) []byte {
	s.charge(n)
	if n > cap(s.arena)-len(s.arena) {
		// Start a new chunk. Buffers that were returned earlier keep the old chunk alive.
		s.arena = make([]byte, 0, max(n, min(2*cap(s.arena)+n, maxRetainedBytes)))
	}
	start := len(s.arena)
	s.arena = s.arena[:start+n]
	return s.arena[start : start : start+n]
}

// concat returns the concatenation of a, b and c in scratch memory.
func (s *scratch) concat(a, b, c []byte) []byte {
	return append(append(append(s.alloc(len(a)+len(b)+len(c)), a...), b...), c...)
}

// build returns an encoded JSON value in scratch memory. The value consists of a head, which holds
// the type tag t and the body's length, and a body, which is the concatenation of a, b and c. Three
// parts let an edit join the bytes before a change, the new bytes, and the bytes after it.
func (s *scratch) build(t tag, a, b, c []byte) value {
	n := len(a) + len(b) + len(c)
	return append(append(append(appendHead(s.alloc(maxHeadBytes+n), t, n), a...), b...), c...)
}

// buildNumbers returns a value whose body consists of the given numbers, encoded as uvarints. Such
// a value refers to data that is stored in other records, for example by an ID and a count.
func (s *scratch) buildNumbers(t tag, numbers ...uint64) value {
	body := make([]byte, 0, 3*binary.MaxVarintLen64)
	for _, n := range numbers {
		body = binary.AppendUvarint(body, n)
	}
	return s.build(t, body, nil, nil)
}
