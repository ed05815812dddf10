package redis

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
)

// This file lets SCRIPT LOAD succeed during an outage, because libraries send it once at startup
// and keep its result, even an error, for good. The node or router keeps the source as a pending
// script, and stores it in the cluster when the majority returns. Until then, other servers find
// the script in the same way as one that was sent with EVAL (see FindScript).
//
// A pending script is dropped if its user is no longer allowed to load scripts, or if the cluster
// has executed a SCRIPT FLUSH that this server did not know about when it accepted the script. The
// flush may have come first, but dropping a script is the safe choice: EVALSHA then returns
// NOSCRIPT, as it does after a restart of Redis. The same happens if this server stops.

const (
	// maxPendingBytes limits the total size of the pending scripts. Each counts as at least
	// minPendingBytes, which also limits their number.
	maxPendingBytes = 4 << 20
	minPendingBytes = 1 << 10
	// storePendingEvery is the delay between attempts to store the pending scripts.
	storePendingEvery = 500 * time.Millisecond
)

// A pendingScript is a script that has been loaded but not yet stored in the cluster. It is
// immutable.
type pendingScript struct {
	wire.PendingScript
	digest string
	user   *auth.User // who loaded the script
}

func (p *pendingScript) size() int { return max(len(p.Source), minPendingBytes) }

// pendingScripts holds a server's pending scripts. It is safe for concurrent use.
type pendingScripts struct {
	mu      sync.Mutex
	all     []*pendingScript // oldest first; guarded by mu
	bytes   int              // total size of all; guarded by mu
	storing bool             // storePending is running; guarded by mu
}

// addPending keeps a script until the cluster can store it. It returns false if there is not enough
// space.
func (s *Service) addPending(user *auth.User, digest string, source []byte) bool {
	p := &pendingScript{digest: digest, user: user}
	p.Source = bytes.Clone(source)
	p.Flushes = s.process.ScriptFlushes()
	q := &s.pending
	q.mu.Lock()
	defer q.mu.Unlock()
	q.removeLocked(func(old *pendingScript) bool { return old.digest == digest })
	if q.bytes+p.size() > maxPendingBytes {
		return false
	}
	q.all = append(q.all, p)
	q.bytes += p.size()
	if !q.storing {
		q.storing = true
		s.process.Background.Go(s.storePending)
	}
	return true
}

// remove removes the scripts for which match returns true.
func (q *pendingScripts) remove(match func(*pendingScript) bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.removeLocked(match)
}

func (q *pendingScripts) removeLocked(match func(*pendingScript) bool) {
	q.all = slices.DeleteFunc(q.all, match)
	q.bytes = 0
	for _, p := range q.all {
		q.bytes += p.size()
	}
}

// find returns the source of a script that was added after the given number of flushes.
func (q *pendingScripts) find(digest string, flushes uint64) (source []byte, found bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.all {
		if p.digest == digest && p.Flushes == flushes {
			return p.Source, true
		}
	}
	return nil, false
}

// next returns the oldest script for storePending. If there is none, it returns nil, and
// storePending must exit.
func (q *pendingScripts) next() *pendingScript {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.all) == 0 {
		q.storing = false
		return nil
	}
	return q.all[0]
}

// storePending stores or drops the pending scripts, until none is left or the server stops.
func (s *Service) storePending() {
	for p := s.pending.next(); p != nil; p = s.pending.next() {
		if s.settle(p) {
			s.pending.remove(func(other *pendingScript) bool { return other == p })
		} else if !timeutil.Sleep(s.process.Ctx, storePendingEvery) {
			return
		}
	}
}

// settle makes one attempt to store p, and reports whether p is no longer needed.
func (s *Service) settle(p *pendingScript) bool {
	switch {
	case s.inOutage(): // the users may be out of date too
		return false
	case p.Flushes != s.process.ScriptFlushes(), !s.mayLoadScripts(p.user):
		return true
	case s.process.HasNode():
		return s.storeLate(s.process.Ctx, p.user, &p.PendingScript) == nil
	}
	ctx, cancel := context.WithTimeout(s.process.Ctx, broadcastTimeout)
	defer cancel()
	body, _ := json.Marshal(wire.RouterPoll{Script: &p.PendingScript}) // cannot fail for this type
	var reply wire.Response
	err := s.process.Cluster.Forward(ctx, proxy.AnyPartition, &wire.Request{Op: wire.OpRouter, Body: body}, &reply)
	return err == nil && reply.Status == wire.OK
}

// mayLoadScripts reports whether a user still exists and may run SCRIPT LOAD.
func (s *Service) mayLoadScripts(user *auth.User) bool {
	args := resp.Args("script", "load", "")
	spec, _ := s.process.Commands.Resolve(args) // the command exists
	user = s.process.Users.Current(user)
	return user != nil && user.Authorize(spec, args, 0) == nil
}

// storeLate stores a script that was pending on this node or on a router, or drops it if the user
// may not load scripts. If the cluster does not store such a script, this node caches it instead.
// An error means that the caller should try again.
func (s *Service) storeLate(ctx context.Context, user *auth.User, p *wire.PendingScript) error {
	if s.process.Starting() {
		return auth.ErrLoading
	}
	if !s.mayLoadScripts(user) {
		return nil
	}
	source := string(p.Source)
	storable, err := s.process.Local.Scripts.StoreLate(ctx, script.Digest(source), p.Source, p.Flushes)
	if err == nil && !storable && p.Flushes == s.process.ScriptFlushes() {
		_, _ = s.process.Scripts.Load(source) // a client recovers from NOSCRIPT, as it does after an eviction
	}
	return err
}
