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

// The configured users of a node are those of its users file and of requirepass. No request is checked
// against them. They are the first users of a new cluster, and an edit of them is a request to change the
// stored users. To recognise an edit, the node records which configured users it had before:
//
//	before  now  stored
//	A       A    B       no edit. A client has changed a password, and the old one must not return
//	A       B    A       the edit is applied to the whole cluster
//	A       B    B       another node has applied the same edit
//	A       B    C       a conflict: B would undo the change to C. It is an error until a person decides
//	A       B    A, B    a rotation of requirepass: both passwords stay until a client removes A
//	none    B    A       the node has joined. Its first file is no edit
//
// Suppose that all nodes get the file B, one of them applies it, and a client changes the users back to A.
// No other node may then apply B again. Such a node cannot tell when its file was edited: systemd shows it a
// copy from its start, and the file may also arrive late. So it records which users have changed in the
// cluster since their lines in its own file did, and applies no edit to one of them. See docs/decisions/0108.
//
// A standalone node has no other nodes that could have applied its edit. So its command line and its redis.conf
// have no conflicts: as in Redis, an edit replaces the users that it is about. See settingsDecide. A rotation is the
// exception, because a client has asked for both passwords.

// record is what a node remembers about users from one start to the next. It is not replicated: if a
// machine is set back, its old users file must return together with its old record.
type record struct {
	configured  userSet // the column "before"; empty: none
	requirePass string  // a hash of that setting at the last start; "-": none
	revision    uint64  // of the newest stored users
	unprotected bool    // of these users: see User.Guest
}

// recordHead is the first line of a record. An ACL file follows, which starts with the line of changedUsers.
// Release 0.1.0 does not write that line.
const recordHead = "revision %d unprotected %t requirepass %s\n"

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
		m.recordIncomplete = r.revision > 1
	}
	m.record.configured, err = m.parseStored(users)
	return err
}

// saveRecord brings the record on the disk up to date. A failure is only logged. With an older record,
// the next start sees an edit that is applied already, or a conflict. The caller holds changing.
func (m *Manager) saveRecord(ctx context.Context) {
	stored, revision, err := m.latest()
	if err != nil || m.store == nil || m.recordIncomplete { // the next start must notice that, too
		return
	}
	if revision < m.record.revision {
		m.logger.Error("changes of the users were lost, probably by a repair: check the users and their passwords",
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
		m.logger.Warn("this node cannot record its users file: the next edit may need ACL LOAD", "err", err)
	}
}

// readFile returns the users in the users file, or else the inline users, of which there may be none.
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

// Reload reads the users file again, and applies it to the cluster if it was edited: SIGHUP. After an
// error, Problem repeats it until the cause is gone.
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
			return errors.New("the users file is not applied yet, because this node is still starting")
		}
		if err := m.Sync(ctx); err != nil {
			return m.setProblem(fmt.Errorf("the users file was not applied; send SIGHUP again: %w", err))
		}
		return m.applyFile(ctx)
	})
}

// setProblem makes err the result of Problem, and returns it.
func (m *Manager) setProblem(err error) error {
	m.problem.Store(new(err.Error()))
	return err
}

// applyFile applies an edit of the configured users, if there is one. The caller holds changing.
func (m *Manager) applyFile(ctx context.Context) error {
	defer m.saveRecord(ctx)
	if m.file == nil {
		return nil // Reload has reported it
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
			m.logger.Warn("requirepass was already added to the user default, so its other passwords stay valid: " +
				"remove them with ACL SETUSER when no client needs them")
		case pending && m.settingsDecide():
			next := m.withEdit(stored, configured)
			if next.open() && !stored.open() {
				return nil, errWouldOpen
			}
			return next, nil
		case pending && m.started.UsersFile == "" && len(m.file) == 0 && len(m.record.configured) == 1:
			// requirepass alone says nothing about the users that clients have added, so they stay.
			next := m.withEdit(stored, configured)
			return next, m.checkEdit(stored, next)
		case pending:
			return configured, m.checkEdit(stored, configured)
		case m.started.HasPasswords() && len(stored.differing(configured)) > 0:
			m.logger.Warn("the cluster's users apply. They differ from users-file and requirepass, "+
				"which have no new edit", "these_would", stored.changesTo(configured))
		}
		return stored, nil
	})
	if err != nil {
		return m.setProblem(err)
	}
	if rotating {
		// The edit stays pending. reviewFile accepts it when the old password has been removed, so that
		// this removal does not count as a conflict with the next edit.
		m.problem.Store(nil)
		return nil
	}
	m.accept(m.file, configured)
	return nil
}

