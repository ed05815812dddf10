package auth

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file bounds how long a server (a node or a router) can keep acting on outdated users. Each
// server checks its clients against its own copy of the cluster's ACL users, and every change to
// the users creates a new, numbered revision. Servers tell each other when each revision was
// replaced, and a revision expires gracePeriod after that. A server that discovers that it has been
// using an expired revision must cancel the work that it may have authorized by mistake.
//
// For example, suppose that revision 8 withdraws a permission at time 0, so that revision 7 expires
// at 4s. A server that learns of revision 8 at 1s simply switches to it. A server that was isolated
// and learns of it at 10s is also told that revision 7 was replaced 10 seconds ago. It then cancels
// the work that it accepted for other servers (see Epoch) and closes the affected user's
// connections (see Revoked).

const (
	// gracePeriod is how long a server may keep using a revision after it has been replaced. After
	// that, the revision has expired. The sum of gracePeriod and expiryInterval must stay below the
	// five seconds that docs/acl.md promises.
	gracePeriod = 4 * time.Second
	// expiryInterval is how often While rechecks its condition.
	expiryInterval = 200 * time.Millisecond
	// keptReplacements is the number of replacements that a server retains. It is exceeded only to
	// track revisions that have not expired yet.
	keptReplacements = 16
)

// revisions holds the newest users that a server has heard of, and the times at which earlier
// revisions were replaced. A value is immutable once it has been published.
type revisions struct {
	newest   uint64
	document string        // the users at revision newest
	replaced []replacement // sorted by both revision and time
	updated  chan struct{} // closed when the next value is published
}

// replacement records that a revision, and every revision before it, had been replaced by a given
// time.
type replacement struct {
	revision uint64
	at       time.Time
}

// replacedAt returns the earliest time by which revision is known to have been replaced.
func (r *revisions) replacedAt(revision uint64) (at time.Time, replaced bool) {
	for _, known := range r.replaced {
		if known.revision >= revision {
			return known.at, true
		}
	}
	return time.Time{}, false
}

// expiredAt reports whether revision had expired by time t.
func (r *revisions) expiredAt(revision uint64, t time.Time) bool {
	at, replaced := r.replacedAt(revision)
	return replaced && t.Sub(at) >= gracePeriod
}

// addReplacement records that revision had been replaced by time at. It reports whether this was
// new information.
//
// An entry also covers all earlier revisions. For example, adding "6 by 10:00" makes "5 by 10:01"
// redundant, but not "5 by 09:59", which gives an earlier time for revision 5.
func (r *revisions) addReplacement(revision uint64, at time.Time) bool {
	if revision == 0 || revision >= r.newest {
		return false
	}
	if known, replaced := r.replacedAt(revision); replaced {
		// Servers exchange these times as ages, and their clocks run at slightly different rates.
		// Ignore small differences, because an age could otherwise keep growing as it is passed
		// back and forth.
		tolerance := 100*time.Millisecond + time.Since(known)/10
		if known.Sub(at) < tolerance {
			return false
		}
	}
	// Remove the entries that the new one makes redundant.
	implied := func(old replacement) bool { return old.revision <= revision && !old.at.Before(at) }
	all := append(slices.DeleteFunc(slices.Clone(r.replaced), implied), replacement{revision, at})
	slices.SortFunc(all, func(a, b replacement) int { return cmp.Compare(a.revision, b.revision) })
	// The oldest entry can be discarded once the next one has expired, because that entry then
	// implies that all earlier revisions have expired too.
	for len(all) > keptReplacements && time.Since(all[1].at) >= gracePeriod {
		all = all[1:]
	}
	r.replaced = all
	// The new entry may itself have been discarded above, in which case nothing was learned.
	return all[0].revision <= revision
}

// Newest returns the newest users that this server has heard of, for sending to other servers. By
// the time it returns, the server is no longer using any earlier revision.
func (s *Users) Newest() wire.UsersUpdate {
	s.learning.Lock()
	defer s.learning.Unlock()
	r := s.revisions.Load()
	update := wire.UsersUpdate{Revision: r.newest, Document: r.document}
	for _, known := range r.replaced {
		ago := time.Since(known.at).Milliseconds()
		update.Replaced = append(update.Replaced, wire.ReplacedUsers{Revision: known.revision, AgoMs: ago})
	}
	return update
}

