package auth

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// gracePeriod is how long a server may use a revision after it was replaced. Then the revision has expired.
	// Together with expiryInterval, it must stay below the five seconds that docs/acl.md promises.
	gracePeriod = 4 * time.Second
	// expiryInterval is how often While checks its condition.
	expiryInterval = 200 * time.Millisecond
	// keptReplacements limits the replacements of expired revisions that a server remembers.
	keptReplacements = 16
)

// revisions is what a server knows about the changes of its cluster's users. A published value never changes.
type revisions struct {
	newest   uint64
	document string        // of newest
	replaced []replacement // ascending in both fields
	updated  chan struct{} // closed when the next value is published
}

// replacement is a time by which all revisions up to one were out of date.
type replacement struct {
	revision uint64
	at       time.Time
}

// replacedAt returns the earliest time at which a revision is known to have been out of date.
func (r *revisions) replacedAt(revision uint64) (at time.Time, replaced bool) {
	for _, known := range r.replaced {
		if known.revision >= revision {
			return known.at, true
		}
	}
	return time.Time{}, false
}

// expiredAt reports whether a revision had expired at a time.
func (r *revisions) expiredAt(revision uint64, t time.Time) bool {
	at, replaced := r.replacedAt(revision)
	return replaced && t.Sub(at) >= gracePeriod
}

// addReplacement records a replacement, and reports whether it was new.
func (r *revisions) addReplacement(revision uint64, at time.Time) bool {
	if revision == 0 || revision >= r.newest {
		return false
	}
	if known, replaced := r.replacedAt(revision); replaced {
		// Ages travel back and forth between clocks of different speeds, and must not grow that way.
		tolerance := 100*time.Millisecond + time.Since(known)/10
		if known.Sub(at) < tolerance {
			return false
		}
	}
	implied := func(old replacement) bool { return old.revision <= revision && !old.at.Before(at) }
	all := append(slices.DeleteFunc(slices.Clone(r.replaced), implied), replacement{revision, at})
	slices.SortFunc(all, func(a, b replacement) int { return cmp.Compare(a.revision, b.revision) })
	for len(all) > keptReplacements && time.Since(all[1].at) >= gracePeriod {
		all = all[1:]
	}
	r.replaced = all
	return all[0].revision <= revision
}

// Newest returns the newest users that this server has heard of. No earlier ones are in use here.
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

// Learn takes users from the log or from another server, and ignores them unless they are newer. After Follow,
// they apply when Learn returns. An error is as in Install.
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
	earlier := false
	for _, r := range update.Replaced {
		if next.addReplacement(r.Revision, now.Add(-time.Duration(r.AgoMs)*time.Millisecond)) {
			earlier = true
		}
	}
	if !newer && !earlier {
		return nil
	}
	defer close(s.publish(next))
	if newer && s.following {
		if next.expiredAt(previous, now) {
			defer s.endEpoch() // after the new users apply, so that no request of the next epoch has the old rights
		}
		return s.applyNewest()
	}
	s.notify()
	return nil
}

// publish replaces the revisions. The caller holds learning, and closes the result when the users apply.
func (s *Users) publish(next revisions) (updated chan struct{}) {
	next.updated = make(chan struct{})
	return s.revisions.Swap(&next).updated
}

// Updated returns a channel that is closed when the server next learns something about the users.
func (s *Users) Updated() <-chan struct{} { return s.revisions.Load().updated }

// Expired reports whether a server with this revision must no longer act for its clients.
func (s *Users) Expired(revision uint64) bool {
	return s.revisions.Load().expiredAt(revision, time.Now())
}

// epoch is the context of Users.Epoch, with the function that ends it.
type epoch struct {
	ctx context.Context
	end context.CancelFunc
}

func newEpoch() *epoch {
	ctx, end := context.WithCancel(context.Background())
	return &epoch{ctx, end}
}

func (s *Users) endEpoch() { s.epoch.Swap(newEpoch()).end() }

// Epoch returns a context that ends when this server finds that it has been using expired users. It must then drop
// the work that it has accepted for other servers. A timely change does not end an epoch. s may be nil.
func (s *Users) Epoch() context.Context {
	if s == nil {
		return context.Background()
	}
	return s.epoch.Load().ctx
}

// InEpoch returns a context that ends with ctx or with the current Epoch. It is for work that continues without its
// client. It has neither the values nor the deadline of ctx.
func (s *Users) InEpoch(ctx context.Context) (context.Context, context.CancelFunc) {
	work, cancel := context.WithCancel(s.Epoch()) // so that it has ended when Learn returns
	stop := context.AfterFunc(ctx, cancel)
	return work, func() {
		stop()
		cancel()
	}
}

// Revoked reports whether a connection must end that has logged in as u at a time. That is so if the user was
// removed. A connection outlives other changes, unless this server has learned of them too late: it may then have
// accepted a withdrawn password, or requests that are still waiting for the cluster.
func (s *Users) Revoked(u *User, loginAt time.Time) bool {
	now := s.Current(u)
	if now == nil || now == u {
		return now == nil
	}
	r := s.revisions.Load()
	lateLogin := !u.Guest && !now.acceptsAll(u.credentials) && r.expiredAt(u.revision, loginAt)
	change := now.rightsChange
	lateRights := change.revision >= max(u.revision, 1) && r.expiredAt(change.revision, change.at)
	return lateLogin || lateRights
}

// Outdated is Revoked for a single long request, which cannot check its rights again. It also counts a change of the
// rights, but waits until the revision has expired, so that a client can change its own user.
func (s *Users) Outdated(u *User, loginAt time.Time) bool {
	return s.changedSince(u, loginAt) && s.Expired(u.revision)
}

// changedSince reports whether a login is revoked, or its user has other rights now.
func (s *Users) changedSince(u *User, loginAt time.Time) bool {
	now := s.Current(u)
	return now == nil || now.rights != u.rights || s.Revoked(u, loginAt)
}

// While returns a context that ends soon after holds has become false. holds is a condition on the users, and is
// called on another goroutine. It is for work that has no next step at which it could check its rights.
func (s *Users) While(ctx context.Context, holds func() bool) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for updated := s.Updated(); ctx.Err() == nil && holds(); updated = s.Updated() {
			select {
			case <-updated:
			case <-time.After(expiryInterval):
			case <-ctx.Done():
			}
		}
	}()
	return ctx, cancel
}
