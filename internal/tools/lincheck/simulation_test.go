package lincheck

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// A simulation generates histories for testing the checker (see mutants_test.go). It runs a store
// and its clients in virtual time. In each step, a randomly chosen client starts an operation, has
// its operation applied, or receives its reply. The run is fully determined by the seed.
//
// If bug is set, the store has the named defect. The bug is triggered only in situations where it
// is certain to be visible in the history, so that no operation with an unknown outcome can explain
// it away. The exposed field counts how often it was triggered.
type simulation struct {
	rng        *rand.Rand
	bug        string
	levels     []Level
	noVersions bool // omit versions from replies

	now     int64
	index   uint64
	writes  int
	entries map[string][]simEntry // successive contents of each key
	pending map[string]int        // increments called but not yet applied
	clients []simClient
	h       History
	exposed int
}

// A simEntry is the content of a key between one write and the next.
type simEntry struct {
	present bool
	value   string
	version uint64
	acked   int64 // when the writer received its reply, or 0 if it has not
}

// A simClient runs one operation at a time.
type simClient struct {
	op      int // index in h, or -1 if idle
	applied bool
	lost    bool // the reply will be lost
	arrives bool // the request reaches the store
	reply   Reply
	wrote   int               // index of the entry it wrote, or -1
	newest  map[string]uint64 // highest version seen by this session, per key
	expect  map[string]uint64 // version to expect in compare-and-put, per key
}

const (
	simKeys    = 3
	simSteps   = 900
	simClients = 5
	observer   = 90 // client number used for the read that exposes a bug
)

func newSimulation(seed uint64, bug string) *simulation {
	s := &simulation{
		rng: rand.New(rand.NewPCG(seed, 7)), bug: bug, levels: []Level{Linearizable},
		entries: map[string][]simEntry{}, pending: map[string]int{},
	}
	for range simClients {
		s.clients = append(s.clients, simClient{op: -1, newest: map[string]uint64{}, expect: map[string]uint64{}})
	}
	return s
}

// run executes the simulation, finishes the outstanding operations, reads every key one last time,
// and returns the history.
func (s *simulation) run() History {
	for range simSteps {
		s.advance(s.rng.IntN(simClients))
	}
	for i := range s.clients {
		for s.clients[i].op >= 0 {
			s.advance(i)
		}
	}
	for n := range simKeys {
		s.observe(fmt.Sprint("register-", n))
		s.observe(fmt.Sprint("counter-", n))
	}
	if s.noVersions {
		for i := range s.h {
			s.h[i].Version = 0
		}
	}
	return s.h
}

// chance returns true with a probability of 1/n.
func (s *simulation) chance(n int) bool { return s.rng.IntN(n) == 0 }

// triggers reports whether the given bug occurs now. The caller passes visible to indicate whether
// the bug would be visible in the history; if not, it never occurs.
func (s *simulation) triggers(bug string, visible bool) bool {
	if s.bug != bug || !visible || !s.chance(6) {
		return false
	}
	s.exposed++
	return true
}

// advance moves client i to the next stage of its operation.
func (s *simulation) advance(i int) {
	s.now++
	switch c := &s.clients[i]; {
	case c.op < 0:
		s.begin(i)
	case !c.applied:
		c.applied = true
		if c.arrives {
			c.reply = s.apply(c, s.h[c.op])
		}
	default:
		s.end(c)
	}
}

// begin starts a random operation on client i. One write in 12 gets no reply, and half of those
// never reach the store.
func (s *simulation) begin(i int) {
	c := &s.clients[i]
	op := s.draw(c)
	op.Client = i
	op.Call = s.now
	op.Return = Open
	op.Outcome = Unknown
	s.h = append(s.h, op)
	c.op = len(s.h) - 1
	c.applied = false
	c.wrote = -1
	c.arrives = true
	if c.lost = op.Kind.Writes() && s.chance(12); c.lost {
		c.arrives = s.chance(2)
	}
	if op.Kind == Increment {
		s.pending[op.Key]++
	}
}

