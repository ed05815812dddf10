package proxy

import (
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/script"
)

// forwardCommands sends the request of a RESP client to the partitions of its keys. The request joins an open bundle
// if it can. Otherwise it becomes a forwardedRequest at the end of its scope's queue. The result is false if the
// request has to wait for the pending ones instead: see stalls.
func (c *ConnBackend) forwardCommands(r *request.Request, to route, slots *ring.Table) (accepted bool) {
	failed := &c.order.failed
	followsFailure := failed.includes(to.scope) || (to.scope >= 0 && failed.writes.hasOther(r.FirstSpec().Pushes))
	in := arrival{Request: r, route: to, shape: shapeOf(r), writes: r.MayWrite()}
	in.streams = in.writes || (to.serial && c.streamsRead(r))
	bundles := !followsFailure && c.mayBundle(&in)
	if bundles && in.isShortWrite() {
		// The reply is short, so the write does not count against the window.
		c.window.Widen()
	}
	if bundles && c.addToBundle(&in) {
		return true
	}
	if c.stalls(r, to, in.shape) {
		return false
	}

	// Encode the request. A job without keys can be part of a stream only if a fixed partition stores its reply.
	hasPredecessor := c.order.last[to.scope] != nil && in.streams && to.serial && c.jobsTakeAnything()
	pinned := to.partition == AnyPartition && (hasPredecessor || in.shape == message)
	if pinned {
		to.partition = 0
	}
	f := c.encode(r, to, slots, c.client.Defer())
	if pinned {
		f.parts[0].req.OpFlags |= wire.CommandJob
	}
	if r.Tracker != nil {
		f.track(r)
	}
	if f.level != wire.SessionReads {
		c.sessionIndexes = nil // they would miss the index of this request
	}
	if !r.AtLeader && f.waiter == nil { // WATCH has short replies, and a blocking command is never in a pipeline
		f.replyAllowance = c.newAllowance()
	}

	// Put it into its queue.
	f.skipped = followsFailure && f.parts[0].req.Writes()
	if to.serial && (in.streams || bundles) {
		f.streamable = in.streams
	}
	f.protectKeys(c.atRisk)
	c.order.add(f)
	if to.scope == allPartitions && f.prev == nil {
		c.order.hasJobs = false
	}
	f.plain = true
	f.onlyShortWrites = bundles
	c.order.note(f, &in)

	// Send it now, or at the end of the input if later commands may join its bundle or its stream.
	f.open = bundles && !pinned
	if bundles || f.program != nil {
		c.unsent = append(c.unsent, f)
	} else {
		f.sendIfAllowed()
	}
	return true
}

// arrival is a request of a RESP client on its way into a queue.
type arrival struct {
	*request.Request
	route
	shape   shape
	writes  bool
	streams bool // it needs a log entry, either as a write or because of streamsRead
}

func (in *arrival) isShortWrite() bool { return in.writes && in.shape < longRead }

// note records an arrival that has become f, or a member of its bundle.
func (o *order) note(f *forwardedRequest, in *arrival) {
	f.plain = f.plain && in.shape == plain
	f.onlyShortWrites = f.onlyShortWrites && in.isShortWrite()
	f.reads += in.reads()
	if f.scope == allPartitions && !o.hasJobs {
		// Only writes are always encoded directly as a log entry, and only a job limits the replies of long ones.
		needsJob := func(cmd request.Command) bool { return cmd.Spec.Kind != command.KindWrite }
		o.hasJobs = in.shape == longWrite || slices.ContainsFunc(in.Commands, needsJob)
	}
	if !in.writes {
		return
	}
	kind := in.FirstSpec().Pushes
	f.writes |= 1 << kind
	o.serial.wrote = o.serial.wrote || !f.skipped
	if f.scope >= 0 {
		o.noteWrite(kind, f.scope)
	} else if f.scope == allPartitions {
		o.serial.lastWrite = f
	}
}

// encode returns the forwardedRequest of a RESP client's request, whose reply is later.
func (c *ConnBackend) encode(r *request.Request, to route, slots *ring.Table, later *request.Reply) *forwardedRequest {
	var f *forwardedRequest
	if r.Form == request.Single && !r.FirstSpec().IsScript() && !r.FirstSpec().Has(command.Publishes) {
		f = c.newCommand(r, to, slots, later)
	} else {
		f = c.newProgram(r, to, later)
	}
	for i := range f.parts {
		setConsistency(r, &f.parts[i].req)
	}
	f.level = levelOf(r)
	f.route = to
	f.isRESP = true
	f.user = r.User
	f.countBytes()
	return f
}

