package server

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/request"
)

// Prefetching. Before the session executes a command of a pipeline, it requests the memory that the next
// few commands will need. So the waits for memory overlap. If the data is larger than the processor's
// cache, these waits are most of the cost of a command.

// ahead holds the commands or ops that are prefetched together.
type ahead struct {
	args     [][]byte
	commands [request.PrefetchCommands]request.Command // with a nil Spec for an invalid one
	errs     [request.PrefetchCommands]error
	ops      [request.PrefetchCommands]request.Op
	ends     [request.PrefetchCommands]int // of each in the input
}

// aheadPool lends buffers to sessions while they work.
var aheadPool = sync.Pool{New: func() any { return new(ahead) }}

// runAhead executes the first commands in data together. It returns how many bytes they had, or 0 if there
// are not at least two complete commands.
func (s *respSession) runAhead(data []byte) (took int) {
	a := aheadPool.Get().(*ahead)
	n := s.parseAhead(a, data)
	if n >= 2 {
		for i := range a.commands[:n] {
			c := &a.commands[i]
			c.Spec, a.errs[i] = s.srv.table.Resolve(c.Args)
			if a.errs[i] == nil {
				s.StoreKeys(c.Spec, c.Args)
			}
		}
		s.backend.Prefetch(a.commands[:n], nil)
		took = s.executeAhead(a, n)
	}
	s.Release()
	if n < 2 || took < a.ends[n-1] {
		s.parser.Reset() // it has parsed more than was executed
	}
	clear(a.args)
	a.args = a.args[:0]
	aheadPool.Put(a)
	return took
}

// parseAhead parses complete commands at the start of data. It stops at an inline command, because parsing
// that changes the input, and at invalid input. The normal parser handles both.
func (s *respSession) parseAhead(a *ahead, data []byte) (n int) {
	for off := 0; n < len(a.commands) && off < len(data) && data[off] == '*'; n++ {
		start := len(a.args)
		args, took, err := s.parser.Next(data[off:], a.args)
		if err != nil || took == 0 || len(args) == start {
			break
		}
		a.args = args
		off += took
		a.commands[n] = request.Command{Args: args[start:]}
		a.ends[n] = off
	}
	return n
}

// executeAhead executes the commands one after another until the session must wait or gets another
// database. It returns how many bytes they had.
func (s *respSession) executeAhead(a *ahead, n int) (took int) {
	database := s.Database
	for i := range a.commands[:n] {
		c := &a.commands[i]
		if s.barrier {
			s.parked = true
			break
		}
		s.memory.request = requestCost(a.ends[i]-took, len(c.Args))
		took = a.ends[i]
		s.hint = c.Hint
		s.executeAs(c.Spec, c.Args, a.errs[i])
		if s.parked || s.closing || s.crowded() || s.Database != database {
			break
		}
	}
	s.hint = request.Hint{}
	return took
}
