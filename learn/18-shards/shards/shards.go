package shards

// Group is the state machine of one Raft group.
type Group struct {
	shards [Count]shard
}

// phase describes what a group is currently doing with a shard.
type phase int

const (
	absent phase = iota
	serving
	frozen
)

// shard is one group's state for one shard.
type shard struct {
	phase phase
	data  Data
	// move is the number of the latest move that transferred the shard to or from this group. It is
	// retained after the data is dropped, because it is the only way to recognize an operation that
	// arrives late.
	move int
}

// NewGroup returns a group that serves the given shards, which are empty.
func NewGroup(owned []int) *Group {
	g := &Group{}
	for _, number := range owned {
		g.shards[number] = shard{phase: serving, data: Data{}.Copy()}
	}
	return g
}

// Apply executes the next operation of the group's log.
func (g *Group) Apply(op Op) Reply {
	switch op.Kind {
	case Freeze:
		return g.shards[op.Shard].freeze(op.Move)
	case Install:
		return g.shards[op.Shard].install(op.Move, op.Data)
	case Drop:
		return g.shards[op.Shard].drop(op.Move)
	}
	return g.shards[ShardOf(op.Key)].serve(op)
}

// serve executes a Get or an Append. It uses the client's session to execute each Append only once.
func (s *shard) serve(op Op) Reply {
	if s.phase != serving {
		return Reply{Status: WrongGroup}
	}
	if op.Kind == Get {
		return Reply{Status: OK, Value: s.data.Values[op.Key]}
	}
	if op.Seq > s.data.Sessions[op.Client].Seq {
		s.data.Values[op.Key] += op.Value
		s.data.Sessions[op.Client] = Session{Seq: op.Seq, Value: s.data.Values[op.Key]}
	}
	// If the Append is older than the latest one in the session, this value is wrong. That is
	// harmless, because the client is no longer waiting for it.
	return Reply{Status: OK, Value: s.data.Sessions[op.Client].Value}
}

// freeze stops serving the shard and returns its data. A retry returns the same data until the
// shard is dropped.
func (s *shard) freeze(move int) Reply {
	if move > s.move {
		s.move = move
		s.phase = frozen
	}
	if move == s.move && s.phase == frozen {
		return Reply{Status: OK, Data: s.data.Copy()}
	}
	return Reply{Status: Dropped}
}

// install starts serving the shard with the given data. It ignores a duplicate or late Install,
// which would overwrite newer writes.
func (s *shard) install(move int, data Data) Reply {
	if move > s.move {
		*s = shard{phase: serving, data: data.Copy(), move: move}
	}
	return Reply{Status: OK}
}

// drop deletes the frozen data, unless the Drop belongs to a different move.
func (s *shard) drop(move int) Reply {
	if move == s.move {
		*s = shard{phase: absent, move: move}
	}
	return Reply{Status: OK}
}

// Mover carries out the move that is recorded in the register, regardless of who started it. The
// register stores the cluster's configuration (see types.go). The mover sends Freeze to the source
// group, Install to the destination and Drop to the source, retrying each one until it receives a
// reply, and then publishes the new owner.
type Mover struct {
	register Register
	move     Move // the move that the following fields belong to
	next     Kind // the operation that is waiting for a reply
	data     Data // from the reply to Freeze
}

// NewMover returns a mover that has no knowledge of earlier movers.
func NewMover(register Register) *Mover {
	return &Mover{register: register}
}

// Start records in the register that a shard is moving to the given group. It does nothing if
// another move is in progress or if that group already owns the shard.
func (m *Mover) Start(shard, to int) {
	config := m.register.Load()
	if config.Moving() || config.Owners[shard] == to {
		return
	}
	config.Move = Move{Number: config.Number + 1, Shard: shard, From: config.Owners[shard], To: to}
	m.register.CompareAndSwap(config.Number, config)
}

// Tick sends the next operation of the move in progress, if there is one.
func (m *Mover) Tick(send func(group int, op Op)) {
	config := m.register.Load()
	if !config.Moving() {
		return
	}
	if config.Move != m.move {
		// Another mover may have completed some of the steps, but we cannot tell which. Starting
		// over is safe, because every step can be retried.
		m.move = config.Move
		m.next = Freeze
	}
	op := Op{Kind: m.next, Shard: m.move.Shard, Move: m.move.Number}
	if op.Kind == Install {
		op.Data = m.data
		send(m.move.To, op)
	} else {
		send(m.move.From, op)
	}
}

// Receive handles a group's reply to op, which this mover may have sent at any earlier time.
func (m *Mover) Receive(group int, op Op, reply Reply) {
	if op.Move != m.move.Number || op.Kind != m.next {
		return
	}
	switch {
	case op.Kind == Drop, reply.Status == Dropped:
		m.complete()
	case op.Kind == Freeze:
		m.data = reply.Data
		m.next = Install
	case op.Kind == Install:
		m.next = Drop
	}
}

// complete publishes the new owner, unless another mover has already done so.
func (m *Mover) complete() {
	config := m.register.Load()
	if config.Move != m.move {
		return
	}
	config.Owners[m.move.Shard] = m.move.To
	config.Move = Move{}
	m.register.CompareAndSwap(config.Number, config)
}

// Client executes one request at a time, and retries it until some group has executed it.
type Client struct {
	id       int
	register Register
	request  Op
	waiting  bool
	result   string
}

// NewClient returns a client with the given ID, which no other client has ever used.
func NewClient(id int, register Register) *Client {
	return &Client{id: id, register: register}
}

// Begin starts a Get or an Append. It is called only when the previous request, if any, is done.
func (c *Client) Begin(kind Kind, key, value string) {
	c.request = Op{Kind: kind, Key: key, Value: value, Client: c.id, Seq: c.request.Seq + 1}
	c.waiting = true
}

// Tick sends the current request if it is not done yet.
func (c *Client) Tick(send func(group int, op Op)) {
	if c.waiting {
		// A real client would cache the configuration, and reload it after WrongGroup or a timeout.
		send(c.register.Load().Owners[ShardOf(c.request.Key)], c.request)
	}
}

// Receive handles a group's reply to op, which this client may have sent at any earlier time.
func (c *Client) Receive(group int, op Op, reply Reply) {
	if op.Seq == c.request.Seq && reply.Status == OK {
		c.result = reply.Value
		c.waiting = false
	}
}

// Result reports whether the latest request is done, and if so, the value that it returned.
func (c *Client) Result() (value string, done bool) {
	return c.result, !c.waiting
}