// newCommand returns the forwardedRequest of one command.
func (c *ConnBackend) newCommand(
	r *request.Request, to route, slots *ring.Table, later *request.Reply,
) *forwardedRequest {
	if to.crossPartition && r.AtLeader { // WATCH needs each key's version from that key's leader
		return c.newDivided(r, slots, later)
	}
	spec := r.FirstSpec()
	args := r.Commands[0].Args
	if spec.IsSearch() {
		args = r.WrapSearch(c.address)
	}
	f := c.newForwardedRequest(later, 1)
	f.parts[0].setCommand(r, max(to.partition, 0), args)
	f.complete = hidingArguments(r, completeWithReply)
	if spec.Has(command.QueriesIndex) {
		f.complete = completeQuery
	}
	f.streamable = spec.Kind == command.KindWrite
	if to.crossPartition {
		f.markCrossPartition(r)
	}
	f.ownDeadline = spec.Kind == command.KindEngine
	f.onWorker = to.partition == AnyPartition
	f.waiter = c.blocked
	if f.waiter != nil {
		f.parts[0].req.Flags |= wire.FlagProbe
	}
	return f
}

// setCommand encodes args as the request to a partition. args is the command of r, perhaps with fewer keys.
func (p *partitionRequest) setCommand(r *request.Request, partition int, args [][]byte) {
	p.partition = partition
	p.req.Op = wire.OpCommand
	if r.FirstSpec().IsLookup() {
		p.req.OpFlags = wire.CommandReads
	}
	if r.AtLeader {
		p.req.OpFlags |= wire.CommandWatch
	}
	p.req.Body = encodeCommand(p.req.Body, p.parent.proto, args)
}

func completeWithReply(f *forwardedRequest) { setReply(f.clientReply.W, f.parts[0].replyInRESP()) }

// errQueryTimeout is shared, so never change it.
var errQueryTimeout = resp.Err(
	"Timeout limit was reached: the router's request-timeout has ended the query, whatever its TIMEOUT is")

// completeQuery is completeWithReply for a search, which may have been running when its deadline passed.
// Libraries repeat a whole pipeline after CLUSTERDOWN, LOADING or TRYAGAIN, so a search does not use these codes.
func completeQuery(f *forwardedRequest) {
	switch p := &f.parts[0]; statusOf(&p.reply, p.err) {
	case wire.Timeout:
		p.err = errQueryTimeout
	case wire.Unavailable, wire.Loading, wire.WrongEpoch, wire.NotLeader:
		p.err = request.ErrSearchIncomplete
	}
	completeWithReply(f)
}

// newProgram returns the forwardedRequest of a script, a transaction or a PUBLISH.
func (c *ConnBackend) newProgram(r *request.Request, to route, later *request.Reply) *forwardedRequest {
	f := c.newForwardedRequest(later, 1)
	f.program = f.spareProgram
	if f.program == nil {
		f.program = new(request.Copy)
	}
	f.program.Set(r)
	isScript := r.Form == request.Single && r.FirstSpec().IsScript()
	f.isMessage = r.Form == request.Single && !isScript
	if f.isMessage { // a node runs a command without keys as a job only in a transaction
		f.program.Form = request.Transaction
	}
	p := &f.parts[0]
	p.partition = to.partition
	p.req.Op = wire.OpCommand
	p.req.Flags |= wire.FlagPublisher
	p.req.Publisher = r.Publisher
	if r.ScriptCalls != nil {
		p.req.OpFlags |= wire.CommandScriptCalls
	}
	f.ownDeadline = true // so that the node stops an endless script
	for _, cmd := range r.Commands {
		if c.takesLongToCompile(cmd) {
			f.onWorker = true
		} else if s := c.rememberSource(cmd); s != nil {
			f.clientReply.Script = s.Digest()
		}
	}
	setLeaderLevel(&p.req, r.Level) // in case it only reads
	f.encodeProgram()
	f.streamable = isScript || (!r.OnlyReads() && !slices.ContainsFunc(r.Commands, differsInJob))
	if to.crossPartition {
		f.markCrossPartition(r)
	}
	if isScript {
		f.complete = completeWithReply
		return f
	}

	c.window.Widen() // for the short reply to MULTI or PUBLISH
	if f.isMessage {
		f.complete = completeBundle
		return f
	}
	for _, cmd := range r.Commands {
		c.client.Audit(&r.Caller, cmd.Spec, cmd.Args)
	}
	f.complete = completeTransaction
	return f
}

