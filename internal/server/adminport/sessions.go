package adminport

import (
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
)

const (
	// sessionIdleTime is how long a session lasts without a request. The console's page makes
	// requests only while it is visible.
	sessionIdleTime = 30 * time.Minute
	// sessionLifetime is how long a session lasts at most.
	sessionLifetime = 12 * time.Hour

	maxSessions = 1024
	// maxUserSessions keeps one user from displacing the sessions of all others.
	maxUserSessions = 32
)

// A sessionID is the hash of a session's token, so that neither a memory dump nor the duration of a
// lookup reveals a token.
type sessionID [sha256.Size]byte

func idOf(token string) sessionID { return sha256.Sum256([]byte(token)) }

// A session is a browser's login to the console.
type session struct {
	id       sessionID
	grant    *auth.Grant
	began    time.Time
	lastUsed time.Time
}

// sessions holds the console's sessions. They exist only in this process's memory.
type sessions struct {
	users *auth.Users
	clock func() time.Time

	mu   sync.Mutex
	byID map[sessionID]*session // guarded by mu
}

// begin starts a session and returns its secret token. At either limit on the number of sessions,
// it ends the one that has been idle for longest.
func (s *sessions) begin(grant *auth.Grant) (token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.SortedFunc(maps.Values(s.byID), func(a, b *session) int { return a.lastUsed.Compare(b.lastUsed) })
	own := slices.DeleteFunc(slices.Clone(all), func(other *session) bool { return other.grant.Name() != grant.Name() })
	switch {
	case len(own) >= maxUserSessions:
		delete(s.byID, own[0].id)
	case len(all) >= maxSessions:
		delete(s.byID, all[0].id)
	}
	token = rand.Text()
	id := idOf(token)
	now := s.clock()
	s.byID[id] = &session{id: id, grant: grant, began: now, lastUsed: now}
	return token
}

// use returns the current version of a session's user, and restarts the session's idle time. It
// returns nil if the session has ended.
func (s *sessions) use(token string) *auth.User {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.byID[idOf(token)]
	if found == nil {
		return nil
	}
	now := s.clock()
	user, err := s.users.Redeem(found.grant)
	if err != nil || now.Sub(found.lastUsed) >= sessionIdleTime || now.Sub(found.began) >= sessionLifetime {
		delete(s.byID, found.id)
		return nil
	}
	found.lastUsed = now
	return user
}

// end ends a session, if it exists.
func (s *sessions) end(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, idOf(token))
}
