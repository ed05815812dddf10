package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// firstTerm is the term of a group that has never had an election.
const firstTerm = 1

// Group is the state of this node's replica of a partition, without the table. In the group of a single
// node it also assigns the indexes. Such a group needs no election and no messages: an entry is committed
// when the log has stored it as durably as the write requires.
//
// It is not safe for concurrent use. The caller holds one lock per group.
type Group struct {
	// id is the number of the group: the partition's number plus one. 0 is the meta group.
	id uint32
	// term is the term of new entries in a single node's group.
	term uint64
	// last is the index of the newest accepted entry. Invariant: last ≥ applied.
	last uint64
	// applied is the index of the newest entry that is applied to the table, and appliedTerm its term.
	applied, appliedTerm uint64
	// stamp is the log time of the newest accepted entry, in unix ms, and appliedStamp that of the
	// newest applied entry. Only an entry with the flag of command.StepBack makes them go back.
	stamp, appliedStamp int64

	groupState
	applier  *command.Applier
	locked   uint64 // stripes that Lock has locked
	inShared bool   // the members of a shared entry are being applied
	fork     *Group // see Fork
	barrier  txn.ID // see Barrier
}

// State is the state with which a group is restored from a snapshot or by recovery.
type State struct {
	Term, Index uint64 // of the last applied entry
	// Stamp is the time of the table, in unix ms: the log time, unless a batch is pending.
	Stamp int64
}

// NewGroup returns a group with the given state. The zero State is a group without entries.
// commands may be nil if Apply is never called, as in the meta group.
func NewGroup(commands *command.Table, id uint32, s State) *Group {
	return &Group{
		id:           id,
		term:         max(s.Term, firstTerm),
		last:         s.Index,
		applied:      s.Index,
		appliedTerm:  s.Term,
		stamp:        s.Stamp,
		appliedStamp: s.Stamp,
		groupState:   groupState{sessions: NewSessions(), conf: &raftgroup.Configuration{}, outline: newOutline(s.Index)},
		applier:      command.NewApplier(commands),
	}
}

// RestoreGroup returns the group of a snapshot. replicated is the result of AppendState from that moment.
func RestoreGroup(commands *command.Table, id uint32, s State, replicated []byte) (*Group, error) {
	state, err := decodeState(replicated)
	if err != nil {
		return nil, err
	}
	g := NewGroup(commands, id, s)
	if state.outline.Lineage == nil {
		state.outline = g.outline
	}
	g.groupState = state
	if b := g.participant.pending; b != nil {
		b.tableTime = s.Stamp
		g.stamp, g.appliedStamp = state.logTime, state.logTime
	}
	return g, nil
}

// AppendState encodes the replicated state besides the table: the configuration, the sessions, the
// watches, the borders, the outline and the state as a participant.
func (g *Group) AppendState(dst []byte) []byte {
	state := g.groupState
	state.logTime = g.appliedStamp
	return state.append(dst)
}

// ID returns the group's number.
func (g *Group) ID() uint32 { return g.id }

// Last returns the index of the newest accepted entry.
func (g *Group) Last() uint64 { return g.last }

// Term returns the newest known term.
func (g *Group) Term() uint64 { return g.term }

// Stamp returns the log time of the newest accepted entry, in unix ms.
func (g *Group) Stamp() int64 { return g.stamp }

// Configuration returns the members of the group, as of the last applied entry.
func (g *Group) Configuration() *raftgroup.Configuration { return g.conf }

// Sessions returns the number of sessions that the group remembers.
func (g *Group) Sessions() int { return g.sessions.Len() }

// State returns the position of the last applied entry. A snapshot that is taken now has this position.
func (g *Group) State() State {
	return State{Term: g.appliedTerm, Index: g.applied, Stamp: g.tableTime()}
}

// LogTime is the log time of a group's newest entry, in unix ms.
type LogTime int64

// LogTime is Stamp for a caller that stamps entries.
func (g *Group) LogTime() LogTime { return LogTime(g.stamp) }

// Ahead reports whether log time is so far ahead of now (unix ms) that one of the two comes from a wrong clock.
func (t LogTime) Ahead(now int64) bool { return int64(t)-now > monoclock.Tolerance }

// Behind reports whether an entry with the stamp now would be a leap: see command.MarkLeap.
func (t LogTime) Behind(now int64) bool { return now-int64(t) > leapMs && t != 0 }