// Learn processes an update from the log or from another server. The users in the update are
// ignored unless they are newer than the current ones. Once Follow has been called, newer users
// take effect before Learn returns. Errors have the same consequences as in Install.
func (s *Users) Learn(update wire.UsersUpdate) error {
	s.learning.Lock()
	defer s.learning.Unlock()
	next := *s.revisions.Load()
	previous := next.newest
	now := time.Now()
	newer := update.Revision > next.newest && update.Document != ""
	if newer {
		next.newest = update.Revision
		next.document = update.Document
		next.addReplacement(update.Revision-1, now)
	}
	addedReplacement := false
	for _, r := range update.Replaced {
		if next.addReplacement(r.Revision, now.Add(-time.Duration(r.AgoMs)*time.Millisecond)) {
			addedReplacement = true
		}
	}
	if !newer && !addedReplacement {
		return nil
	}
	defer close(s.publish(next))
	if newer && s.following {
		if next.expiredAt(previous, now) {
			// End the epoch only after the new users are in effect, so that no request in the next
			// epoch runs with the old permissions.
			defer s.endEpoch()
		}
		return s.applyNewest()
	}
	s.notify()
	return nil
}

// publish makes next the current revisions and returns the previous value's updated channel. The
// caller must hold s.learning, and must close the channel once the new users are in effect.
func (s *Users) publish(next revisions) (updated chan struct{}) {
	next.updated = make(chan struct{})
	return s.revisions.Swap(&next).updated
}

// Updated returns a channel that is closed the next time the server receives new information about
// the users.
func (s *Users) Updated() <-chan struct{} { return s.revisions.Load().updated }

// Expired reports whether revision has expired, in which case a server that is still using it must
// no longer be trusted to act for its clients.
func (s *Users) Expired(revision uint64) bool {
	return s.revisions.Load().expiredAt(revision, time.Now())
}

// epoch is a period during which this server has not been found to use an expired revision. It
// holds the context returned by Users.Epoch and the function that cancels it.
type epoch struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newEpoch() *epoch {
	ctx, cancel := context.WithCancel(context.Background())
	return &epoch{ctx, cancel}
}

// endEpoch cancels the current epoch's context and starts a new epoch.
func (s *Users) endEpoch() { s.epoch.Swap(newEpoch()).cancel() }

// Epoch returns a context that is canceled when this server discovers that it has been using an
// expired revision. The server must then abandon any work that it has accepted for other servers. A
// change that arrives within the grace period does not end the epoch. s may be nil.
func (s *Users) Epoch() context.Context {
	if s == nil {
		return context.Background()
	}
	return s.epoch.Load().ctx
}

// InEpoch returns a context that is canceled when either ctx or the current Epoch is done. It is
// intended for work that continues without its client. The context does not inherit ctx's values or
// deadline.
func (s *Users) InEpoch(ctx context.Context) (context.Context, context.CancelFunc) {
	// Derive the context from the epoch, so that it is already canceled by the time Learn returns.
	epochCtx, cancel := context.WithCancel(s.Epoch())
	stop := context.AfterFunc(ctx, cancel)
	return epochCtx, func() {
		stop()
		cancel()
	}
}

// Revoked reports whether a connection that logged in as u at time loginAt must be closed. That is
// always the case if the user has been removed.
//
// A connection survives other changes to its user, unless this server learned of them only after
// the old revision had expired. In that case the server may have accepted a revoked password, or
// may have authorized requests with outdated permissions that are still waiting for the cluster.
func (s *Users) Revoked(u *User, loginAt time.Time) bool {
	current := s.Current(u)
	if current == nil || current == u {
		return current == nil
	}
	r := s.revisions.Load()
	// The login used a revision that had already expired, and some password of that revision is no
	// longer accepted.
	lateLogin := !u.Guest && !current.acceptsAll(u.credentials) && r.expiredAt(u.revision, loginAt)
	// The permissions changed after u was obtained, and this server kept using the old ones past
	// their expiry. A guest has revision 0, so max keeps the zero permsChange, which means no
	// change, from matching.
	change := current.permsChange
	latePerms := change.revision >= max(u.revision, 1) && r.expiredAt(change.revision, change.at)
	return lateLogin || latePerms
}

// Outdated is like Revoked but is meant for a single long-running request that cannot recheck its
// permissions. It also returns true if the user's permissions have changed. It does so only once
// the old revision has expired, so that a request that modifies the client's own user can complete.
func (s *Users) Outdated(u *User, loginAt time.Time) bool {
	return s.changedSince(u, loginAt) && s.Expired(u.revision)
}

// changedSince reports whether the login has been revoked or the user's permissions have changed.
func (s *Users) changedSince(u *User, loginAt time.Time) bool {
	current := s.Current(u)
	return current == nil || current.perms != u.perms || s.Revoked(u, loginAt)
}

// While returns a context that is canceled shortly after cond starts to return false. The function
// cond should test a condition on the users, and is called from another goroutine. While is
// intended for work that has no natural point at which to recheck its permissions.
func (s *Users) While(ctx context.Context, cond func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for updated := s.Updated(); ctx.Err() == nil && cond(); updated = s.Updated() {
			select {
			case <-updated:
			case <-time.After(expiryInterval):
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}