// encodeProgram sets the body of a script or transaction. A single EVALSHA goes without its source.
func (f *forwardedRequest) encodeProgram() {
	c := f.conn
	r := f.program.Request
	if r.Form != request.Single {
		r.Commands = slices.Clone(r.Commands)
		if selectsDatabase(&r) {
			args := resp.Args("select", strconv.Itoa(r.Database))
			first := request.Command{Spec: c.proxy.Commands.Find("select"), Args: args}
			r.Commands = slices.Insert(r.Commands, 0, first)
		}
		c.addSources(r.Commands) // after a NOSCRIPT, the other commands would already have run
	}
	req := &f.parts[0].req
	req.Body = encodeCommand(req.Body, f.proto, c.wrap(&r))
}

// addMissingSource changes an EVALSHA into an EVAL, if the node does not know the script, and this
// process does. It reports whether it has changed the request.
func (p *partitionRequest) addMissingSource() bool {
	f := p.parent
	isScript := f.program != nil && f.program.Form == request.Single
	unknownAtNode := isScript && p.err == nil && request.ErrorCode(p.reply.Body) == request.ErrNoScript.Code
	if unknownAtNode {
		f.conn.noScriptAt = f.conn.nowMs
	}
	if !unknownAtNode || !f.conn.addSources(f.program.Commands) {
		return false
	}
	f.encodeProgram()
	return true
}

// expectNoScript puts an EVALSHA into a transaction if its connection has just received NOSCRIPT. A plain NOSCRIPT
// ends its stream, so that addMissingSource keeps the order. In a transaction it is a reply like any other.
func (f *forwardedRequest) expectNoScript() {
	const recentMs = 1000
	r := f.program
	recent := f.conn.nowMs-f.conn.noScriptAt < recentMs
	if recent && r != nil && r.Form == request.Single && r.FirstSpec().Has(command.ScriptByDigest) {
		r.Form = request.Transaction
		f.complete = completeBundle
		f.encodeProgram()
	}
}

// selectsDatabase reports whether a transaction needs a SELECT in front. Keys carry their database as a prefix,
// but a command without keys, such as DBSIZE, does not tell another node its database.
func selectsDatabase(r *request.Request) bool {
	keyless := func(c request.Command) bool {
		return c.Spec.Kind == command.KindServer && !c.Spec.Has(command.Publishes)
	}
	return r.Database != 0 && slices.ContainsFunc(r.Commands, keyless)
}

// completeTransaction makes the reply of EXEC, and counts its commands.
func completeTransaction(f *forwardedRequest) {
	r := &f.program.Request
	reply := f.parts[0].replyInRESP()
	added := 0
	if selectsDatabase(r) {
		added = 1
	}
	replies, executed := request.Elements(reply, added+len(r.Commands))
	if executed && added > 0 {
		replies = replies[added:]
		reply = request.Array(replies)
	}
	if executed {
		f.conn.countCalls(r.Commands, replies)
	}
	setReply(f.clientReply.W, reply)
}

// countCalls adds the commands of a transaction to the statistics.
func (c *ConnBackend) countCalls(commands []request.Command, replies [][]byte) {
	for i, reply := range replies {
		c.client.CountCalls(commands[i].Spec, 1, request.CountError(reply), reply, false)
	}
}

// rememberSource stores the script of an EVAL here, too. A later EVALSHA may go to a node that has not
// seen it. It returns nil unless the command has a valid script.
func (c *ConnBackend) rememberSource(cmd request.Command) (s *script.Script) {
	if cmd.Spec.Has(command.ScriptBySource) {
		s, _ = c.proxy.Scripts.Load(string(cmd.Args[1])) // the node reports an error
	}
	return s
}

// takesLongToCompile reports whether rememberSource would delay the other connections of an event loop.
func (c *ConnBackend) takesLongToCompile(cmd request.Command) bool {
	const short, long = 2 << 10, 256 << 10 // bytes; even the digest of a long source takes too long
	if !cmd.Spec.Has(command.ScriptBySource) || len(cmd.Args[1]) <= short {
		return false
	}
	return len(cmd.Args[1]) > long || c.proxy.Scripts.Find([]byte(script.Digest(string(cmd.Args[1])))) == nil
}

