package partition

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// IdleTimes provides the idle time of a key, the time since its last access, for OBJECT IDLETIME.
//
// Applications delete keys based on this value, so it must never be too high. However, reads are
// not replicated, and a replica may have missed some of them. A replica therefore counts only the
// period during which it is certain to have seen every read: while it has been the leader in a
// single term, in a cluster that is not a standby and whose followers do not serve reads. See
// docs/design/table.md.
type IdleTimes struct {
	set *Set
	// These fields are used only by Tick.
	confirmed bool // all members have reported that they see the setting
	counting  bool
}

// idleStart is the point in time since which a leader has seen every access to its keys.
type idleStart struct {
	term uint64
	at   store.AccessTime
}

// ReadsAtLeader reports whether the cluster setting "idle-time" is on. If it is, followers may
// serve reads only at the "local" consistency level.
func (t *IdleTimes) ReadsAtLeader() bool {
	view := t.view()
	return view != nil && view.Setting(meta.SettingIdleTime) == "on"
}

// Enabled reports whether idle times are tracked. A single node always tracks them, because it sees
// every read.
func (t *IdleTimes) Enabled() bool { return t.isAlone() || t.ReadsAtLeader() }

func (t *IdleTimes) isAlone() bool {
	view := t.view()
	return !t.set.Raft || (view != nil && len(view.Members) == 1)
}

func (t *IdleTimes) view() *meta.State {
	if !t.set.Raft {
		return nil
	}
	return t.set.View()
}

// Tick starts or stops the counting for each partition. A single goroutine must call it
// periodically.
func (t *IdleTimes) Tick() {
	s := t.set
	// The members need to confirm only once while the setting stays on.
	t.confirmed = t.ReadsAtLeader() && (t.confirmed || t.allConfirmed())
	wasCounting := t.counting
	t.counting = (t.confirmed || t.isAlone()) && !s.Standby.On()
	if !t.counting && !wasCounting {
		return
	}
	for _, p := range s.Present() {
		term := p.raft.Term()
		if !t.counting || !p.Leads() {
			p.idleStart.Store(nil)
		} else if start := p.idleStart.Load(); start == nil || start.term != term {
			p.idleStart.Store(&idleStart{term, s.Memory.AccessTime()})
		}
	}
}

// allConfirmed reports whether all other members have confirmed that the "idle-time" setting is on.
// It returns false while any member is silent, because that member may be isolated and still
// serving reads.
func (t *IdleTimes) allConfirmed() bool {
	view := t.view()
	return view != nil && !slices.ContainsFunc(view.Members, func(m meta.Member) bool {
		return m.ID != t.set.Leaders.Self() && !t.set.Peers.HasFlag(m.ID, peers.ReadsAtLeader)
	})
}

// SecondsLocked returns a lower bound, in seconds, on the idle time of a key in p. h is the key's
// hash. The caller must hold the key's lock stripe, and must confirm with a read barrier that this
// node leads p.
func (t *IdleTimes) SecondsLocked(p *Partition, h uint64, key []byte) int64 {
	start := p.idleStart.Load()
	if start == nil || !p.Leads() || start.term != p.raft.Term() || !t.Enabled() {
		return 0
	}
	// Before start, another node may have served reads of the key, so that time does not count.
	idle := min(p.Table.Stripe(h).IdleTime(h, key), t.set.Memory.Since(start.at))
	return int64(idle / time.Second)
}

// Access is like SecondsLocked, but locks the stripe itself. If touch is true, it resets the key's
// idle time and returns 0.
func (t *IdleTimes) Access(p *Partition, key []byte, touch bool) (seconds int64) {
	stripe, h := p.Table.LockKey(key)
	defer stripe.Unlock()
	if !touch {
		return t.SecondsLocked(p, h, key)
	}
	stripe.Access(h, key, new(store.Entry), true)
	return 0
}
