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

// StampEntry gives entry its log time. This is now, in unix ms, or the newest log time if now is
// before it. With stepBack, log time goes back to now: see command.StepBack.
func (t LogTime) StampEntry(entry []byte, now int64, stepBack bool) {
	if stepBack {
		command.StepBack(entry, now)
		return
	}
	command.SetTimestamp(entry, max(now, int64(t)))
}

// Prepare sets the log time of an entry in a single node's group, and rec to the record to append.
// The group does not change before Accept.
func (g *Group) Prepare(rec *wal.Record, now int64, entry []byte) {
	t := g.LogTime()
	t.StampEntry(entry, now, t.Ahead(now))
	if t.Behind(now) {
		command.MarkClockJump(entry)
	}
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
// After an entry with command.AppendSplit, call Fork.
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
		err = g.execute(t, index, term, entry, sink)
	}
	if err == nil || Refused(err) {
		g.Advance(index, term, nil)
	}
	if err != nil {
		return err
	}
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

// execute applies an entry that is not shared, or a member, if the borders, locks and sessions of the group
// allow it.
func (g *Group) execute(t *store.Table, index, term uint64, entry []byte, sink command.Sink) error {
	if g.borders.end != 0 && g.applier.Uses(entry, g.borders.beyond) && !mutant.On(mutant.MovedWrite) {
		return ErrMoved
	}
	message, isMessage := command.TransactionOf(entry)
	locks := g.Locks()
	if locks != nil && !isMessage && locks.blocks(g.applier, entry) {
		return ErrLocked
	}
	if command.StepsBack(entry) && command.Timestamp(entry) < g.appliedStamp && locks == nil {
		if err := g.applier.Commands().Validate(entry); err != nil {
			return err
		}
		t.SetTime(g.appliedStamp) // so that every replica removes the same entries
		g.appliedStamp = command.Timestamp(entry)
		t.SetTime(g.appliedStamp)
		g.sessions.stepBack(g.appliedStamp)
		g.outline.Changed = index
		if g.watches != nil { // keys have disappeared without an entry of their own
			g.watches.end()
			g.watches = nil
		}
	}
	if command.HasClockJump(entry) {
		g.sessions.leap(g.appliedStamp, command.Timestamp(entry))
	}
	if len(entry) >= command.HeaderBytes {
		g.sessions.tick(entry, term, max(command.Timestamp(entry), g.appliedStamp))
	}
	execute := !isMessage
	if isMessage {
		stamp := max(command.Timestamp(entry), g.appliedStamp)
		if err := g.applyTransaction(t, index, term, stamp, message, sink); err != nil {
			return err
		}
	}
	session, sent := command.EntrySession(entry)
	sent = sent && !mutant.On(mutant.RetryWithoutSession) // treat every entry as a new write
	if sent {
		sink, execute = g.beginWrite(t, index, entry, session, sink)
	}
	if execute {
		once, stamp := command.HasOnce(entry), g.appliedStamp
		if once {
			stamp = max(stamp, command.Timestamp(entry))
			g.sessions.purge(stamp)
			g.applier.SetRefused(!g.sessions.allNew(entry, stamp) && !mutant.On(mutant.RepeatedScript))
		}
		if err := g.applyWatched(t, index, entry, sink); err != nil {
			return err
		}
		if once && !g.applier.Refused() {
			g.sessions.recordAll(entry, stamp)
		}
	}
	if sent && execute {
		g.endWrite(session)
	}
	return nil
}

// beginWrite is Sessions.begin for an entry. It also refuses the write if there is no room for its reply.
func (g *Group) beginWrite(
	t *store.Table, index uint64, entry []byte, id command.Session, sink command.Sink,
) (record command.Sink, execute bool) {
	s := g.sessions
	stamp := max(command.Timestamp(entry), g.appliedStamp)
	count := command.Count(entry)
	record, execute = s.begin(id, stamp, count, sink)
	if !execute {
		return record, execute
	}
	s.recording.at = stamp
	status := s.refusal(id, count, func() int64 { return g.applier.ReturnedBytes(t, index, entry) })
	if status != wire.OK {
		s.refuseBegun(id, count, status)
	}
	return record, status == wire.OK
}

// endWrite stores the results of the write that beginWrite has admitted. Results without stored
// values, such as those of a batch of puts, were not measured. They are dropped if there is no room.
func (g *Group) endWrite(id command.Session) {
	s := g.sessions
	if o := s.recording; o.at != 0 && o.extra != nil && !s.hasRoomFor(s.last, id, o.size()) {
		o.dropResults()
	}
	s.end()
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