// end delivers the reply to c, unless the reply is lost.
func (s *simulation) end(c *simClient) {
	op := &s.h[c.op]
	c.op = -1
	if c.lost {
		return
	}
	op.Return = s.now
	op.Reply = c.reply
	if op.Outcome != OK {
		return
	}
	if c.wrote >= 0 {
		s.entries[op.Key][c.wrote].acked = s.now
	}
	c.newest[op.Key] = max(c.newest[op.Key], op.Version)
	c.expect[op.Key] = op.Version
	if op.Kind == Delete {
		c.expect[op.Key] = 0
	}
	s.maybeLoseWrite(c, *op)
}

// maybeLoseWrite simulates the bugs that lose an acknowledged write, and adds a read that exposes
// the loss.
func (s *simulation) maybeLoseWrite(c *simClient, op Op) {
	switch list := s.entries[op.Key]; {
	case c.wrote < 0 && op.Kind == Put: // acknowledged but never applied
		if s.settled(op.Key, op.Call) {
			s.exposed++
			s.observe(op.Key)
		}
	case c.wrote > 0 && c.wrote == len(list)-1:
		before := list[c.wrote-1]
		if s.triggers("lost acknowledged write", before.present && before.acked > 0 && before.acked < op.Call) {
			// Lose the write by making its predecessor current again.
			s.entries[op.Key] = append(list, before)
			s.observe(op.Key)
		}
	}
}

// settled reports whether the key's current entry was acknowledged before time t.
func (s *simulation) settled(key string, t int64) bool {
	e := s.last(key)
	return e.present && e.acked > 0 && e.acked < t
}

// observe appends an instantaneous read of the key's newest entry to the history.
func (s *simulation) observe(key string) {
	s.now += 2
	s.h = append(s.h,
		Op{Client: observer, Kind: Get, Key: key, Call: s.now - 1, Return: s.now, Reply: readReply(s.last(key))})
	s.now++
}

// draw returns a random operation for c. Increments use "counter" keys, and all other writes use
// "register" keys.
func (s *simulation) draw(c *simClient) Op {
	op := Op{Kind: []Kind{Get, Get, Get, Put, Put, Put, Increment, Increment, Delete, CompareAndPut}[s.rng.IntN(10)]}
	if op.Kind == CompareAndPut && s.noVersions {
		op.Kind = Put
	}
	name := "register"
	if op.Kind == Increment || (op.Kind == Get && s.chance(2)) {
		name = "counter"
	}
	op.Key = fmt.Sprintf("%s-%d", name, s.rng.IntN(simKeys))
	switch op.Kind {
	case Put:
		op.Value = s.value()
	case CompareAndPut:
		op.Value = s.value()
		op.Expect = c.expect[op.Key]
	case Increment:
		op.Delta = 1
	case Get:
		op.Level = s.levels[s.rng.IntN(len(s.levels))]
		if op.Level == Bounded {
			op.MaxAge = 20
		}
	}
	return op
}

func (s *simulation) value() string {
	s.writes++
	return fmt.Sprint("v", s.writes)
}

func (s *simulation) last(key string) simEntry {
	if list := s.entries[key]; len(list) > 0 {
		return list[len(list)-1]
	}
	return simEntry{}
}

// write appends a new entry for key and returns its version.
func (s *simulation) write(c *simClient, key string, present bool, value string) uint64 {
	s.index++
	version := s.index
	if last := s.last(key); s.triggers("version used twice", last.acked > 0 && !c.lost) {
		version = last.version
	}
	s.entries[key] = append(s.entries[key], simEntry{present, value, version, 0})
	c.wrote = len(s.entries[key]) - 1
	return version
}

func readReply(e simEntry) Reply {
	if !e.present {
		return Reply{Outcome: OK}
	}
	return Reply{Outcome: OK, Found: true, Got: e.value, Version: e.version}
}

