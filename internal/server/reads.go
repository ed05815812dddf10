package server

import (
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Reads in a cluster. Before a read, the session needs permission from the node: ReadIndex or a lease
// confirms that the data is as new as the consistency level requires. On a single node, reads are executed
// at once and do not use this file.
//
// A read that must wait for permission becomes a wait with a copy of the request. The session looks the key
// up later: when it has permission, when it is this request's turn, and when there is room for the reply.
// So all reads of a pipeline request permission together and wait only once.

// clusterReads executes the consistency levels of a connection in a cluster: it requests permission for each read.
// The level and seen are for RESP; native requests contain their level.
type clusterReads struct {
	srv          *Server
	fromReplicas bool             // the client has sent READONLY
	level        wire.Consistency // set by VEGA CONSISTENCY; ConsistencyDefault: the server's level
	maxAgeMs     uint64           // for level Bounded
	// seen holds, for each partition, the highest log index that this connection has seen or written. It is
	// used from the first read at level SessionReads.
	seen      []uint64
	seenAmong int // number of partitions for which seen is valid, for forwarded requests
	// bytes is the memory of waiting reads.
	bytes int
}

// readPart is the part of a waiting read for one partition. It implements node.ReadWaiter.
type readPart struct {
	w     *wait
	p     *node.Partition
	slots *ring.Table // from before p was chosen: see endRead
	grant node.ReadGrant
	held  node.ReadGrant // see holdParts
	err   error          // permission was refused
}

// Done is called when the partition may be read.
func (r *readPart) Done() { r.w.Done() }

// Failed is called when the partition may not be read.
func (r *readPart) Failed(err error) {
	r.err = err
	r.w.Done()
}

// reading holds the data of a wait that is a read.
type reading struct {
	parts []readPart // not empty: the wait is a read
	one   [1]readPart
	args  argsCopy // for RESP
	place place    // location of the key, if there is only one
	body  []byte   // for the native protocol
	bytes int      // size of args and body, included in Session.readBytes
}

// forPartitions sets the number of parts to n.
func (r *reading) forPartitions(n int) {
	if r.parts = r.one[:1]; n != 1 {
		r.parts = make([]readPart, n)
	}
}

// refusal returns an error if no part may be read; otherwise nil.
func (r *reading) refusal() error {
	for i := range r.parts {
		if r.parts[i].err == nil {
			return nil
		}
	}
	if len(r.parts) == 0 {
		return nil
	}
	return r.parts[0].err
}

// stalled reports whether the read would block, because one of its partitions applies a long entry.
func (r *reading) stalled() bool {
	for i := range r.parts {
		if part := &r.parts[i]; part.err == nil && part.p.Stalled() {
			return true
		}
	}
	return false
}

// postponeRead delivers the first read of the queue again after a moment. A native read leaves the queue
// until then: many clients may share its connection.
func (s *Session) postponeRead(w *wait) {
	if s.proto == metrics.ProtocolNative {
		s.queue.pop()
	}
	w.done = false
	w.parts.left.Store(1)
	time.AfterFunc(busyRetry, w.Done)
}

// clear removes the data of the read.
func (r *reading) clear() {
	r.parts, r.one[0], r.place = nil, readPart{}, place{}
	r.args.release()
	if cap(r.body) > keepWaitBytes {
		r.body = nil
	}
}

// readLevel returns the consistency level of a RESP read of p.
func (s *respSession) readLevel(p *node.Partition) (level wire.Consistency, arg uint64) {
	level, arg = s.reads.level, s.reads.maxAgeMs
	if level == wire.ConsistencyDefault {
		if s.reads.fromReplicas {
			return wire.Local, 0
		}
		level, arg = s.srv.defaultLevel()
	}
	if level == wire.SessionReads {
		return level, s.reads.seenOf(p)
	}
	return level, arg
}

// requestLevel returns the consistency level of a native read.
func (s *nativeSession) requestLevel(req *wire.Request) (level wire.Consistency, arg uint64) {
	if req.Flags&wire.FlagConsistency != 0 && req.Consistency != wire.ConsistencyDefault {
		return req.Consistency, req.ConsistencyArg
	}
	return s.srv.defaultLevel()
}

// defaultLevel returns the server's consistency level.
func (s *Server) defaultLevel() (level wire.Consistency, arg uint64) {
	c := s.live.Current()
	level, _ = levelOf(c.ReadConsistency)
	switch level {
	case wire.ConsistencyDefault:
		return wire.Linearizable, 0
	case wire.Bounded:
		return level, uint64(c.ReadMaxAge.Milliseconds())
	}
	return level, 0
}

// seenOf returns the log index that a SessionReads read of p must include.
func (r *clusterReads) seenOf(p *node.Partition) uint64 {
	if r.seen == nil {
		// The connection has used only this node so far. So it cannot have seen more than this node has
		// applied.
		r.seen = make([]uint64, len(r.srv.partitions))
		for i, p := range r.srv.partitions {
			r.seen[i] = r.srv.node.Applied(p)
		}
	}
	return r.seen[p.Number]
}

// noteSeen updates the result of seenOf to the index that p has applied. It does nothing before the first
// call of seenOf.
func (r *clusterReads) noteSeen(p *node.Partition) {
	if r.seen != nil && p != nil {
		r.seen[p.Number] = max(r.seen[p.Number], r.srv.node.Applied(p))
	}
}

// beginReads requests permission to read the partitions in w's parts. If it returns true, w must wait. Then
// the caller must call w.Done when w is completely set up.
func (r *clusterReads) beginReads(w *wait, level wire.Consistency, arg uint64) (waits bool) {
	w.parts.left.Store(1)
	for i := range w.read.parts {
		part := &w.read.parts[i]
		part.w, part.slots = w, w.s.routing
		w.parts.left.Add(1)
		grant, err := r.srv.node.BeginRead(part.p, level, arg, part)
		part.grant = grant
		switch {
		case err != nil:
			part.err = err
			w.parts.left.Add(-1)
		case !grant.Wait:
			w.parts.left.Add(-1)
		default:
			waits = true
		}
	}
	return waits
}

// holdParts checks that the partitions can still be read. Since permission was given, much time may have
// passed. If the node no longer leads, a snapshot may be replacing the replica's data, and then it must not
// be read. Otherwise the data is at least as new as permitted.
func (r *clusterReads) holdParts(w *wait) {
	for i := range w.read.parts {
		r.holdPart(&w.read.parts[i])
	}
}

func (r *clusterReads) holdPart(part *readPart) {
	if part.err == nil && part.grant.Wait {
		part.held, part.err = r.srv.node.BeginRead(part.p, wire.Local, 0, nil)
	}
}

// endRead returns an error if the value that was read must not be returned.
func (r *clusterReads) endRead(part *readPart) error {
	if now := r.srv.slots.Load(); now != part.slots && !ring.Keeps(part.slots, now, part.p.Number) {
		return errGrantEnded
	}
	grant := part.grant
	if grant.Wait {
		grant = part.held
	}
	if !grant.Recheck {
		return nil
	}
	if err := r.srv.node.EndRead(part.p, grant); err != nil {
		return grantEnded(err)
	}
	return nil
}

// grantEnded returns the error for the client when permission has ended too early. It is a separate
// function, so that successful reads do not allocate memory for it.
func grantEnded(err error) error {
	var elsewhere *node.NotLeaderError
	if errors.As(err, &elsewhere) {
		return err
	}
	return errGrantEnded
}

// errGrantEnded is the error if permission has ended before the value could be returned and the node knows
// no other leader. Never change it.
var errGrantEnded = &wire.Error{Status: wire.Unavailable, Text: "the read could not be confirmed in time; try again"}

// readWhenGranted executes a RESP read in a cluster. All its keys are in one partition, see route.
func (s *respSession) readWhenGranted(spec *command.Spec, args [][]byte) {
	p := s.routed.p
	w := s.newWait()
	w.resp.spec, w.resp.slot = spec, s.routed.slot
	w.read.forPartitions(1)
	w.read.parts[0] = readPart{p: p}
	if spec.Merge == command.MergeNone && !spec.IsCall() {
		if w.read.place = s.place; s.place.p == nil {
			w.read.place = place{p, p.Table.Hash(args[spec.FirstKey])}
		}
	}
	level, arg := s.readLevel(p)
	waits := s.reads.beginReads(w, level, arg)
	if !waits && s.queue.head == nil {
		s.showRead(w, args)
		s.abandon(w)
		return
	}
	w.read.args.set(args)
	s.keepRead(w, len(w.read.args.buf))
	w.done = !waits
	s.queue.kind = queuedReads
	s.queue.push(w)
	if waits {
		w.Done()
	}
}

// keepRead counts the memory of a waiting read.
func (s *Session) keepRead(w *wait, bytes int) {
	w.read.bytes = bytes
	s.reads.bytes += bytes
}

// showRead executes a RESP read whose permission was given or refused, and replies.
func (s *respSession) showRead(w *wait, args [][]byte) {
	part := &w.read.parts[0]
	mark := len(s.w.Buf)
	err := part.err
	if err == nil {
		if w.resp.spec.Merge == command.MergeNone {
			s.place = w.read.place
			s.readKey(w.resp.spec, args)
			s.place = place{}
		} else {
			s.readKeys(w.resp.spec, args)
		}
		err = s.reads.endRead(part)
	}
	if err != nil {
		s.w.Buf = s.w.Buf[:mark]
		s.w.Error(s.keyError(err, w.resp.slot))
	} else {
		s.reads.noteSeen(part.p)
	}
	w.failed = len(s.w.Buf) > mark && s.w.Buf[mark] == '-'
}

// serveRead executes a read when it is its turn.
func (s *Session) serveRead(w *wait) {
	s.reads.bytes -= w.read.bytes
	s.reads.holdParts(w)
	if s.proto != metrics.ProtocolNative {
		s.resp.showRead(w, w.read.args.args)
		return
	}
	req := &s.native.req
	*req = w.native.req
	req.Body = w.read.body
	s.native.waited = time.Since(w.began)
	s.native.began = w.began.Add(s.native.waited) // Since reads one clock, Now reads two
	err := w.read.refusal()
	if err == nil && req.Flags&wire.FlagDeadline != 0 && s.native.waited > time.Duration(req.DeadlineMs)*time.Millisecond {
		err = errDeadline
	}
	if err == nil {
		err = s.native.readOp(req, w)
	}
	if err != nil {
		w.failed = true
		s.w.Buf = appendFailure(s.w.Buf, req, err)
	}
	if req.Op == wire.OpCommand {
		s.resp.dropArgs()
	}
	req.Body, s.native.waited = nil, 0
}

// fetchReads prefetches the memory for the first reads in the queue that may be executed, and returns their
// number. See ahead.go.
func (s *Session) fetchReads() (n int) {
	var places [aheadCommands]place
	for w := s.queue.head; w != nil && w.done && n < len(places); w = w.next {
		if w.isRead() {
			places[n] = w.read.place
			n++
		}
	}
	fetch(places[:n])
	return n
}

// endReads returns an error if what was read from any of w's partitions must not be returned.
func (r *clusterReads) endReads(w *wait) error {
	if w == nil {
		return nil
	}
	for i := range w.read.parts {
		part := &w.read.parts[i]
		if part.err == nil {
			if err := r.endRead(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// readPlace returns the partition of a read, or nil if there were several. It also returns the weakest
// consistency level of its parts.
func (r *clusterReads) readPlace(w *wait) (p *node.Partition, level wire.Consistency) {
	for i := range w.read.parts {
		level = max(level, w.read.parts[i].grant.Level) // levels are numbered from strong to weak
	}
	if len(w.read.parts) == 1 {
		p = w.read.parts[0].p
	}
	return p, level
}

// levels holds the names of the consistency levels in settings and commands. Never change it.
var levels = [...]string{
	wire.ConsistencyDefault: "default", wire.Linearizable: "linearizable", wire.Lease: "lease",
	wire.SessionReads: "session", wire.Bounded: "bounded", wire.Local: "local",
}

// LevelName returns the name of a level.
func LevelName(level wire.Consistency) string { return levels[level] }

// levelOf returns the level with a name in lower case.
func levelOf(word string) (wire.Consistency, bool) {
	for level, w := range levels {
		if w == word {
			return wire.Consistency(level), true
		}
	}
	return 0, false
}

// argsCopy is a copy of a command's arguments. It is needed because the session reuses its input buffer.
type argsCopy struct {
	buf  []byte
	args [][]byte
}

func (c *argsCopy) set(args [][]byte) {
	c.buf, c.args = c.buf[:0], c.args[:0]
	for _, arg := range args {
		c.buf = append(c.buf, arg...)
	}
	rest := c.buf
	for _, arg := range args {
		c.args = append(c.args, rest[:len(arg):len(arg)])
		rest = rest[len(arg):]
	}
}

// release frees large buffers.
func (c *argsCopy) release() {
	if cap(c.buf) > keepWaitBytes || cap(c.args) > keepArgs {
		*c = argsCopy{}
	}
}

// keepArgs is the maximum number of arguments that are kept for reuse.
const keepArgs = 64