// addSources changes the first EVALSHA of each script into an EVAL, if the source is known here. It
// reports whether it has changed any.
func (c *ConnBackend) addSources(commands []request.Command) (changed bool) {
	sent := map[string]bool{}
	for i, cmd := range commands {
		if !cmd.Spec.Has(command.ScriptByDigest) || sent[string(cmd.Args[1])] {
			continue
		}
		known := c.proxy.Scripts.Find(cmd.Args[1])
		if known == nil || c.proxy.isStored(known) {
			continue
		}
		sent[string(cmd.Args[1])] = true
		name := "eval_ro"
		if cmd.Spec.MayWrite() {
			name = "eval"
		}
		args := slices.Concat(resp.Args(name, known.Source()), cmd.Args[2:])
		commands[i] = request.Command{Spec: c.proxy.Commands.Find(name), Args: args}
		changed = true
	}
	return changed
}

// isStored reports whether the leaders find a script themselves. Its source must not be sent then: this node
// may have missed a SCRIPT FLUSH, and would undo it.
func (p *Proxy) isStored(s *script.Script) (stored bool) {
	if p.Stored != nil {
		_, stored = p.Stored(s.Digest())
	}
	return stored
}

// wrap returns the arguments with which a node executes a script or transaction for the client. The
// node trusts this process, so the request carries the user's rights.
func (c *ConnBackend) wrap(r *request.Request) [][]byte {
	args := r.Wrap()
	if r.User == nil {
		return args
	}
	return request.WrapRights(r.User, c.address, args)
}

// track registers the keys that a client with a cache is about to read, so that it gets their invalidations. It
// also asks the node for the list of used keys, which reportKeys needs.
func (f *forwardedRequest) track(r *request.Request) {
	r.TrackReads()
	f.tracker = r.Tracker
	f.written = r.WrittenKeys()
	f.parts[0].req.OpFlags |= wire.CommandUsedKeys
}

// levelOf returns the consistency level of forwarded reads. A client with a cache reads at the leader:
// a follower could return an old value after the leader's invalidation has arrived.
func levelOf(r *request.Request) wire.Consistency {
	mayUseFollower := r.Level != wire.ConsistencyDefault && r.Level != wire.Lease
	if r.AtLeader {
		return min(r.Level, wire.Lease)
	}
	if r.Tracker != nil && mayUseFollower {
		return wire.Linearizable
	}
	return r.Level
}

// setConsistency adds the connection's consistency level (VEGA CONSISTENCY) to a request. Without one, the
// node that executes the request uses its own setting.
func setConsistency(r *request.Request, req *wire.Request) {
	switch level := levelOf(r); {
	case level == wire.SessionReads:
		req.Flags |= wire.FlagReceipt // the receipt has the index that the reply includes
	case level != wire.ConsistencyDefault && !req.Writes():
		req.Flags |= wire.FlagConsistency
		req.Consistency = level
		req.ConsistencyArg = r.LevelArg
	}
}

// setLeaderLevel adds a client's consistency level to a request that only the leader may execute. The levels that
// would allow a follower become wire.Lease.
func setLeaderLevel(req *wire.Request, level wire.Consistency) {
	req.Flags |= wire.FlagConsistency
	req.Consistency = min(level, wire.Lease)
}

// requireSessionIndex adds the index that a read at the level SessionReads must include. If the connection has
// not seen an index of the partition yet, the read goes to the leader. So it also includes the writes
// that the connection has made at other levels.
func (c *ConnBackend) requireSessionIndex(p *partitionRequest) {
	if p.req.Writes() {
		return
	}
	if n := c.Slots().Len(); n != c.sessionPartitions { // after a split, an index can belong to another partition
		c.sessionIndexes = nil
		c.sessionPartitions = n
	}
	p.req.Flags |= wire.FlagConsistency
	p.req.Consistency = wire.Linearizable
	p.req.ConsistencyArg = 0
	if p.parent.crossPartition || p.partition >= len(c.sessionIndexes) {
		return
	}
	if index := c.sessionIndexes[p.partition]; index > 0 {
		p.req.Consistency = wire.SessionReads
		p.req.ConsistencyArg = index
	}
}

// recordSessionIndex records the index in a reply for later calls of requireSessionIndex.
func (c *ConnBackend) recordSessionIndex(p *partitionRequest) {
	f := p.parent
	if p.partition == AnyPartition || f.crossPartition || p.reply.Flags&wire.ReplyIndex == 0 {
		c.sessionIndexes = nil // the reply has no index for each partition, so the next read asks the leader
		return
	}
	if missing := p.partition + 1 - len(c.sessionIndexes); missing > 0 {
		c.sessionIndexes = append(c.sessionIndexes, make([]uint64, missing)...)
	}
	c.sessionIndexes[p.partition] = max(c.sessionIndexes[p.partition], p.reply.Index)
}
