package server

import (
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// execution is a transaction after EXEC. Each key of its commands becomes an operation in the log entry of the key's partition; reads too,
// so that they see the writes before them and no others. For a transaction without writes, see execution_read.go.
//
// The jobs in transaction_job.go can execute any transaction, but a MULTI with 10 commands costs them twice the CPU, because they copy the keys.
type execution struct {
	s        *respSession
	commands []transactionReply
	parts    []node.Part
	results  []partResults // of each part
	now      int64
	refused  bool       // a watched key has changed, so nothing was executed
	bytes    int        // size of all replies
	limit    resp.Limit // of the reply that take writes
}

// transactionReply is the reply of one command. Package command calls it with the results of the command's keys.
type transactionReply struct {
	queuedCommand
	mode    uint8
	reply   resp.Writer
	merged  merge    // writes with several keys
	values  [][]byte // MergeArray: the reply for each key
	present int64    // reads with MergeSum
	late    bool     // executed at the end, because it needs no data
	dropped bool     // the reply is an error, because all replies together are too large
}

// partResults passes the results of one entry to the commands.
type partResults struct {
	x *execution
	// refs has the command and the key of each operation. A check has no command: -1.
	refs  []opRef
	calls bool  // the entry has commands of Spec.Do
	large bool  // one of them is a write with Spec.NeedsLimits
	w     *wait // in a cluster; nil: the results arrive before SubmitAll returns
}

type opRef struct{ command, key int }

// runTransaction executes the queued commands.
func (s *respSession) runTransaction(spec *command.Spec, args [][]byte) {
	if !s.transaction.together(s) {
		s.runApart(spec)
		return
	}
	x, err := s.newExecution()
	switch {
	case err != nil, len(x.parts) == 0:
	case s.transaction.onlyReads():
		err = x.read(spec)
	default:
		err = x.submit(spec)
	}
	if errors.Is(err, wal.ErrBusy) { // the transaction stays open, and EXEC is repeated
		s.refused(spec, err, args)
		return
	}
	slot, watched := s.routed.slot, len(s.transaction.watched) > 0
	if err != nil {
		s.dropTransaction()
	}
	ended := s.transaction
	s.transaction.reset()
	switch {
	case errors.Is(err, node.ErrCheckFailed):
		s.dependOnAll() // the reply shows that a key has changed
		s.w.NullArray()
	case err != nil:
		writeExecError(&s.w, respError(err, slot), watched)
	case len(x.results) == 0 || x.results[0].w == nil:
		x.write(&s.w)
		ended.recycle()
	}
}

// newExecution encodes the transaction.
func (s *respSession) newExecution() (*execution, error) {
	t := &s.transaction
	x := t.emptyExecution()
	x.s, x.now, x.commands = s, s.now, slices.Grow(x.commands, len(t.queue))[:len(t.queue)]
	for _, w := range t.watched {
		part := x.part(w.key)
		x.parts[part].Entry = command.AppendCheck(x.parts[part].Entry, w.key, w.version)
		x.results[part].refs = append(x.results[part].refs, opRef{-1, 0})
	}
	for i, c := range t.queue {
		reply := &x.commands[i]
		buf := reply.reply.Buf[:0]
		*reply = transactionReply{}
		reply.queuedCommand, reply.reply.Buf, reply.reply.Proto = c, buf, s.w.Proto
		if reply.late = c.spec.Kind == command.KindServer; reply.late {
			continue
		}
		if c.spec.Mode != nil {
			reply.mode = c.spec.Mode(c.args)
		}
		if err := x.encode(i, reply); err != nil {
			writeError(&reply.reply, err) // as in Redis, only this command fails
		}
	}
	for i := range x.parts {
		command.SetCount(x.parts[i].Entry, len(x.results[i].refs))
		x.parts[i].Sink = &x.results[i]
	}
	x.limitParts()
	if s.clustered && len(x.parts) > 1 {
		return nil, errTwoPartitions
	}
	// SubmitAll wants the parts in the order of their partitions.
	slices.SortFunc(x.parts, func(a, b node.Part) int { return a.Partition.Number - b.Partition.Number })
	return x, nil
}

// limitParts gives limits to the entries that have commands of Spec.Do. The entries whose writes can
// cause much more than their requests share the limits on growth and reply.
func (x *execution) limitParts() {
	srv, calls, large := x.s.srv, false, int64(0)
	for i := range x.results {
		calls = calls || x.results[i].calls
		if x.results[i].large {
			large++
		}
	}
	if !calls || !srv.node.MayLimit() && !x.s.transaction.onlyReads() {
		return
	}
	whole := srv.writeLimits()
	for i := range x.results {
		limits := whole
		if x.results[i].large {
			limits.Growth = max(whole.Growth/large, 1)
			limits.Reply = max(whole.Reply/large, 1)
		}
		if x.results[i].calls {
			x.parts[i].Entry = command.AppendLimits(x.parts[i].Entry, limits)
		}
	}
}

// part returns the index of the part for a key's partition.
func (x *execution) part(key []byte) int {
	p := x.s.srv.partition(key)
	for i := range x.parts {
		if x.parts[i].Partition == p {
			return i
		}
	}
	i := len(x.parts)
	x.parts, x.results = slices.Grow(x.parts, 1)[:i+1], slices.Grow(x.results, 1)[:i+1]
	entry := command.Begin(x.parts[i].Entry[:0])
	command.SetValueLimit(entry, x.s.srv.live.Current().MaxValueBytes)
	x.parts[i], x.results[i] = node.Part{Partition: p, Entry: entry}, partResults{x: x, refs: x.results[i].refs[:0]}
	return i
}

// encode appends the operations of a command to the entries of its keys.
func (x *execution) encode(i int, c *transactionReply) error {
	keys := c.spec.KeysOf(c.args)
	count := keys.Len()
	if c.spec.IsCall() {
		count = 1 // all keys are in one partition: see runTransaction
	}
	if c.spec.Merge == command.MergeArray {
		c.values = make([][]byte, count)
	}
	for n := range count {
		args := c.args
		if c.spec.Merge != command.MergeNone {
			args = c.args[keys.Place(n):][:c.spec.KeyStep]
		}
		part := x.part(keys.At(n))
		entry := &x.parts[part].Entry
		switch {
		case c.spec.IsCall():
			command.SetProto(*entry, c.reply.Proto)
			*entry = c.spec.AppendCall(*entry, c.args)
			x.results[part].calls = true
			if c.spec.Kind == command.KindWrite && c.spec.NeedsLimits(c.args) {
				x.results[part].large = true
			}
		case c.spec.Kind == command.KindRead:
			*entry = command.AppendGet(*entry, keys.At(n))
		default:
			var err error
			if *entry, err = c.spec.Encode(*entry, args, x.now); err != nil {
				return err
			}
		}
		x.results[part].refs = append(x.results[part].refs, opRef{i, n})
	}
	return nil
}

// submit passes the entries to the node. On a single node, all results are there when it returns.
func (x *execution) submit(spec *command.Spec) error {
	s := x.s
	if !s.clustered {
		err := s.submitAllInline(x.parts)
		if s.joinedCluster(err) {
			return errJoinedMeanwhile // what may be in a transaction has changed
		}
		return err
	}
	w := x.newWait(spec)
	w.asyncFn = func() {
		if w.parts.failure() == nil {
			x.write(&w.reply)
		}
	}
	if _, err := s.srv.node.Submit(x.parts[0].Partition, s.now, x.parts[0].Entry, &x.results[0]); err != nil {
		s.abandon(w)
		return err
	}
	s.queue.push(w)
	return nil
}

// newWait returns the wait for the reply in a cluster.
func (x *execution) newWait(spec *command.Spec) *wait {
	s := x.s
	w := s.newWait()
	w.resp.spec, w.resp.slot, w.resp.p = spec, s.routed.slot, x.parts[0].Partition
	w.resp.watched = len(s.transaction.watched) > 0
	x.results[0].w = w
	return w
}

// Result implements node.Waiter.
func (p *partResults) Result(i int, r *command.Result) {
	ref, x := p.refs[i], p.x
	if ref.command < 0 {
		x.refused = x.refused || r.Status != wire.OK
		return
	}
	if x.refused {
		return
	}
	c := &x.commands[ref.command]
	if c.dropped {
		return
	}
	if !x.take(c, ref.key, r) {
		x.drop(c)
	}
}

// smallReply is the size up to which a reply in a transaction is never dropped, in bytes.
const smallReply = 128

// room returns the size that the next reply may have. write copies all replies once more.
func (x *execution) room() int {
	srv := x.s.srv
	all := min(srv.live.Current().OutputLimit, srv.buffers.Room()/2)
	return max(int(all)-x.bytes, smallReply)
}

// take adds the result for one key to the reply of a command. It returns false if there is no room.
func (x *execution) take(c *transactionReply, key int, r *command.Result) bool {
	if r.Kind == command.ResultReply {
		// A write has counted its reply before it changed anything: see command.Limits.
		if c.spec.Kind == command.KindRead && len(r.Bytes) > smallReply && len(r.Bytes) > x.room() {
			return false
		}
		c.reply.Buf = append(c.reply.Buf, r.Bytes...)
		x.bytes += len(r.Bytes)
		return true
	}
	w := &c.reply
	if c.spec.Merge == command.MergeArray {
		w = &resp.Writer{Proto: c.reply.Proto}
	}
	x.limit = resp.Limit{Bytes: x.room()}
	w.BeginLimit(&x.limit)
	c.encode(w, r, x.now)
	size, complete := w.EndLimit()
	if !complete {
		return false
	}
	if c.spec.Merge == command.MergeArray {
		c.values[key] = w.Buf
	}
	x.bytes += size
	return true
}

// drop replaces the reply of a command with an error.
func (x *execution) drop(c *transactionReply) {
	c.reply.Buf, c.values, c.dropped = nil, nil, true
	if c.spec.Kind == command.KindWrite {
		writeError(&c.reply, errReplyDropped)
		return
	}
	c.reply.Error(command.ErrReplyLimit)
}

// Later implements node.Waiter.
func (p *partResults) Later() bool { return p.w != nil }

// Done implements node.Waiter.
func (p *partResults) Done() { p.w.Done() }

// Failed implements node.Waiter.
func (p *partResults) Failed(err error) { p.w.Failed(err) }

// encode writes the result of an op for one key.
func (c *transactionReply) encode(w *resp.Writer, r *command.Result, now int64) {
	if c.spec.Kind == command.KindWrite {
		if c.spec.Merge == command.MergeNone {
			c.spec.Reply(w, r, c.mode)
		} else {
			c.merged.add(c.spec, r)
		}
		return
	}
	var found *store.Entry
	if r.Kind != command.ResultNil {
		found = &store.Entry{Value: r.Bytes, Version: r.Version, ExpireAt: r.ExpireAt, Kind: r.Type}
		c.present++
	}
	switch c.spec.Merge {
	case command.MergeNone:
		c.spec.Read(w, c.args, found, now)
	case command.MergeArray:
		c.spec.Read(w, c.args[:1], found, now)
	}
}

// write writes the reply of EXEC.
func (x *execution) write(w *resp.Writer) {
	if x.refused {
		w.NullArray()
		return
	}
	w.Array(len(x.commands))
	for i := range x.commands {
		c := &x.commands[i]
		switch {
		case len(c.reply.Buf) > 0: // also an error of this command
			w.Buf = append(w.Buf, c.reply.Buf...)
		case c.late:
			w.Buf = append(w.Buf, x.s.answerNow(c.spec, c.args)...)
		case c.spec.Kind == command.KindWrite:
			c.merged.reply(c.spec, w)
		case c.spec.Merge == command.MergeSum:
			w.Int(c.present)
		default:
			w.Array(len(c.values))
			for _, value := range c.values {
				w.Buf = append(w.Buf, value...)
			}
		}
		x.s.counts.Commands[c.spec.ID].Observe(0, len(c.reply.Buf) > 0 && c.reply.Buf[0] == '-')
	}
}

// answerNow executes a command that needs no data, and returns its reply.
func (s *respSession) answerNow(spec *command.Spec, args [][]byte) []byte {
	output := s.w
	s.w = resp.Writer{Proto: output.Proto}
	s.audit(spec, args)
	s.withinExec = true
	s.srv.commands.serve(s, spec, args)
	s.withinExec = false
	reply := s.w.Buf
	s.w = output
	return reply
}
