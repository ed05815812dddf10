package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// This file reconciles a node's configured users with the cluster's stored users.
//
// The configured users come from the node's users file and its requirepass setting. Requests are
// never checked against them directly. They become the initial users of a new cluster, and after
// that, editing them is a request to change the stored users. To detect an edit, the node keeps a
// record of its previous configured users. The outcome depends on the previous, current and stored
// versions:
//
//	before  now  stored  outcome
//	A       A    B       No edit. A client changed a password, and the old one must not come back.
//	A       B    A       The edit is applied to the whole cluster.
//	A       B    B       Another node has already applied the same edit.
//	A       B    C       Conflict: B would undo C. An error is reported until an operator resolves it.
//	A       B    A, B    requirepass is being rotated. Both passwords work until a client removes A.
//	none    B    A       The node has just joined. Its first file does not count as an edit.
//
// The table misses one case. Suppose that file B is deployed to all nodes, one node applies it, and
// a client then changes the users back to A. The other nodes now see A, B, A, but must not apply B
// a second time. They cannot rely on the file's modification time, because systemd gives the
// process a copy made at startup, and because the file may reach a node late. Instead, each node
// tracks which users have changed in the cluster since their lines in its own file were last edited
// (see changedUsers), and does not apply an edit that affects any of them. See docs/decisions/0108.
//
// On a standalone node, no other node can have applied the edit, so edits to the command line or
// redis.conf never conflict. As in Redis, such an edit simply replaces the affected users (see
// settingsOverride). The exception is a password rotation, where a client has explicitly asked for
// both passwords to work.

// record is the state that a node persists across restarts in order to detect edits to its
// configured users. It is deliberately not replicated: if a machine is rolled back, its old users
// file must be paired with its old record.
type record struct {
	configured  userSet // the "before" column above; empty if none
	requirePass string  // hash of requirepass at the last startup, or "-" if none
	revision    uint64  // revision of the newest stored users
	unprotected bool    // whether those users were unprotected; see User.Guest
}

// recordHead is the format of a record's first line. It is followed by the changedUsers line, which
// release 0.1.0 does not write, and then by the configured users in ACL file format.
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
	if firstLine, _, _ := strings.Cut(users, "\n"); !m.changedUsers.load(firstLine) {
		// Release 0.1.0 did not track which users had changed. That matters only if there has been
		// a change since the initial revision.
		m.recordIncomplete = r.revision > 1
	}
	m.record.configured, err = m.parseStored(users)
	return err
}

// saveRecord writes the record to disk if it has changed. A failure is only logged, because a stale
// record is safe: the next startup sees either an edit that has already been applied or a conflict.
// The caller must hold m.changing.
func (m *Manager) saveRecord(ctx context.Context) {
	stored, revision, err := m.latest()
	// Do not overwrite an incomplete record, because the next startup must also see that it is
	// incomplete.
	if err != nil || m.store == nil || m.recordIncomplete {
		return
	}
	if revision < m.record.revision {
		m.logger.Error("changes to the users were lost, probably during a repair; check the users and "+
			"their passwords",
			"users", stored.summary())
	}
	m.record.revision = revision
	text := fmt.Sprintf(recordHead, revision, stored.unprotected(), m.record.requirePass) +
		m.changedUsers.line() + m.record.configured.String()
	if text == m.saved {
		return
	}
	if err := m.store.SaveUsersRecord(ctx, text); err == nil {
		m.saved = text
	} else if ctx.Err() == nil {
		m.logger.Warn("cannot save the state of the users file; the next edit may require ACL LOAD", "err", err)
	}
}

// readFile parses the users file. If no file is configured, it parses the users defined inline in
// the settings, which may be empty.
func (m *Manager) readFile(settings *config.Server) (userSet, error) {
	if settings.UsersFile == "" {
		return m.fileDialect(settings).parse(settings.InlineUsers)
	}
	f, err := m.fs.Open(settings.UsersFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the users file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the users file: %w", err)
	}
	users, err := m.fileDialect(settings).parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", settings.UsersFile, err)
	}
	return users, nil
}

// Reload rereads the users file and, if it has been edited, applies the edit to the cluster. It is
// called on SIGHUP. If it fails, Problem reports the error until its cause is resolved.
func (m *Manager) Reload(ctx context.Context) error {
	if m.started.UsersFile == "" {
		return nil
	}
	return m.exclusively(ctx, func(ctx context.Context) (err error) {
		m.file, err = m.readFile(m.started)
		if err != nil {
			return m.setProblem(err)
		}
		if !m.Known() {
			return errors.New("the users file has not been applied yet because this node is still starting")
		}
		if err := m.Sync(ctx); err != nil {
			return m.setProblem(fmt.Errorf("the users file was not applied; send SIGHUP again: %w", err))
		}
		return m.applyFile(ctx)
	})
}

