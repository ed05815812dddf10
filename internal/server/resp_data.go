package server

import (
	"cmp"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// readKey executes a read of one key, or of Spec.Do.
func (s *respSession) readKey(spec *command.Spec, args [][]byte) {
	switch {
	case !spec.IsCall():
	case !s.clustered && len(spec.PatternsOf(args)) > 0 && !s.together(spec, args):
		s.callApart(spec, args)
		return
	default:
		s.readCall(spec, args)
		return
	}
	key := args[spec.FirstKey]
	p, h := s.place.p, s.place.hash
	if p == nil {
		p = s.srv.partition(key)
		h = p.Table.Hash(key)
	}
	stripe := p.Table.Stripe(h)
	stripe.Lock()
	if s.lookUp(place{p, h}, key) {
		s.readEntry(spec, args, &s.entry)
		stripe.Unlock()
		return
	}
	stripe.Unlock()
	s.srv.hub.KeyMissed(key)
	spec.Read(&s.w, args, nil, s.now)
}

// readEntry writes the reply of a read of one entry, which may be nil. Only a large value needs a limit.
func (s *respSession) readEntry(spec *command.Spec, args [][]byte, e *store.Entry) {
	if e == nil || len(e.Value) <= budget.Small {
		spec.Read(&s.w, args, e, s.now)
		return
	}
	beginReply(&s.w, &s.multi.limit, s.srv.live.Current().OutputLimit, payer{s.Session})
	spec.Read(&s.w, args, e, s.now)
	endReply(&s.w, &s.multi.limit)
}

// writeKey executes a write of one key.
func (s *respSession) writeKey(spec *command.Spec, args [][]byte) {
	entry := command.Begin(s.enc[:0])
	command.SetValueLimit(entry, s.srv.live.Current().MaxValueBytes)
	if spec.IsCall() {
		if !s.clustered && !spec.OneKey() && !s.together(spec, args) {
			s.callApart(spec, args)
			return
		}
		command.SetProto(entry, s.w.Proto)
	}
	entry, err := spec.Encode(entry, args, s.now)
	if spec.IsCall() {
		entry = s.srv.limitCommand(entry, spec, args)
	}
	s.keepEncoded(entry)
	if err != nil {
		writeError(s.writer(), err)
		s.drain()
		return
	}
	var mode uint8
	if spec.Mode != nil {
		mode = spec.Mode(args)
	}
	p := s.place.p
	if p == nil && spec.OneKey() {
		p = s.srv.partition(args[1])
	} else if p == nil {
		keys := spec.KeysOf(args)
		p = s.srv.partition(keys.At(0))
	}
	s.submit(p, entry, spec, mode, args)
}

// submit submits an entry with one operation to the node.
func (s *respSession) submit(p *node.Partition, entry []byte, spec *command.Spec, mode uint8, args [][]byte) {
	if !s.clustered {
		s.inline.spec, s.inline.mode = spec, mode
		err := s.submitInline(p, entry, &s.inline)
		if !s.joinedCluster(err) {
			if err != nil {
				s.refused(spec, err, args)
			}
			return
		}
	}
	w := s.newWait()
	w.resp.spec, w.resp.mode, w.resp.p = spec, mode, p
	if s.clustered {
		w.resp.slot = s.routed.slot
	}
	_, err := s.srv.node.Submit(p, s.now, entry, w)
	s.submitted(w, err, args)
}

// submitted stores the wait of a write that Submit has accepted.
func (s *respSession) submitted(w *wait, err error, args [][]byte) {
	if err == nil {
		s.queue.kind = queuedWrites
		s.queue.push(w)
		return
	}
	spec := w.resp.spec
	s.abandon(w)
	s.refused(spec, err, args)
}

// refused handles a write that Submit has refused. If the log's queue is full, the client is slowed down:
// the command waits until the earlier writes are done, or for a moment if there are none.
func (s *respSession) refused(spec *command.Spec, err error, args [][]byte) {
	if !errors.Is(err, wal.ErrBusy) {
		s.writer().Error(s.keyError(err, slotOf(spec, args)))
		s.drain()
		return
	}
	s.retrySoon(args)
}

// retrySoon stores a command until the earlier requests are answered, or for a moment if there are none.
func (s *respSession) retrySoon(args [][]byte) {
	s.hold(args)
	if s.queue.head == nil {
		s.resumeSoon()
	}
}

// inlineSink writes results directly into the session's output. The entry is applied before Submit returns.
type inlineSink struct {
	s    *Session
	spec *command.Spec
	mode uint8
	sum  merge
	// version is the highest index of the log entries that were written.
	version uint64
}

// Result is called by the node during Submit.
func (i *inlineSink) Result(_ int, r *command.Result) {
	i.version = max(i.version, r.Version)
	if i.spec.Merge == command.MergeNone {
		i.spec.Reply(&i.s.w, r, i.mode)
		return
	}
	i.sum.add(i.spec, r)
}

// Later returns false, because the result is written directly into the session's output.
func (i *inlineSink) Later() bool { return false }

// Done is never called.
func (i *inlineSink) Done() {}

// Failed is never called.
func (i *inlineSink) Failed(error) {}

// merge combines the results of a command's keys into one reply.
type merge struct {
	sum     int64
	failure wire.Status
}

func (m *merge) add(_ *command.Spec, r *command.Result) {
	if r.Kind == command.ResultInt {
		m.sum += r.Int
	}
	if r.Status != wire.OK && r.Status != wire.NotFound && m.failure == wire.OK {
		m.failure = r.Status
	}
}

// reply writes that reply.
func (m *merge) reply(spec *command.Spec, w *resp.Writer) {
	switch {
	case m.failure != wire.OK:
		writeError(w, &wire.Error{Status: m.failure, Text: m.failure.Description()})
	case spec.Merge == command.MergeSum:
		w.Int(m.sum)
	default:
		w.OK()
	}
}

// multiKey holds a session's buffers for commands with several keys.
type multiKey struct {
	keys  []keyPlace
	parts []node.Part
	locks []tableLock // of a read, in ascending order
	limit resp.Limit  // of the reply of a read
	slots *ring.Table // by which collect has found the partitions
}

// keyPlace is a key of a command: its partition, and the position of its arguments.
type keyPlace struct {
	p   *node.Partition
	arg int
}

// keepKeys is the maximum buffer size that a session keeps.
const keepKeys = 1024

// release clears the references to partitions and frees a large buffer.
func (m *multiKey) release() {
	if cap(m.keys) > keepKeys {
		*m = multiKey{}
		return
	}
	clear(m.parts)
	m.keys, m.parts = m.keys[:0], m.parts[:0]
}

// locate finds the partition of each key, in the order of the request.
func (m *multiKey) locate(s *Server, spec *command.Spec, args [][]byte) {
	m.keys = m.keys[:0]
	for i := spec.FirstKey; i < len(args); i += spec.KeyStep {
		m.keys = append(m.keys, keyPlace{s.partition(args[i]), i})
	}
}

// collect is locate for a command of Spec.Do.
func (m *multiKey) collect(s *Server, spec *command.Spec, args [][]byte) {
	m.slots = s.slots.Load()
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		m.keys = append(m.keys, keyPlace{s.partitions[m.slots.Of(keys.At(i))], keys.Place(i)})
	}
}

