package auth

import (
	"context"
	"fmt"
	"strings"
)

// record is the state that a node persists across restarts in order to detect edits to its
// configured users. It is deliberately not replicated: if a machine is rolled back, its old users
// file must be paired with its old record.
type record struct {
	configured  userSet // the configured users that have been applied; empty if none
	requirePass string  // hash of requirepass at the last startup, or "-" if none
	revision    uint64  // revision of the newest stored users
	unprotected bool    // whether those users were unprotected; see User.Guest
}

// recordHead is the format of a record's first line. It is followed by the history, which release
// 0.1.0 does not write, and then by the configured users in ACL file format.
const recordHead = "revision %d unprotected %t requirepass %s\n"

// loadRecord reads the record from disk, and determines whether requirepass has been edited since
// it was saved.
func (m *Manager) loadRecord() error {
	text, err := m.store.LoadUsersRecord()
	if err != nil || text == "" {
		return err
	}
	r := &m.record
	if _, err := fmt.Sscanf(text, recordHead, &r.revision, &r.unprotected, &r.requirePass); err != nil {
		return err
	}
	if hash, err := parseHash(r.requirePass); err == nil && m.required.password != "" {
		m.required.edited = len(passwords{hash}.matching(m.required.password, m.derive)) == 0
	}
	m.saved = text
	_, users, _ := strings.Cut(text, "\n")
	users, hasHistory := m.history.load(users)
	if !hasHistory && r.revision > 1 {
		m.history.add(anyUser, unknownTraits, byCommand)
	}
	m.record.configured, err = m.parseLines(users)
	return err
}

// saveRecord writes the record to disk if it has changed. A failure is only logged, because a stale
// record is safe: the next startup sees an edit that has already been applied, which changes nothing.
// The caller must hold m.changing.
func (m *Manager) saveRecord(ctx context.Context) {
	stored, revision, err := m.latest()
	// Do not overwrite a corrupt record, because the next startup must also see that it is corrupt.
	if err != nil || m.store == nil || m.recordCorrupt {
		return
	}
	if revision < m.record.revision {
		m.logger.Error("changes to the users were lost, probably during a repair; check the users and "+
			"their passwords",
			"users", stored.summary())
	}
	m.record.revision = revision
	text := fmt.Sprintf(recordHead, revision, stored.unprotected(), m.record.requirePass) +
		m.history.lines() + m.record.configured.String()
	if text == m.saved {
		return
	}
	if err := m.store.SaveUsersRecord(ctx, text); err == nil {
		m.saved = text
	} else if ctx.Err() == nil {
		m.logger.Warn("cannot save the state of the users file; the next edit may require ACL LOAD", "err", err)
	}
}