// setProblem records err so that Problem reports it, and returns err.
func (m *Manager) setProblem(err error) error {
	m.problem.Store(new(err.Error()))
	return err
}

// applyFile applies any pending edit of the configured users to the cluster. The caller must hold
// m.changing.
func (m *Manager) applyFile(ctx context.Context) error {
	defer m.saveRecord(ctx)
	if m.file == nil {
		return nil // unreadable; Reload has already reported the error
	}
	var configured userSet
	var rotating bool
	err := m.update(ctx, "this node's settings", func(stored userSet) (_ userSet, err error) {
		var pending bool
		configured, pending, err = m.compare(m.file, m.required, stored)
		rotating = pending && m.isRotating(stored, configured)
		switch {
		case err != nil:
			return nil, err
		case rotating:
			m.logger.Warn("the new requirepass was already added to the default user, so its other " +
				"passwords remain valid; remove them with ACL SETUSER once no client needs them")
		case pending && m.settingsOverride():
			next := m.withEdit(stored, configured)
			if next.open() && !stored.open() {
				return nil, errWouldOpen
			}
			return next, nil
		case pending && m.started.UsersFile == "" && len(m.file) == 0 && len(m.record.configured) == 1:
			// Only requirepass is configured, and it affects only the default user. Keep any users
			// that clients have added.
			next := m.withEdit(stored, configured)
			return next, m.checkEdit(stored, next)
		case pending:
			return configured, m.checkEdit(stored, configured)
		case m.started.HasPasswords() && len(stored.differing(configured)) > 0:
			m.logger.Warn("the cluster's users differ from users-file and requirepass; keeping the "+
				"cluster's users because those settings have not been edited",
				"these_would", stored.changesTo(configured))
		}
		return stored, nil
	})
	if err != nil {
		return m.setProblem(err)
	}
	if rotating {
		// Leave the edit pending. reviewFile accepts it once the old password has been removed, so
		// that the removal is not mistaken for a conflict with the next edit.
		m.problem.Store(nil)
		return nil
	}
	m.accept(m.file, configured)
	return nil
}

// isRotating reports whether a password rotation is in progress. That is the case when the only
// edit is a new requirepass, and a client has already added that password to the default user
// alongside the old one. Both passwords then remain valid until a client removes one of them. The
// caller must hold m.changing.
func (m *Manager) isRotating(stored, configured userSet) bool {
	before := m.record.configured
	onlyPassword := m.required.edited && m.file[DefaultName] == nil &&
		slices.Equal(before.differing(configured), []string{DefaultName})
	password := configured.defaultPasswords()
	added := stored.defaultPasswords().includesAny(password) && !before.defaultPasswords().includesAny(password)
	return onlyPassword && added
}

// errWouldOpen rejects an edit that would let clients connect without a password when they
// currently need one.
const errWouldOpen = constError("the default user has a password or is disabled, but the new settings would " +
	`allow access without a password; start with --requirepass, and then run CONFIG SET requirepass "" if ` +
	"you really want no password")

// settingsOverride reports whether an edit to the settings overrides changes that clients have
// made. This is true on a standalone node, unless only the users file was edited. Conflicts with
// the file are left to the operator, who can resolve them with SIGHUP or ACL LOAD. The caller must
// hold m.changing.
func (m *Manager) settingsOverride() bool {
	newPassword := m.required.edited && m.file.usesRequirePass()
	return !m.started.HasPeers() && (m.started.UsersFile == "" || newPassword)
}

// withEdit returns a copy of the stored users in which each edited user is replaced by its
// configured version, or removed if it is no longer configured. All other users are unchanged.
func (m *Manager) withEdit(stored, configured userSet) userSet {
	next := maps.Clone(stored)
	for _, name := range m.record.configured.differing(configured) {
		delete(next, name)
		if user := configured[name]; user != nil {
			next[name] = user
		}
	}
	return next
}

// accept records that no edit is pending, making configured the baseline for detecting future
// edits. The caller must hold m.changing.
func (m *Manager) accept(file, configured userSet) {
	m.changedUsers.remove(m.record.configured.differing(configured))
	m.file = file
	m.record.configured = configured
	if m.required.edited && m.required.password != "" && file.usesRequirePass() {
		m.record.requirePass = configured.defaultPasswords()[0].text()
		m.required.edited = false
	}
	m.recordIncomplete = false
	m.problem.Store(nil)
}

