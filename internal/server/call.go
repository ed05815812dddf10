package server

import (
	"bytes"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Commands of Spec.Do: those on data types, and those with keys in different roles, such as RENAME.

// sessionData lets a read find the keys that it has locked with multiKey.collect and lock.
type sessionData struct{ *respSession }

// Find implements command.Data.
func (d sessionData) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	return d.findAt(d.multi.placeOf(d.srv, key), key, e)
}

func (s *Session) findAt(at place, key []byte, e *store.Entry) (*store.Stripe, uint64, bool) {
	found := s.lookUp(at, key)
	*e = s.entry
	return at.p.Table.Stripe(at.hash), at.hash, found
}

// callData is the data of a read whose stripes are locked.
type callData struct {
	call command.Call
	s    *Session
	keys *multiKey
	// A read of one key needs its place twice, and keys is empty.
	at     place
	locked bool // the stripe of at
	long   bool // the read has a place in Server.longReads
}

// Find implements command.Data.
func (d *callData) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	at := d.at
	if at.p == nil {
		at = d.keys.placeOf(d.s.srv, key)
	}
	if s, h, found = d.s.findAt(at, key, e); !found {
		d.s.srv.hub.KeyMissed(key)
	}
	return s, h, found
}

// longRead is the number of elements from which on reads take turns. They run on goroutines of their
// own, and many of them would leave no processor for Raft and for short requests.
const longRead = 50_000

// Unlock lets writers continue; see command.Call.Unlock.
func (d *callData) Unlock(n int) {
	d.unlock()
	if n >= longRead && !d.long {
		d.s.srv.longReads <- struct{}{}
		d.long = true
	}
}

func (d *callData) unlock() {
	if d.locked {
		d.at.p.Table.Stripe(d.at.hash).Unlock()
		d.locked = false
	}
	d.keys.unlock()
}

// lock locks the stripes of all keys of a read.
func (d *callData) lock(spec *command.Spec, args [][]byte) {
	if spec.OneKey() {
		if d.at = d.s.place; d.at.p == nil {
			d.at = d.s.placeOf(args[1])
		}
		d.at.p.Table.Stripe(d.at.hash).Lock()
		d.locked = true
		return
	}
	m := d.keys
	m.collect(d.s.srv, spec, args)
	if len(spec.PatternsOf(args)) > 0 { // all keys are in one partition: see together
		m.lockAll(m.keys[0].p)
	} else {
		m.lock(args)
	}
}

func (d *callData) release() {
	d.unlock()
	if d.long {
		<-d.s.srv.longReads
		d.long = false
	}
	d.keys.release()
	d.at = place{}
}

func (s *respSession) reader() *callData {
	if s.call == nil {
		s.call = &callData{s: s.Session, keys: &s.multi}
		s.call.call.Account = payer{s.Session}
	}
	return s.call
}

// readCall executes a read, with the stripes of all its keys locked.
func (s *respSession) readCall(spec *command.Spec, args [][]byte) {
	d := s.reader()
	d.lock(spec, args)
	defer d.release()
	d.call.Limits = s.srv.readLimits()
	d.call.Read(spec, args, &s.w, d, s.now, rand.Uint64()|1)
}

// together reports whether all keys of a command are in one partition.
func (s *respSession) together(spec *command.Spec, args [][]byte) bool {
	if s.srv.slots.Load().Len() > 1 && len(spec.PatternsOf(args)) > 0 {
		return false
	}
	keys := spec.KeysOf(args)
	for i := 1; i < keys.Len(); i++ {
		if s.srv.partition(keys.At(i)) != s.srv.partition(keys.At(0)) {
			return false
		}
	}
	return true
}

// callApart executes a command as a script with a single command: a write whose keys are in several partitions of this node, or a command that
// finds keys by patterns.
func (s *respSession) callApart(spec *command.Spec, args [][]byte) { s.runScript(spec, args) }

// patternsWithin returns an error if a command could find keys outside of a partition by its patterns. Those of one partition have a hash tag before
// the first star. Example: SORT {shop}ids BY {shop}price_*.
func (s *Server) patternsWithin(partition int, slots *ring.Table, spec *command.Spec, args [][]byte) error {
	if slots.Len() == 1 {
		return nil
	}
	for _, pattern := range spec.PatternsOf(args) {
		before, _, _ := bytes.Cut(pattern, []byte("*"))
		if !ring.HasTag(before) || slots.Of(before) != partition {
			return errPatternSlot
		}
	}
	return nil
}

var errPatternSlot = &resp.Error{Code: "ERR", Text: "the keys formed by the patterns of SORT may be in different partitions: put the key's hash tag before the *"}

// runApart executes a transaction in the way of a script, because one of its commands has keys in several partitions of this node.
func (s *respSession) runApart(spec *command.Spec) {
	t, finish := s.detachTransaction()
	j := &job{client: s.Session, user: s.scriptUser(), origin: s.origin(), home: t.p, slots: s.routing, slot: s.routed.slot}
	j.lane = int(s.srv.scripts.next.Add(1))
	if t.p != nil {
		j.lane = t.p.Number
	}
	j.run = t.run
	w := s.startJob(spec, j)
	end := w.asyncFn
	w.asyncFn = func() {
		end()
		w.reply.Buf = finish(w.reply.Buf)
	}
}