// placeOf returns the location that a key had at collect. After a split, the key may belong to a partition that is not locked.
func (m *multiKey) placeOf(s *Server, key []byte) place {
	p := s.partitions[m.slots.Of(key)]
	return place{p, p.Table.Hash(key)}
}

// readKeys executes a read with several keys, at one moment.
func (s *respSession) readKeys(spec *command.Spec, args [][]byte) {
	m := &s.multi
	m.locate(s.srv, spec, args)
	defer m.release()
	if len(m.keys) > 1 {
		m.lock(args)
		defer m.unlock()
	}
	beginReply(&s.w, &m.limit, s.srv.live.Current().OutputLimit, payer{s.Session})
	defer endReply(&s.w, &m.limit)
	if spec.Merge == command.MergeArray {
		s.w.Array(len(m.keys))
	}
	var present int64
	for _, k := range m.keys {
		if s.readOne(spec, k.p, args[k.arg:k.arg+spec.KeyStep], len(m.keys) == 1) {
			present++
		}
		if s.w.Exceeded() {
			return
		}
	}
	if spec.Merge == command.MergeSum {
		s.w.Int(present)
	}
}

// tableLock is what a command locks in one partition.
type tableLock struct {
	p       *node.Partition
	stripes uint64
}

// lock locks the stripes of all keys, in the order in which node.SubmitAll locks them.
func (m *multiKey) lock(args [][]byte) {
	for _, k := range m.keys {
		i, known := slices.BinarySearchFunc(m.locks, k.p.Number, func(l tableLock, number int) int { return l.p.Number - number })
		if !known {
			m.locks = slices.Insert(m.locks, i, tableLock{p: k.p})
		}
		m.locks[i].stripes |= 1 << k.p.Table.StripeIndex(k.p.Table.Hash(args[k.arg]))
	}
	for _, l := range m.locks {
		l.p.Table.LockMask(l.stripes)
	}
}

