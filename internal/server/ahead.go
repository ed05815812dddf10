package server

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Prefetching. Before the session executes a command of a pipeline, it requests the memory that the next
// few commands will need. So the waits for memory overlap. If the data is larger than the processor's
// cache, these waits are most of the cost of a command.

// aheadCommands is the number of commands that are prefetched together. More of them would exceed the
// number of memory loads that a processor can have in progress.
const aheadCommands = 16

// ahead holds the commands that are prefetched together.
type ahead struct {
	args     [][]byte
	commands [aheadCommands]aheadCommand
	places   [aheadCommands]place
	database int // with which the keys were located
}

type aheadCommand struct {
	arg0, arg1 int // arguments are ahead.args[arg0:arg1]
	end        int // end of the command in the input
	spec       *command.Spec
	err        error
}

// aheadPool lends buffers to sessions while they work.
var aheadPool = sync.Pool{New: func() any { return new(ahead) }}

// keyPipeline reads the keys of a GETBATCH two groups before they are looked up, and prefetches their memory meanwhile.
type keyPipeline struct {
	keys   wire.Keys
	groups [3]keyGroup
	read   int // number of groups that were read
	ahead  store.Prefetcher
}

type keyGroup struct {
	keys   [store.StepLookups][]byte
	places [store.StepLookups]place
	n      int
}

// next returns the next keys to look up; an empty group after the last one.
func (p *keyPipeline) next(s *Session) (*keyGroup, error) {
	for {
		if err := p.fill(s, &p.groups[p.read%len(p.groups)]); err != nil {
			return nil, err
		}
		if p.read++; p.read >= len(p.groups) {
			return &p.groups[p.read%len(p.groups)], nil // the oldest
		}
	}
}

// fill reads the next keys into g, and takes a step of prefetching.
func (p *keyPipeline) fill(s *Session, g *keyGroup) error {
	prefetch := s.muchData()
	for g.n = 0; g.n < len(g.keys); g.n++ {
		key, ok, err := p.keys.Next(&s.srv.limits)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		at := s.placeOf(key)
		if g.keys[g.n], g.places[g.n] = key, at; prefetch {
			p.ahead.Add(at.p.Table, at.hash)
		}
	}
	p.ahead.Step()
	return nil
}

// fetch prefetches the memory for lookups at places. Some places may be empty.
func fetch(places []place) {
	var ahead store.Prefetcher
	for i, at := range places {
		if at.p != nil && (i == 0 || at != places[i-1]) {
			ahead.Add(at.p.Table, at.hash)
		}
	}
	ahead.Flush()
}

// runAhead executes the first commands in data together. It returns how many bytes they had, or 0 if there
// are not at least two complete commands.
func (s *respSession) runAhead(data []byte) (took int) {
	a := aheadPool.Get().(*ahead)
	n := s.parseAhead(a, data)
	if n >= 2 {
		s.fetchAhead(a, n)
		took = s.executeAhead(a, n)
	}
	s.forgetStored()
	if n < 2 || took < a.commands[n-1].end {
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
	for off := 0; n < aheadCommands && off < len(data) && data[off] == '*'; n++ {
		start := len(a.args)
		args, took, err := s.parser.Next(data[off:], a.args)
		if err != nil || took == 0 || len(args) == start {
			break
		}
		a.args = args
		off += took
		a.commands[n] = aheadCommand{arg0: start, arg1: len(args), end: off}
	}
	return n
}

// fetchAhead prefetches the memory for the lookups of the commands.
func (s *respSession) fetchAhead(a *ahead, n int) {
	a.database = s.database
	for i := range a.commands[:n] {
		c := &a.commands[i]
		a.places[i] = place{}
		args := a.args[c.arg0:c.arg1]
		if c.spec, c.err = s.srv.table.Resolve(args); c.err != nil {
			continue
		}
		if s.storeKeys(c.spec, args); c.spec.Kind == command.KindServer {
			continue
		}
		if c.spec.Kind == command.KindWrite && s.clustered {
			continue // applied later by another goroutine
		}
		if c.spec.FirstKey > 0 {
			a.places[i] = s.placeOf(args[c.spec.FirstKey])
		}
	}
	fetch(a.places[:n])
	for from, to := 0, 1; to <= n; to++ {
		if to == n || a.places[to] != a.places[from] {
			if to-from > 2 && a.places[from].p != nil {
				a.fetchElements(from, to)
			}
			from = to
		}
	}
}

// fetchElements prefetches within a collection, which is the key of all commands from … to-1.
func (a *ahead) fetchElements(from, to int) {
	var room [store.PrefetchAtOnce][]byte
	var key []byte
	elements := room[:0]
	for i := from; i < to && len(elements) < len(room); i++ {
		c := &a.commands[i]
		if e := c.spec.ElementOf(a.args[c.arg0:c.arg1]); e != nil {
			key, elements = a.args[c.arg0+1], append(elements, e)
		}
	}
	if at := a.places[from]; len(elements) > 0 {
		at.p.Table.PrefetchElements(at.hash, key, elements)
	}
}

// executeAhead executes the commands one after another until the session must wait or gets another database. It
// returns how many bytes they had.
func (s *respSession) executeAhead(a *ahead, n int) (took int) {
	for i := range a.commands[:n] {
		c := &a.commands[i]
		if s.barrier {
			s.parked = true
			break
		}
		args := a.args[c.arg0:c.arg1]
		s.memory.request = requestCost(c.end-took, len(args))
		took = c.end
		s.place = a.places[i]
		s.executeAs(c.spec, args, c.err)
		s.place = place{}
		if s.parked || s.closing || s.crowded() || s.database != a.database {
			break
		}
	}
	return took
}
