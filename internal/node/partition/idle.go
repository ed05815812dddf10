package partition

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// IdleTimes decides how far the idle times in the tables can be trusted. Programs delete keys by OBJECT IDLETIME, so
// it must never be too high. Reads are not replicated. So a replica counts only the time in which it has seen all of
// them: as the leader of one term, in a cluster that is no standby and whose followers answer no reads.
// See decision 0140.
type IdleTimes struct {
	set *Set
	// Only Tick uses these fields.
	confirmed bool // all members have reported that they know the setting
	counting  bool
}

// idleStart is the moment from which a leader has seen all uses of its keys.
type idleStart struct {
	term uint64
	at   store.AccessTime
}

// ReadsAtLeader reports whether the setting idle-time is on. Followers may then answer only at the level local.
func (t *IdleTimes) ReadsAtLeader() bool {
	view := t.view()
	return view != nil && view.Setting(meta.SettingIdleTime) == "on"
}

// Enabled reports whether idle times are kept.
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

// Tick lets keys become idle. One goroutine calls it several times a second, with a monotonic clock.
func (t *IdleTimes) Tick(elapsed func() time.Duration) {
	s := t.set
	s.Memory.AdvanceAccessTime(elapsed)
	t.confirmed = t.ReadsAtLeader() && (t.confirmed || t.allKnowSetting())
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

// allKnowSetting returns false while a member is silent, because it may be cut off and still answer reads.
func (t *IdleTimes) allKnowSetting() bool {
	view := t.view()
	return view != nil && !slices.ContainsFunc(view.Members, func(m meta.Member) bool {
		return m.ID != t.set.Leaders.Self() && !t.set.Peers.HasFlag(m.ID, peers.ReadsAtLeader)
	})
}

// SecondsLocked returns a lower bound for the idle time of a key of p, whose stripe is locked. The caller must confirm
// with a read barrier that this node leads p.
func (t *IdleTimes) SecondsLocked(p *Partition, h uint64, key []byte) int64 {
	start := p.idleStart.Load()
	if start == nil || !p.Leads() || start.term != p.raft.Term() || !t.Enabled() {
		return 0
	}
	idle := min(p.Table.Stripe(h).IdleTime(h, key), t.set.Memory.Since(start.at))
	return int64(idle / time.Second)
}

// Access returns the idle time of a key like SecondsLocked, but locks the stripe. With touch, it resets that time
// first.
func (t *IdleTimes) Access(p *Partition, key []byte, touch bool) (seconds int64) {
	stripe, h := p.Table.LockKey(key)
	defer stripe.Unlock()
	if !touch {
		return t.SecondsLocked(p, h, key)
	}
	stripe.Access(h, key, new(store.Entry), true)
	return 0
}
