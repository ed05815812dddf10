package txn

// Group is the state machine of one Raft group.
type Group struct {
	values    map[string]string
	versions  map[string]int
	locks     map[string]int  // the transaction that holds each locked key
	prepared  map[int]Op      // the Prepare of each transaction that is in doubt
	finished  map[int]bool    // retained so that a late Prepare cannot lock anything
	decisions map[int]Outcome // for transactions whose first participant is this group
}

// NewGroup returns a group in which no key has been written.
func NewGroup() *Group {
	return &Group{
		values:    map[string]string{},
		versions:  map[string]int{},
		locks:     map[string]int{},
		prepared:  map[int]Op{},
		finished:  map[int]bool{},
		decisions: map[int]Outcome{},
	}
}

// Apply executes the next operation of the group's log.
func (g *Group) Apply(op Op) Reply {
	switch op.Kind {
	case Read:
		if g.locks[op.Key] != 0 {
			return Reply{Status: Locked}
		}
		return Reply{Status: OK, Value: g.values[op.Key], Version: g.versions[op.Key]}
	case Prepare:
		return Reply{Status: g.vote(op)}
	case Decide:
		if g.decisions[op.Txn] == Undecided {
			g.decisions[op.Txn] = op.Outcome
		}
		return Reply{Status: OK, Outcome: g.decisions[op.Txn]}
	case Finish:
		g.finish(op.Txn, op.Outcome)
	case Timeout:
		// The transaction may have committed elsewhere, so the group cannot abort it and must wait
		// for recovery.
		if prepare, ok := g.prepared[op.Txn]; ok {
			return Reply{Status: InDoubt, Participants: prepare.Participants}
		}
	}
	return Reply{Status: OK}
}

// vote handles a Prepare. If every key is unlocked and unchanged since the transaction read it,
// vote locks the keys and returns Yes. A retried Prepare receives the same Yes.
func (g *Group) vote(op Op) Status {
	if _, ok := g.prepared[op.Txn]; ok {
		return Yes
	}
	if g.finished[op.Txn] {
		return No
	}
	// Check every key before locking any of them, so that a No vote does not leak locks.
	for key, version := range op.Versions {
		if g.locks[key] != 0 || g.versions[key] != version {
			return No
		}
	}
	for key := range op.Versions {
		g.locks[key] = op.Txn
	}
	g.prepared[op.Txn] = op
	return Yes
}

// finish applies the writes of a prepared transaction if it committed, and releases its locks.
func (g *Group) finish(id int, outcome Outcome) {
	prepare := g.prepared[id] // empty unless the transaction is in doubt
	if outcome == Committed {
		for key, value := range prepare.Writes {
			g.values[key] = value
			g.versions[key]++
		}
	}
	for key := range prepare.Versions {
		delete(g.locks, key)
	}
	delete(g.prepared, id)
	g.finished[id] = true
}

// Coordinator runs one transaction. It reads the keys without locking them, and then sends each
// participant a Prepare. It proposes Committed if all participants vote Yes, and Aborted as soon as
// one votes No.
type Coordinator struct {
	txn      Transaction
	values   map[string]string
	versions map[string]int
	votedYes map[int]bool // by group
	ending   ending
}

// NewCoordinator returns the coordinator of a new transaction.
func NewCoordinator(t Transaction) *Coordinator {
	return &Coordinator{
		txn:      t,
		values:   map[string]string{},
		versions: map[string]int{},
		votedYes: map[int]bool{},
		ending:   newEnding(t.ID, t.Participants()),
	}
}

// Tick sends the operations of the current phase that have not received a reply yet.
func (c *Coordinator) Tick(send func(group int, op Op)) {
	switch {
	case c.ending.proposal != Undecided:
		c.ending.tick(send)
	case len(c.values) < len(c.txn.Keys):
		for _, key := range c.txn.Keys {
			if _, ok := c.values[key]; !ok {
				send(GroupOf(key), Op{Kind: Read, Txn: c.txn.ID, Key: key})
			}
		}
	default:
		for _, group := range c.ending.participants {
			if !c.votedYes[group] {
				send(group, c.prepareFor(group))
			}
		}
	}
}

// prepareFor returns the Prepare for a group, with the versions and writes of that group's keys.
func (c *Coordinator) prepareFor(group int) Op {
	op := Op{
		Kind: Prepare, Txn: c.txn.ID, Participants: c.ending.participants,
		Versions: map[string]int{}, Writes: map[string]string{},
	}
	for key, version := range c.versions {
		if GroupOf(key) == group {
			op.Versions[key] = version
		}
	}
	for key, value := range c.txn.Compute(c.values) {
		if GroupOf(key) == group {
			op.Writes[key] = value
		}
	}
	return op
}

// Receive handles a group's reply to op, which this coordinator may have sent at any earlier time.
func (c *Coordinator) Receive(group int, op Op, reply Reply) {
	switch {
	case c.ending.proposal != Undecided:
		c.ending.receive(group, op, reply)
	case op.Kind == Read && reply.Status == OK:
		// Keep the first value, because a Prepare that depends on it may already be in flight.
		if _, ok := c.values[op.Key]; !ok {
			c.values[op.Key] = reply.Value
			c.versions[op.Key] = reply.Version
		}
	case reply.Status == No:
		c.ending.proposal = Aborted
	case reply.Status == Yes:
		c.votedYes[group] = true
		if len(c.votedYes) == len(c.ending.participants) {
			c.ending.proposal = Committed
		}
	}
}

// Outcome returns the outcome that may be reported to the client: Undecided at first, and later
// Committed or Aborted.
func (c *Coordinator) Outcome() Outcome { return c.ending.decision }

// Recovery completes a transaction whose coordinator has crashed or is merely slow. It always
// proposes Aborted, which is safe because the first stored decision wins.
type Recovery struct {
	ending ending
}

// NewRecovery returns the recovery for a transaction that is in doubt at one of its participants.
func NewRecovery(id int, participants []int) *Recovery {
	r := &Recovery{newEnding(id, participants)}
	r.ending.proposal = Aborted
	return r
}

// Tick sends the operations of the current phase that have not received a reply yet.
func (r *Recovery) Tick(send func(group int, op Op)) { r.ending.tick(send) }

// Receive handles a group's reply to op, which this recovery may have sent at any earlier time.
func (r *Recovery) Receive(group int, op Op, reply Reply) { r.ending.receive(group, op, reply) }

// ending runs the second phase of two-phase commit, for both coordinators and recoveries. It
// proposes an outcome, learns which outcome was stored, and sends that outcome to all participants.
type ending struct {
	id           int
	participants []int
	proposal     Outcome
	decision     Outcome
	confirmed    map[int]bool // the groups that have replied to Finish
}

func newEnding(id int, participants []int) ending {
	return ending{id: id, participants: participants, confirmed: map[int]bool{}}
}

func (e *ending) tick(send func(group int, op Op)) {
	if e.decision == Undecided {
		send(e.participants[0], Op{Kind: Decide, Txn: e.id, Outcome: e.proposal})
		return
	}
	for _, group := range e.participants {
		if !e.confirmed[group] {
			send(group, Op{Kind: Finish, Txn: e.id, Outcome: e.decision})
		}
	}
}

func (e *ending) receive(group int, op Op, reply Reply) {
	switch op.Kind {
	case Decide:
		e.decision = reply.Outcome
	case Finish:
		e.confirmed[group] = true
	}
}