// SetTimestamp gives the next entry its timestamp. That is now, in unix ms, but not less than t, so that log time
// does not follow a clock that goes back a little. If t is Ahead of now, the entry sets the log time back: see
// command.StepBack.
func (t LogTime) SetTimestamp(entry []byte, now int64) {
	if t.Ahead(now) {
		command.StepBack(entry, now)
	} else {
		command.SetTimestamp(entry, max(now, int64(t)))
	}
	if t.Behind(now) {
		command.MarkClockJump(entry)
	}
}

// Prepare sets the log time of an entry in a single node's group, and rec to the record to append.
// The group does not change before Accept.
func (g *Group) Prepare(rec *wal.Record, now int64, entry []byte) {
	g.LogTime().SetTimestamp(entry, now)
	rec.Group = g.id
	rec.Type = raftgroup.RecordEntry
	rec.Term = g.term
	rec.Index = g.last + 1
	rec.Payload = entry
}

// Accept uses the index from Prepare, after the log has accepted the record.
func (g *Group) Accept(entry []byte) {
	g.last++
	g.stamp = command.Timestamp(entry)
}

// Apply applies the next entry to t. If a session has already sent the same write, the table does
// not change, and sink gets the earlier results. ErrMoved and ErrLocked mean that the entry has no
// effect, because another group has its keys now or a batch has locked them. After any other error
// nothing has changed, and the node must stop. A shared entry is never refused as a whole.
//
// The four steps of a write are in applyWrite. After an entry with command.AppendSplit, call Fork.
func (g *Group) Apply(t *store.Table, index, term uint64, entry []byte, sink command.Sink) (err error) {
	waiters, _ := sink.(*sharedWaiter)
	if witnessed {
		sink = applies(g, t, index, term, entry, sink)
	}
	invariants.Check(index == g.applied+1, "group %d applies its entries one by one: %d after %d",
		g.id, index, g.applied)
	if timeline := command.TimelineOf(entry); timeline != 0 {
		g.Advance(index, term, nil)
		g.branch(changelog.Timeline(timeline), index)
		return nil
	}
	g.applier.Prefetches = len(g.conf.Voters) > 1 // a single node prefetches before it submits an entry
	if command.IsShared(entry) {
		err = g.applyMembers(t, index, term, entry, sink, waiters)
	} else {
		err = g.applyWrite(t, index, term, entry, sink)
	}
	if err == nil || Refused(err) {
		g.Advance(index, term, nil)
	}
	if err != nil {
		return err
	}
	// The group keeps the time of the entry only now, because a refused entry must not move its clock.
	g.outline.Changed = max(g.outline.Changed, g.applier.Changed())
	g.appliedStamp = max(g.appliedStamp, command.Timestamp(entry))
	t.SetTime(g.tableTime())
	if g.last == g.applied {
		g.stamp = g.appliedStamp
	}
	if s, ok := command.SplitOf(entry); ok {
		return g.split(s)
	}
	return nil
}

// write is an entry, or a member of a shared entry, on its way through the four steps of applyWrite.
type write struct {
	table       *store.Table
	index, term uint64
	entry       []byte
	sink        command.Sink

	logTime    int64           // set by advanceClock
	session    command.Session // set by deduplicate, if hasSession
	hasSession bool
}

// applyWrite applies an entry that is not shared, or one member of a shared entry.
func (g *Group) applyWrite(t *store.Table, index, term uint64, entry []byte, sink command.Sink) error {
	if err := g.refuse(entry); err != nil {
		return err
	}
	w := write{table: t, index: index, term: term, entry: entry, sink: sink}
	if err := g.advanceClock(&w); err != nil {
		return err
	}
	if isNew := g.deduplicate(&w); !isNew {
		return nil
	}
	return g.execute(&w)
}

// refuse is step 1. It returns an error if the group must not execute a write now, although the write is in its
// log. The leader could not know that when it admitted the write, because the reason is an earlier entry that was
// not applied yet. A refused write changes nothing, not even its session, so the client can send it again.
//
// A new refusal goes here, and into Refused. It may depend only on the entry and the replicated state, because all
// replicas must decide alike. Limits of a single node belong to admit in package partition.
func (g *Group) refuse(entry []byte) error {
	if g.borders.end != 0 && g.applier.Uses(entry, g.borders.beyond) && !mutant.On(mutant.MovedWrite) {
		return ErrMoved
	}
	if locks := g.Locks(); locks != nil {
		// The messages of transactions pass, because only they can end the pending batch.
		if _, isMessage := command.TransactionOf(entry); !isMessage && locks.blocks(g.applier, entry) {
			return ErrLocked
		}
	}
	return nil
}