// lockAll locks a whole partition.
func (m *multiKey) lockAll(p *node.Partition) {
	m.locks = append(m.locks, tableLock{p, p.Table.AllStripes()})
	p.Table.LockMask(p.Table.AllStripes())
}

func (m *multiKey) unlock() {
	for _, l := range m.locks {
		l.p.Table.UnlockMask(l.stripes)
	}
	clear(m.locks)
	m.locks = m.locks[:0]
}

// readOne reads one of several keys and reports whether it exists.
func (s *respSession) readOne(spec *command.Spec, p *node.Partition, args [][]byte, lock bool) bool {
	h := p.Table.Hash(args[0])
	if lock {
		stripe := p.Table.Stripe(h)
		stripe.Lock()
		defer stripe.Unlock()
	}
	found := s.lookUp(place{p, h}, args[0])
	if !found {
		s.srv.hub.KeyMissed(args[0])
	}
	if spec.Merge == command.MergeArray {
		if found {
			spec.Read(&s.w, args, &s.entry, s.now)
		} else {
			spec.Read(&s.w, args, nil, s.now)
		}
	}
	return found
}

// writeKeys executes a write with several keys. Each partition gets one entry, and all entries are appended
// to the log together.
func (s *respSession) writeKeys(spec *command.Spec, args [][]byte) {
	m := &s.multi
	m.locate(s.srv, spec, args)
	defer m.release()
	slices.SortStableFunc(m.keys, func(a, b keyPlace) int { return cmp.Compare(a.p.Number, b.p.Number) })
	limit := s.srv.live.Current().MaxValueBytes
	for rest := m.keys; len(rest) > 0; {
		p, n := rest[0].p, 1
		for n < len(rest) && rest[n].p == p {
			n++
		}
		entry := command.Begin(make([]byte, 0, 64*n))
		command.SetCount(entry, n)
		command.SetValueLimit(entry, limit)
		var err error
		for _, k := range rest[:n] {
			if entry, err = spec.Encode(entry, args[k.arg:k.arg+spec.KeyStep], s.now); err != nil {
				writeError(s.writer(), err)
				s.drain()
				return
			}
		}
		m.parts = append(m.parts, node.Part{Partition: p, Entry: entry})
		rest = rest[n:]
	}
	s.submitParts(spec, m.parts, args)
}

// submitParts submits a write to several partitions.
func (s *respSession) submitParts(spec *command.Spec, parts []node.Part, args [][]byte) {
	if !s.clustered {
		s.inline.spec, s.inline.sum = spec, merge{}
		for i := range parts {
			parts[i].Sink = &s.inline
		}
		switch err := s.submitAllInline(parts); {
		case s.joinedCluster(err): // continue below
		case err != nil:
			s.refused(spec, err, args)
			return
		default:
			s.inline.sum.reply(spec, &s.w)
			return
		}
	}
	w := s.newWait()
	w.resp.spec = spec
	if s.clustered {
		w.resp.slot = s.routed.slot
	}
	w.parts.expect(len(parts))
	if len(parts) == 1 {
		w.resp.p = parts[0].Partition
	}
	for i := range parts {
		parts[i].Sink = w
	}
	_, err := s.srv.node.SubmitAll(s.now, parts)
	s.submitted(w, err, args)
}