// compare computes the configured users from file and required. pending reports whether they
// contain an edit that has not been applied to the stored users.
func (m *Manager) compare(
	file userSet, required requirePass, stored userSet,
) (configured userSet, pending bool, err error) {
	before := m.record.configured
	switch unset := m.started.UsersFile == "" && len(file) == 0 && required.password == ""; {
	case unset && stored.unprotected():
		return stored, false, nil
	case unset:
		return before, false, nil // omitting the settings must not delete the users
	case len(before) == 0 && !m.recordIncomplete:
		configured, err = m.complete(file, required, stored, stored)
		// A node's first configuration is not an edit. However, if it sets passwords and the
		// cluster requires none, report it as pending so that the operator is told that they have
		// no effect.
		return configured, stored.open() && !configured.open(), err
	}
	configured, err = m.complete(file, required, before, stored)
	// An edit is pending if some user was edited and the cluster does not have the edited version.
	return configured, overlap(before.differing(configured), stored.differing(configured)), err
}

// overlap reports whether two sorted lists have a name in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool {
		_, found := slices.BinarySearch(b, name)
		return found
	})
}

// checkEdit returns an error if it is not safe to replace the stored users with the configured
// users automatically, in which case an operator has to decide.
func (m *Manager) checkEdit(stored, configured userSet) error {
	var cause string
	before := m.record.configured
	affected := stored.differing(configured)
	switch {
	case len(before) == 0 && m.recordIncomplete:
		cause = "the file USERS in the data directory is corrupt"
	case len(before) == 0:
		cause = "a joining node never applies its own users; the cluster currently requires no password"
	// This is the conflict in the table above: applying the file would overwrite a user that has
	// changed in the cluster.
	case overlap(before.differing(stored), affected):
		cause = fmt.Sprintf("the cluster's users have changed since the previous version of this configuration (%s)",
			before.changesTo(stored))
	case m.recordIncomplete, m.changedUsers.includesAny(affected):
		cause = "the cluster may already have applied this edit and then changed the users again"
	case configured.open() && !stored.open():
		cause = "clients would no longer need a password"
	case m.checkAdministrator(stored, configured) != nil:
		cause = "no administrator would remain"
	default:
		return nil
	}
	if m.started.UsersFile == "" && m.started.InlineUsers == "" {
		return fmt.Errorf("requirepass was not applied because %s. Use CONFIG SET requirepass to apply it", cause)
	}
	// The message deliberately does not suggest ACL LOAD, which could bring back a deleted user or
	// a replaced password.
	return fmt.Errorf("the users file %s was not applied because %s. Applying it would %s. Correct the "+
		"file (ACL LIST shows the current users), or make that change with an ACL command",
		cmp.Or(m.started.UsersFile, "redis.conf"), cause, stored.changesTo(configured))
}

// reviewFile runs after every change to the stored users. If an edit to this node's settings has
// reached the cluster by some other route, for example through another node, reviewFile records
// that it is no longer pending. It never applies an edit itself. The caller must hold m.changing.
func (m *Manager) reviewFile(ctx context.Context, required requirePass) error {
	defer m.saveRecord(ctx)
	stored, _, err := m.latest()
	if err != nil {
		return err
	}
	file, err := m.readFile(m.started)
	if err != nil {
		return err
	}
	configured, pending, err := m.compare(file, required, stored)
	if err != nil || pending {
		return err
	}
	m.required.password = required.password
	m.accept(file, configured)
	return nil
}

// Rewritten notifies the manager that CONFIG REWRITE has saved the current requirepass to the
// node's settings.
func (m *Manager) Rewritten(ctx context.Context) {
	password := m.live.Load().RequirePass
	// The error can be ignored. Its only consequence is that the next edit is reported as a
	// conflict.
	_ = m.exclusively(ctx, func(ctx context.Context) error {
		return m.reviewFile(ctx, requirePass{password, password != m.required.password || m.required.edited})
	})
}

// adoptFile records that an operator has brought the users file and the stored users into agreement
// with ACL LOAD or ACL SAVE. The caller must hold m.changing.
func (m *Manager) adoptFile(ctx context.Context, file, stored userSet) error {
	configured, err := m.complete(file, m.required, stored, stored)
	if err != nil {
		return err
	}
	m.accept(file, configured)
	m.saveRecord(ctx)
	return nil
}
