package auth

import (
	"context"
	"errors"
	"strings"
)

// This file lets a new node take its first users from a backup or an archive.

// HasOwnUsers reports whether the node's settings define a user or a password. Such a node does not
// import users.
func (m *Manager) HasOwnUsers(ctx context.Context) (own bool, err error) {
	err = m.exclusively(ctx, func(context.Context) error {
		own = len(m.file) > 0 || m.started.RequirePass != ""
		return nil
	})
	return own, err
}

// Names lists every user in a stored document, for the operator.
func Names(document string) string {
	var names []string
	for line := range strings.Lines(document) {
		if strings.HasPrefix(line, "user ") {
			names = append(names, nameOnLine(line))
		}
	}
	return strings.Join(names, ", ")
}

// Import makes the users in document, which another cluster has stored, the users of a new node that
// has none of its own. It must be called before the node serves any data.
//
// It returns the document without the other cluster's notes, for use in place of FirstUsers. On an
// in-memory node, the users take effect immediately.
func (m *Manager) Import(ctx context.Context, document string) (first string, err error) {
	users, err := m.parseLines(document)
	if err != nil {
		return "", err
	}
	if users[DefaultName] == nil {
		return "", errors.New("invalid cluster users: the default user is missing")
	}
	first = users.String()
	return first, m.exclusively(ctx, func(ctx context.Context) error {
		if m.store != nil {
			// Treat the users as if commands had created them. A users file or requirepass that is
			// added later then counts as an edit, as it does on any other node.
			m.record.configured = m.first
			m.saveRecord(ctx)
			return nil
		}
		if users.unprotected() {
			return nil
		}
		// Clients may have connected without a password, and their connections would survive a mere
		// change of the default user.
		m.Clear()
		_, revision := m.Document()
		m.Changed(first, revision+1)
		return m.Follow()
	})
}