// isRotating reports whether the only edit is a new requirepass that a client has already added to the user
// default, next to the old password. Both passwords then stay valid until a client removes one of them. The
// caller holds changing.
func (m *Manager) isRotating(stored, configured userSet) bool {
	before := m.record.configured
	onlyPassword := m.required.edited && m.file[DefaultName] == nil &&
		slices.Equal(before.differing(configured), []string{DefaultName})
	password := configured.defaultPasswords()
	added := stored.defaultPasswords().includesAny(password) && !before.defaultPasswords().includesAny(password)
	return onlyPassword && added
}

const errWouldOpen = reason("the user default has a password or is off, and the new settings would let " +
	`anyone in: start with --requirepass. If you want no password, then run CONFIG SET requirepass ""`)

// settingsDecide reports whether an edit is applied even over the changes of clients. That is so on a
// standalone node, except for an edit of only the users file, where SIGHUP and ACL LOAD let a person resolve
// a conflict. The caller holds changing.
func (m *Manager) settingsDecide() bool {
	newPassword := m.required.edited && m.file.usesRequirePass()
	return !m.started.HasPeers() && (m.started.UsersFile == "" || newPassword)
}

// withEdit returns the stored users, in which only those that were edited have their configured form.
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

// accept records that the cluster lacks no edit of the configured users. The caller holds changing.
func (m *Manager) accept(file, configured userSet) {
	m.changedUsers.forget(m.record.configured.differing(configured))
	m.file = file
	m.record.configured = configured
	if m.required.edited && m.required.password != "" && file.usesRequirePass() {
		m.record.requirePass = configured.defaultPasswords()[0].text()
		m.required.edited = false
	}
	m.recordIncomplete = false
	m.problem.Store(nil)
}

// compare returns the configured users. pending is set if they have an edit that the stored users lack.
func (m *Manager) compare(
	file userSet, required requirePass, stored userSet,
) (configured userSet, pending bool, err error) {
	before := m.record.configured
	switch unset := m.started.UsersFile == "" && len(file) == 0 && required.password == ""; {
	case unset && stored.unprotected():
		return stored, false, nil
	case unset:
		return before, false, nil // a forgotten setting must not delete the users
	case len(before) == 0 && !m.recordIncomplete:
		configured, err = m.complete(file, required, stored, stored)
		// This is no edit. But an operator who has configured passwords must learn that none apply.
		return configured, stored.open() && !configured.open(), err
	}
	configured, err = m.complete(file, required, before, stored)
	return configured, overlap(before.differing(configured), stored.differing(configured)), err
}

// overlap reports whether two sorted lists have a name in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool {
		_, found := slices.BinarySearch(b, name)
		return found
	})
}

// checkEdit returns an error if only a person may replace the stored users by the configured ones.
func (m *Manager) checkEdit(stored, configured userSet) error {
	var why string
	before := m.record.configured
	affected := stored.differing(configured)
	switch {
	case len(before) == 0 && m.recordIncomplete:
		why = "the file USERS in the data directory is damaged"
	case len(before) == 0:
		why = "a node that joins never applies its own users, and the cluster needs no password"
	case overlap(before.differing(stored), affected):
		why = fmt.Sprintf("the cluster's users have changed since its last version (%s)", before.changesTo(stored))
	case m.recordIncomplete, m.changedUsers.includesAny(affected):
		why = "the cluster may have applied this edit before, and then changed the users again"
	case configured.open() && !stored.open():
		why = "clients would need no password"
	case m.checkAdministrator(stored, configured) != nil:
		why = "no administrator would be left"
	default:
		return nil
	}
	if m.started.UsersFile == "" && m.started.InlineUsers == "" {
		return fmt.Errorf("requirepass is not applied, because %s. CONFIG SET requirepass applies it", why)
	}
	// The text does not advise ACL LOAD, which would bring back a deleted user or a replaced password.
	return fmt.Errorf("the users file %s is not applied, because %s. It would %s. "+
		"Correct the file (ACL LIST shows the current users), or make that change with an ACL command",
		cmp.Or(m.started.UsersFile, "redis.conf"), why, stored.changesTo(configured))
}

// reviewFile runs after each change of the stored users. It notices if the cluster has got an edit of this
// node's settings in another way, for example from another node. It never applies one. The caller holds
// changing.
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

// Rewritten records that CONFIG REWRITE has put the current requirepass into the node's settings.
func (m *Manager) Rewritten(ctx context.Context) {
	password := m.live.Load().RequirePass
	_ = m.exclusively(ctx, func(ctx context.Context) error { // after an error, the next edit is a conflict
		return m.reviewFile(ctx, requirePass{password, password != m.required.password || m.required.edited})
	})
}

// adoptFile records that a person has made the users file and the stored users equal. The caller holds
// changing.
func (m *Manager) adoptFile(ctx context.Context, file, stored userSet) error {
	configured, err := m.complete(file, m.required, stored, stored)
	if err != nil {
		return err
	}
	m.accept(file, configured)
	m.saveRecord(ctx)
	return nil
}