// advanceClock is step 2. It finds the log time of a write, and lets the sessions expire by that time. Replicas
// never read a clock here: they use the timestamp that the leader has put into the entry.
func (g *Group) advanceClock(w *write) error {
	entry := w.entry
	if len(entry) < command.HeaderBytes {
		return nil // it has no timestamp, and execute reports that it is damaged
	}
	timestamp := command.Timestamp(entry)
	if command.StepsBack(entry) && timestamp < g.appliedStamp && g.Locks() == nil {
		if err := g.applier.Commands().Validate(entry); err != nil {
			return err
		}
		g.stepBack(w.table, w.index, timestamp)
	}
	if command.HasClockJump(entry) {
		g.sessions.leap(g.appliedStamp, timestamp)
	}
	w.logTime = max(timestamp, g.appliedStamp)
	g.sessions.tick(entry, w.term, w.logTime)
	return nil
}

// stepBack sets the log time back, after a wrong clock has moved it far ahead.
func (g *Group) stepBack(t *store.Table, index uint64, to int64) {
	t.SetTime(g.appliedStamp) // so that every replica removes the same expired keys
	g.appliedStamp = to
	t.SetTime(to)
	g.sessions.stepBack(to)
	g.outline.Changed = index
	if g.watches != nil { // keys have disappeared without an entry of their own
		g.watches.end()
		g.watches = nil
	}
}

// deduplicate is step 3. It reports whether a write is new, and its result can be stored for a retry. If so, it
// puts the session between the write and its sink. If not, the sink has got the session's answer:
//
//	the stored results   the write was executed before
//	SessionExpired       the group can no longer tell whether it was
//	Busy                 its predecessor was not executed, or the budget for replies is used up at present
//	TooLarge             the replies of its batch can never be stored
//
// The budget is checked here and not in refuse, because a retry must get its stored results even if the budget
// is used up.
func (g *Group) deduplicate(w *write) (isNew bool) {
	s := g.sessions
	w.session, w.hasSession = command.EntrySession(w.entry)
	w.hasSession = w.hasSession && !mutant.On(mutant.RetryWithoutSession) // bug: every entry is a new write
	if w.hasSession {
		count := command.Count(w.entry)
		if w.sink, isNew = s.begin(w.session, w.logTime, count, w.sink); !isNew {
			return false
		}
		s.recording.at = w.logTime
		if count != 1 || !s.hasRoomForAny(s.last) { // otherwise the reply need not be measured, which is expensive
			replyBytes := g.applier.ReturnedBytes(w.table, w.index, w.entry)
			if status := s.replyStatus(w.session, count, replyBytes); status != wire.OK {
				s.refuseBegun(w.session, count, status)
				return false
			}
		}
	}
	if command.HasOnce(w.entry) {
		// The entry has the writes of several sessions (once.go). If one is repeated, the applier executes none,
		// and reports that like a failed check.
		s.purge(w.logTime)
		g.applier.SetRefused(!s.allNew(w.entry, w.logTime) && !mutant.On(mutant.RepeatedScript))
	}
	return true
}

// execute is step 4. It changes the table, and stores the results for retries.
func (g *Group) execute(w *write) error {
	if message, ok := command.TransactionOf(w.entry); ok {
		return g.applyTransaction(w.table, w.index, w.term, w.logTime, message, w.sink)
	}
	if err := g.applyWatched(w.table, w.index, w.entry, w.sink); err != nil {
		return err
	}
	s := g.sessions
	if command.HasOnce(w.entry) && !g.applier.Refused() {
		s.recordAll(w.entry, w.logTime)
	}
	if w.hasSession {
		// deduplicate has not measured results without values, such as those of a batch of puts.
		if o := s.recording; o.at != 0 && o.extra != nil && !s.hasRoomFor(s.last, w.session, o.size()) {
			o.dropResults()
		}
		s.end()
	}
	return nil
}