// apply executes an operation in the store.
func (s *simulation) apply(c *simClient, op Op) Reply {
	switch op.Kind {
	case Put:
		// Acknowledge the put without storing it. maybeLoseWrite exposes the loss.
		if s.bug == "early acknowledgement" && !c.lost && s.chance(4) {
			s.index++
			return Reply{Outcome: OK, Version: s.index}
		}
		return Reply{Outcome: OK, Version: s.write(c, op.Key, true, op.Value)}
	case Delete:
		if !s.last(op.Key).present {
			return Reply{Outcome: OK}
		}
		return Reply{Outcome: OK, Found: true, Version: s.write(c, op.Key, false, "")}
	case CompareAndPut:
		return s.compareAndPut(c, op)
	case Increment:
		return s.increment(c, op)
	}
	return s.read(c, op)
}

func (s *simulation) compareAndPut(c *simClient, op Op) Reply {
	old := readReply(s.last(op.Key))
	// A delete with an unknown outcome could explain a missing entry.
	visible := !c.lost && s.last(op.Key).acked > 0 && op.Expect != 0
	if old.Version != op.Expect && !s.triggers("compare-and-put without the comparison", visible) {
		return Reply{Outcome: OK, Version: old.Version}
	}
	return Reply{Outcome: OK, Found: true, Version: s.write(c, op.Key, true, op.Value)}
}

func (s *simulation) increment(c *simClient, op Op) Reply {
	s.pending[op.Key]--
	n, _ := strconv.ParseInt(s.last(op.Key).value, 10, 64)
	n++
	version := s.write(c, op.Key, true, formatInt(n))
	if s.triggers("double increment", !c.lost && s.pending[op.Key] == 0) {
		n++
		version = s.write(c, op.Key, true, formatInt(n))
	}
	return Reply{Outcome: OK, Sum: n, Version: version}
}

// read executes a read. A weak read returns a random entry among those that its consistency level
// allows.
func (s *simulation) read(c *simClient, op Op) Reply {
	call := s.h[c.op].Call
	// The leading empty entry is the key's state before its first write.
	list := append([]simEntry{{}}, s.entries[op.Key]...)
	oldestAllowed := 0 // index of the oldest entry that the read may return
	for n, e := range list {
		if s.mustSee(c, op, e, call) {
			oldestAllowed = n
		}
	}
	if old := s.rng.IntN(oldestAllowed + 1); s.triggers("stale read", old < oldestAllowed && list[old].present) {
		return readReply(list[old])
	}
	if op.Level != Linearizable {
		return readReply(list[oldestAllowed+s.rng.IntN(len(list)-oldestAllowed)]) // as a lagging replica would
	}
	// The next two bugs invent a put, which is valid only on a "register" key.
	register := op.Key[0] == 'r'
	if s.triggers("read of a rejected write", register) {
		return s.phantom(op, Reply{Outcome: Failed}, s.now)
	}
	if s.settled(op.Key, call) && s.triggers("read of a write that is then lost", register) {
		reply := s.phantom(op, Reply{Outcome: Unknown}, Open)
		s.now++
		s.h[c.op].Return = s.now
		s.h[c.op].Reply = reply
		s.observe(op.Key)
		c.lost = true // the reply has already been recorded
		return reply
	}
	return readReply(s.last(op.Key))
}

// mustSee reports whether the consistency level of the read op requires it to return e or a newer
// entry.
func (s *simulation) mustSee(c *simClient, op Op, e simEntry, call int64) bool {
	switch op.Level {
	case Linearizable:
		return e.acked > 0 && e.acked < call
	case Session:
		return e.version != 0 && e.version <= c.newest[op.Key]
	case Bounded:
		return e.acked > 0 && e.acked <= call-int64(op.MaxAge)
	}
	return false
}

// phantom records a write that never takes effect, and returns a read reply that exposes its value
// anyway.
func (s *simulation) phantom(read Op, outcome Reply, end int64) Reply {
	// Use a fresh client number, because a client may run only one operation at a time.
	w := Op{Client: observer + 1 + s.writes, Kind: Put, Key: read.Key, Value: s.value(), Call: read.Call, Return: end, Reply: outcome}
	s.h = append(s.h, w)
	s.index++
	return Reply{Outcome: OK, Found: true, Got: w.Value, Version: s.index}
}
