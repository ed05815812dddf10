package statemachine

import (
	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Refused reports whether an error of Group.Apply means that the entry counts as applied, but was not
// executed.
func Refused(err error) bool { return err == ErrMoved || err == ErrLocked }

// ErrMoved refuses an entry with a key that a split has moved to another group. Nothing of the
// entry was executed.
var ErrMoved error = raftgroup.RefusedError("the key belongs to another partition now")

// ErrLocked refuses an entry that uses a key or a session of the pending batch of transactions. Nothing of
// the entry was executed. The leader normally delays such an entry until the transactions end: see gate.go.
var ErrLocked error = raftgroup.RefusedError("a transaction across partitions has locked the key")

// Apply applies the next entry to t. If a session has already sent the same write, the table does
// not change, and sink gets the earlier results. ErrMoved and ErrLocked mean that the entry has no
// effect, because another group has its keys now or a transaction has locked them. After any other error
// nothing has changed, and the node must stop. A shared entry is never refused as a whole.
//
// The four steps of a write are in applyWrite. After an entry with command.AppendSplit, call Fork.
func (g *Group) Apply(t *store.Table, index, term uint64, entry []byte, sink command.Sink) (err error) {
	waiters, _ := sink.(*sharedWaiter)
	if simulated {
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
	g.logSummary.Changed = max(g.logSummary.Changed, g.applier.Changed())
	g.appliedTime = max(g.appliedTime, command.Timestamp(entry))
	t.SetTime(g.tableTime())
	if g.last == g.applied {
		g.timestamp = g.appliedTime
	}
	if s, ok := command.SplitOf(entry); ok {
		return g.split(s)
	}
	return nil
}

// TakeAnnouncement returns the pub/sub messages that the last call of Apply has committed, or nil. See
// command.Applier.TakeAnnouncement.
func (g *Group) TakeAnnouncement() []byte { return g.applier.TakeAnnouncement() }

// write is one write on its way through the four steps of applyWrite.
type write struct {
	table       *store.Table
	index, term uint64
	entry       []byte
	sink        command.Sink

	logTime    int64           // set by advanceClock
	session    command.Session // set by deduplicate, if hasSession
	hasSession bool
}

// applyWrite applies an entry that is not shared, or one of the writes in a shared entry (shared.go).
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
// replicas must decide alike. Any other limit belongs to admit in package partition, which comes before the log.
func (g *Group) refuse(entry []byte) error {
	if g.movedSlots.end != 0 && g.applier.Uses(entry, g.movedSlots.beyond) {
		return ErrMoved
	}
	if locks := g.Locks(); locks != nil {
		// The messages of transactions pass, because only they can release the locks.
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
	if command.StepsBack(entry) && timestamp < g.appliedTime && g.Locks() == nil {
		if err := g.applier.Commands().Validate(entry); err != nil {
			return err
		}
		g.stepBack(w.table, w.index, timestamp)
	}
	if command.HasClockJump(entry) {
		g.sessions.clockJump(g.appliedTime, timestamp)
	}
	w.logTime = max(timestamp, g.appliedTime)
	g.sessions.tick(entry, w.term, w.logTime)
	return nil
}

// stepBack sets the log time back, after a wrong clock has moved it far ahead.
func (g *Group) stepBack(t *store.Table, index uint64, to int64) {
	t.SetTime(g.appliedTime) // so that every replica removes the same expired keys
	g.appliedTime = to
	t.SetTime(to)
	g.sessions.stepBack(to)
	g.logSummary.Changed = index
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
//	Busy                 its predecessor was not executed, or the budget for replies is currently used up
//	TooLarge             it has several ops, whose replies together are too large to be stored
//
// The budget is checked here and not in refuse, because a retry must get its stored results even if the budget
// is used up.
func (g *Group) deduplicate(w *write) (isNew bool) {
	s := g.sessions
	w.session, w.hasSession = command.EntrySession(w.entry)
	if w.hasSession {
		count := command.Count(w.entry)
		w.sink, isNew = s.begin(w.session, w.logTime, count, w.sink)
		if !isNew {
			return false
		}
		// begin has added an empty outcome to the session s.last. That is s.recording, and the new sink fills it
		// with the results. Its time decides how long the reply is protected from being dropped (ProtectedMs).
		s.recording.at = w.logTime
		if count != 1 || !s.canStoreAny(s.last) { // otherwise the reply need not be measured, which is expensive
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
		g.applier.SetRefused(!s.allNew(w.entry, w.logTime))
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
		// deduplicate has measured only the values that the write returns. But many results without values, such
		// as those of 1,000 puts, need memory too (o.extra; nil for one result without a value). If they exceed the
		// budget, only the fact that the write was executed is kept, and a retry gets UnknownOutcome.
		if o := s.recording; o.at != 0 && o.extra != nil && !s.canStore(s.last, w.session, o.size()) {
			o.dropResults()
		}
		s.end()
	}
	return nil
}

// applyWatched changes the table, by command.Applier.Apply. If clients watch keys of this group, it also compares
// these keys before and after the entry, and records their changes (watches.go).
func (g *Group) applyWatched(t *store.Table, index uint64, entry []byte, sink command.Sink) error {
	if upTo, ok := command.ForgetOf(entry); ok {
		g.forget(upTo)
	}
	o, begins := command.WatchOf(entry)
	if (!begins && g.watches == nil) || g.inShared {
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
	g.watches.add(o, index, max(command.Timestamp(entry), g.appliedTime))
	return nil
}