// applyWatched changes the table, and records the changes that clients watch.
func (g *Group) applyWatched(t *store.Table, index uint64, entry []byte, sink command.Sink) error {
	if upTo, ok := command.ForgetOf(entry); ok {
		g.forget(upTo)
	}
	o, begins := command.WatchOf(entry)
	if !begins && g.watches == nil || g.inShared {
		return g.applier.Apply(t, index, entry, sink) // nearly always
	}
	g.saveWatched(t, entry)
	if err := g.applier.Apply(t, index, entry, sink); err != nil {
		return err
	}
	if !begins {
		g.recordChanges(t, index, entry)
		return nil
	}
	if g.watches == nil {
		g.watches = &watches{watchIndex: newWatchIndex(nil)}
	}
	g.watches.add(o, index, max(command.Timestamp(entry), g.appliedStamp))
	return nil
}

// saveWatched saves the state of the watched keys that an entry is about to use.
func (g *Group) saveWatched(t *store.Table, entry []byte) {
	if g.watches != nil && len(entry) >= command.HeaderBytes {
		stamp := max(command.Timestamp(entry), g.appliedStamp)
		g.watches.beforeApply(g.applier.Commands(), t, entry, stamp, g.applier.Locked())
	}
}

// recordChanges records how an entry has changed the keys of saveWatched.
func (g *Group) recordChanges(t *store.Table, index uint64, entry []byte) {
	if g.watches == nil {
		return
	}
	stamp := max(command.Timestamp(entry), g.appliedStamp)
	g.watches.maxBytes = watchBytes
	if command.ReplyBudgetOf(entry).NoMoreChanges {
		g.watches.maxBytes = g.watches.bytes
	}
	g.watches.afterApply(t, entry, index, stamp, g.applier.Locked())
	// The changes of keys are found by their names, and a flush or swap among other ops has none.
	if g.applier.ChangedAllKeys() {
		g.watches.dropChanges(func(*keyWatch) bool { return true }, index)
	}
	g.watches.expire(stamp)
	if g.watches.none() {
		g.watches = nil
	}
}

// Lock locks the stripes of t that an entry needs, so that Apply can be called for entries of
// several groups before a reader sees any of them. passed reports whether all checks of the entry
// succeed. If there is no error, call Unlock after Apply, or instead of it.
func (g *Group) Lock(t *store.Table, entry []byte) (passed bool, err error) {
	g.locked, passed, err = g.applier.Lock(t, entry)
	if err == nil {
		g.applier.SetLocked(true)
	}
	if !passed || !command.HasSessions(entry) || !checkedByLock(entry) {
		return passed, err
	}
	stamp := max(command.Timestamp(entry), g.appliedStamp)
	if id, ok := command.EntrySession(entry); ok {
		return g.sessions.executes(id, stamp), err
	}
	passed = g.sessions.allNew(entry, stamp)
	return passed, err
}

// Unlock ends Lock.
func (g *Group) Unlock(t *store.Table) {
	g.applier.SetLocked(false)
	t.UnlockMask(g.locked)
}

// SetApplied says whether the table has the changes of the next entries already. Apply then updates
// only the group's own state. Watches must be false for their keys.
func (g *Group) SetApplied(applied bool) { g.applier.SetApplied(applied) }

// SetEffects makes the next calls of Apply add the ops that take effect to e. nil ends this.
func (g *Group) SetEffects(e *command.Effects) { g.applier.SetEffects(e) }

// Watches reports whether the changes of a key are recorded for clients.
func (g *Group) Watches(key []byte) bool { return g.watches != nil && g.watches.has(key) }

// Advance marks an entry as applied that changes no data. conf is the new configuration if the entry has
// changed it, otherwise nil.
func (g *Group) Advance(index, term uint64, conf *raftgroup.Configuration) {
	if term > max(g.appliedTerm, firstTerm) && g.id != 0 {
		g.branchForTerm(index, term)
	}
	g.applied, g.appliedTerm = index, term
	g.last, g.term = max(g.last, index), max(g.term, term)
	if conf != nil {
		g.conf = conf
	}
	if witnessed {
		advances(g, index, term, conf)
	}
}

// SetConfiguration sets the members of a group that was created on this node.
func (g *Group) SetConfiguration(c *raftgroup.Configuration) { g.conf = c }
