package json

import "encoding/binary"

// scratch is an arena allocator for the temporary values that a command builds. It charges all
// allocations to the command's budget.
type scratch struct {
	budget  *budget
	arena   []byte // the chunk that alloc is currently using
	pending int    // bytes charged since the last reset
}

// reset frees everything that alloc has returned.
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

// build returns a value in scratch memory whose body is the concatenation of a, b and c.
func (s *scratch) build(t tag, a, b, c []byte) value {
	n := len(a) + len(b) + len(c)
	return append(append(append(appendHead(s.alloc(maxHeadBytes+n), t, n), a...), b...), c...)
}

// buildNumbers returns a value whose body consists of the given numbers, encoded as uvarints.
func (s *scratch) buildNumbers(t tag, numbers ...uint64) value {
	body := make([]byte, 0, 3*binary.MaxVarintLen64)
	for _, n := range numbers {
		body = binary.AppendUvarint(body, n)
	}
	return s.build(t, body, nil, nil)
}
