package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file reconciles a node's configured users with the cluster's stored users.
//
// The configured users come from the node's users file and its requirepass setting. Requests are
// never checked against them directly. They become the initial users of a new cluster, and after
// that, editing them is a request to change the stored users. To detect an edit, the node keeps a
// record of its previous configured users (record.go). A node's first configuration is not an edit.
//
// Each edited user is merged separately (merge.go), so a conflict over one user never delays the
// removal of another. This file adds the rules that concern the users as a whole.

// readFile parses the users file. If no file is configured, it parses the users defined inline in
// the settings, which may be empty. The caller must hold m.changing, and must not modify the result.
func (m *Manager) readFile(settings *config.Server) (userSet, error) {
	if settings.UsersFile == "" {
		return m.fileDialect(settings).parse(settings.InlineUsers)
	}
	f, err := m.fs.Open(settings.UsersFile)
	if err != nil {
		return nil, fmt.Errorf("cannot read the users file: %w", err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), maxFileBytes+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the users file: %w", err)
	}
	// The file is read after every change to the users, and has rarely been edited.
	d := m.fileDialect(settings)
	if last := m.lastRead; last.users != nil && last.text == string(text) && last.allChannels == d.allChannels {
		return last.users, nil
	}
	users, err := d.parseFile(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", settings.UsersFile, err)
	}
	m.lastRead = parsedFile{parsedDocument{string(text), users}, d.allChannels}
	return users, nil
}

// A parsedFile is a users file together with the option with which it was parsed.
type parsedFile struct {
	parsedDocument
	allChannels bool
}

// Reload rereads the users file and, if it has been edited, applies the edit to the cluster. It is
// called on SIGHUP. If it fails, Problem reports the error until its cause is resolved.
func (m *Manager) Reload(ctx context.Context) error {
	if m.started.UsersFile == "" {
		return nil
	}
	return m.exclusively(ctx, func(ctx context.Context) error {
		file, err := m.readFile(m.started)
		if err != nil {
			return m.setProblem(err)
		}
		m.file = file
		if !m.Known() {
			return errors.New("the users file has not been applied yet because this node is still starting")
		}
		return m.reload(ctx)
	})
}

// reload applies m.file to the running node's cluster. If the cluster does not respond, it makes Run
// try again. The caller must hold m.changing.
func (m *Manager) reload(ctx context.Context) error {
	err := m.Sync(ctx)
	if err == nil {
		err = m.applyFile(ctx)
	}
	m.reloadPending = isTemporary(err)
	if m.reloadPending {
		timeutil.Signal(m.wake)
		err = fmt.Errorf("the users file will be applied when a majority of the nodes responds: %w", err)
	}
	if err != nil {
		return m.setProblem(err)
	}
	if problem := m.Problem(); problem != "" {
		return errors.New(problem)
	}
	return nil
}

// isTemporary reports whether a change to the users has failed only because the cluster did not
// respond.
func isTemporary(err error) bool {
	e, ok := errors.AsType[*wire.Error](err)
	return err == errBusy || (ok && (e.Status == wire.Unavailable || e.Status == wire.UnknownOutcome))
}

// setProblem records err so that Problem reports it, and returns err.
func (m *Manager) setProblem(err error) error {
	m.problem.Store(new(err.Error()))
	return err
}

// bySettings is the author, in log messages, of the changes that come from the configured users.
const bySettings = "this node's settings"

// causeWithdrawn is the plan.cause of a late edit, and of an edit that grants a withdrawn login.
const causeWithdrawn = "the cluster may already have applied this edit and then changed the users again"

// A plan describes how the edits of a node's configured users change the stored users.
type plan struct {
	previous   userSet // the stored users that next replaces
	next       userSet // the users to store
	steps      lineage // the lineage to store
	configured userSet
	// applied is the part of configured that next reflects. The rest of the edit remains pending.
	applied userSet
	// cause explains why applied differs from configured. It is empty if they are equal.
	cause string
}

// applyFile applies any pending edit of the configured users to the cluster. If it has to withhold a
// part of the edit, it returns nil and Problem reports that part. The caller must hold m.changing.
func (m *Manager) applyFile(ctx context.Context) error {
	defer m.saveRecord(ctx)
	var p plan
	err := m.updateWithLineage(ctx, bySettings, func(stored userSet, steps lineage) (_ userSet, _ lineage, err error) {
		p, err = m.plan(m.file, m.required, stored, steps)
		return p.next, p.steps, err
	})
	if err != nil {
		return err
	}
	m.accept(m.file, p)
	if p.cause == "" && m.started.HasPasswords() && len(p.next.differing(p.configured)) > 0 {
		m.logger.Warn("the cluster's users differ from users-file and requirepass, because the changes "+
			"that were made by commands or on other nodes still apply",
			"acl_load_would", p.next.changesTo(p.configured))
	}
	return nil
}

// plan determines how the users file and requirepass change the stored users. The caller must hold
// m.changing.
func (m *Manager) plan(file userSet, required requirePass, stored userSet, steps lineage) (p plan, err error) {
	before := m.record.configured
	p = plan{previous: stored, next: stored, steps: steps, configured: before, applied: before}
	switch unset := m.started.UsersFile == "" && len(file) == 0 && required.password == ""; {
	case unset && stored.unprotected():
		return plan{next: stored, steps: steps, configured: stored, applied: stored}, nil
	case unset:
		return p, nil // omitting the settings must not delete the users
	case len(before) == 0:
		p.configured, err = m.complete(file, required, stored, stored)
		switch {
		case m.recordCorrupt && len(stored.differing(p.configured)) > 0:
			p.cause = "the file USERS in the data directory is corrupt"
		case stored.open() && !p.configured.open():
			p.cause = "a joining node never applies its own users; the cluster currently requires no password"
		default:
			p.applied = p.configured
		}
		return p, err
	}
	p.configured, err = m.complete(file, required, before, stored)
	if err != nil {
		return p, err
	}
	usesRequirePass := required.appliesTo(file)
	kind := newEdit // a standalone node's file cannot be behind another node's
	if m.started.HasPeers() {
		s := m.stepTo(p.configured, usesRequirePass)
		kind = steps.classify(s, m.history.hasReached(s.to))
	}
	p.next = maps.Clone(stored)
	p.applied = maps.Clone(p.configured)
	for _, name := range before.differing(p.configured) {
		e := m.editOf(name, p.configured[name], stored[name], kind)
		e.isRequirePass = name == DefaultName && required.edited && file.usesRequirePass()
		if e.isRequirePass && !e.standalone {
			// The lineage cannot recognize an old requirepass, so no withdrawn password may return.
			e.lost = m.history.of(name, true)
		}
		next, applied := e.now, e.now
		if !m.overrides(e) {
			next, applied = e.merge()
		}
		p.next.set(name, markGranted(next, stored[name]))
		p.applied.set(name, applied)
	}
	if len(p.applied.differing(p.configured)) > 0 {
		p.cause = causeWithdrawn
	}
	if kind == lateEdit {
		p.holdLate(before, usesRequirePass)
	}
	p, err = m.guard(p)
	if kind != lateEdit {
		p.steps = steps.with(m.stepTo(p.applied, usesRequirePass))
	}
	return p, err
}

// stepTo returns the step from the recorded users to configured. The caller must hold m.changing.
func (m *Manager) stepTo(configured userSet, usesRequirePass bool) step {
	if len(m.record.configured) == 0 {
		return step{}
	}
	return step{versionOf(m.record.configured, usesRequirePass), versionOf(configured, usesRequirePass)}
}

// holdLate withholds the whole of a late edit, unless the cluster already agrees with it. Such an edit
// must not change anything a second time.
func (p *plan) holdLate(before userSet, usesRequirePass bool) {
	edited := before.differing(p.configured)
	if usesRequirePass { // the default user is not part of the lineage
		edited = slices.DeleteFunc(edited, func(name string) bool { return name == DefaultName })
	}
	isOutdated := func(name string) bool {
		isWithheld := !p.applied[name].equal(p.configured[name])
		return isWithheld || !p.next[name].equal(p.previous[name])
	}
	if !slices.ContainsFunc(edited, isOutdated) {
		return
	}
	for _, name := range edited {
		p.next.set(name, p.previous[name])
		p.applied.set(name, before[name])
	}
	p.cause = causeWithdrawn
}

// editOf returns the edit that turns the named user's recorded line into now. The caller must hold
// m.changing.
func (m *Manager) editOf(name string, now, stored *User, kind editKind) userEdit {
	before := m.record.configured[name]
	// Only a new version of the file may restore a login that a command has withdrawn and the file has
	// then dropped, and not over a client's later change.
	loginChanged := before != nil && stored != nil && !before.HasSameLogin(stored)
	return userEdit{
		before: before, now: now, stored: stored,
		lost:       m.history.of(name, loginChanged || kind == backwardEdit),
		standalone: !m.started.HasPeers(), isLate: kind == lateEdit, derive: m.derive,
	}
}

// overrides reports whether an edit replaces the stored user instead of being merged with it. As in
// Redis, that is true of a standalone node's command line and redis.conf. The exception is a new
// requirepass that a client has already added to the default user in order to rotate the password.
func (m *Manager) overrides(e userEdit) bool {
	if e.isRequirePass {
		return e.standalone && !e.stored.passwords.includesAny(e.now.passwords.without(e.before.passwords))
	}
	return e.standalone && m.started.UsersFile == ""
}

// errWouldOpen rejects an edit that would let clients connect without a password when they
// currently need one.
const errWouldOpen = constError("the default user has a password or is disabled, but the new settings would " +
	`allow access without a password; start with --requirepass, and then run CONFIG SET requirepass "" if ` +
	"you really want no password")

// guard withholds the parts of a plan that would open the cluster to clients without a password, or
// remove its last administrator. The caller must hold m.changing.
func (m *Manager) guard(p plan) (plan, error) {
	stored := p.previous
	withhold := func(name, cause string) {
		p.next.set(name, stored[name])
		p.applied.set(name, m.record.configured[name])
		p.cause = cause
	}
	// ACL LOAD is not available to resolve a problem without a users file.
	isOverride := !m.started.HasPeers() && m.started.UsersFile == ""
	if p.next.open() && !stored.open() {
		if isOverride {
			return p, errWouldOpen
		}
		withhold(DefaultName, "clients would no longer need a password")
	}
	if !isOverride && m.checkAdministrator(stored, p.next) != nil {
		for name, u := range stored {
			if u.CanLogIn() && u.MayAdmin() {
				withhold(name, "no administrator would remain")
			}
		}
	}
	return p, nil
}

// accept records that the cluster stores p.next, making p.applied the baseline for detecting future
// edits. The caller must hold m.changing.
func (m *Manager) accept(file userSet, p plan) {
	edited := m.record.configured.differing(p.applied)
	for _, name := range edited {
		before := m.record.configured[name]
		// What a file has withdrawn, this file may grant again. That does not apply to requirepass.
		if name != DefaultName || !m.required.appliesTo(file) {
			m.history.forget(before)
			m.history.forget(p.previous[name])
		}
		if p.next[name].equal(p.configured[name]) {
			m.history.settle(name, before)
		}
		m.history.clearReached()
	}
	m.file = file
	m.record.configured = p.applied
	passwordApplied := p.applied.defaultPasswords().includesAny(p.configured.defaultPasswords())
	if m.required.edited && m.required.password != "" && file.usesRequirePass() && passwordApplied {
		m.record.requirePass = p.configured.defaultPasswords()[0].text()
		m.required.edited = false
	}
	if p.cause != "" {
		m.problem.Store(new(m.describe(p)))
		return
	}
	if len(edited) > 0 {
		m.history.settle(anyUser, nil) // which would otherwise withhold every grant permanently
	}
	m.recordCorrupt = false
	m.problem.Store(nil)
}

// describe tells the operator which part of an edit was withheld, and what to do about it.
func (m *Manager) describe(p plan) string {
	if m.started.UsersFile == "" && m.started.InlineUsers == "" {
		return fmt.Sprintf("requirepass was not applied because %s. Use CONFIG SET requirepass to apply it", p.cause)
	}
	wanted := maps.Clone(p.next)
	for _, name := range p.applied.differing(p.configured) {
		wanted.set(name, p.configured[name])
	}
	// The message deliberately does not suggest ACL LOAD, which could bring back a deleted user or
	// a replaced password.
	return fmt.Sprintf("a part of the users file %s was not applied because %s. Applying it would %s. Correct "+
		"the file (ACL LIST shows the current users), or make that change with an ACL command",
		cmp.Or(m.started.UsersFile, "redis.conf"), p.cause, p.next.changesTo(wanted))
}

// ErrOpenCluster stops a cluster member that would otherwise serve clients without its requirepass.
const ErrOpenCluster = constError("requirepass is set, but the cluster does not require a password, and " +
	"a starting node does not change that. Run CONFIG SET requirepass PASSWORD on a running node, and " +
	"start this node again. If no node is running, or if you want no password, start without requirepass")

// MayJoin returns an error if this node has requirepass and a peer has sent it users that require no
// password. If the node stopped only after joining, the cluster could be left without a majority.
func (m *Manager) MayJoin() error {
	users, _ := m.parseStored(m.Newest().Document) // Follow reports a document that cannot be parsed
	if m.started.RequirePass != "" && users.open() {
		return ErrOpenCluster
	}
	return nil
}

// applyAtStartup is like applyFile, but also ensures that a node with requirepass does not start to
// serve without a password. The caller must hold m.changing.
func (m *Manager) applyAtStartup(ctx context.Context) error {
	stored, revision, err := m.latest()
	if err != nil {
		return err
	}
	isNew := m.saved == "" && !m.recordCorrupt && revision == 1
	if isNew && m.started.Join == "" && m.started.UsersFile != "" && !stored.open() {
		// The node created the cluster from its file, but may have stopped before it recorded that.
		m.record.configured = stored
	}
	if m.started.RequirePass == "" {
		return m.applyFile(ctx)
	}
	isMember := m.started.HasPeers()
	if isMember && stored.open() && m.file.usesRequirePass() {
		return ErrOpenCluster
	}
	if err := m.applyFile(ctx); err != nil {
		return err
	}
	// A client may have removed the password with CONFIG SET, which lasts only until the restart.
	defer m.saveRecord(ctx)
	return m.update(ctx, "requirepass", func(stored userSet) (userSet, error) {
		switch {
		case !stored.open():
			return stored, nil
		case isMember:
			return nil, ErrOpenCluster
		}
		configured, err := m.complete(m.file, requirePass{m.started.RequirePass, true}, m.record.configured, stored)
		if err != nil {
			return nil, err
		}
		closed := *stored[DefaultName]
		closed.credentials = configured[DefaultName].credentials
		next := maps.Clone(stored)
		next[DefaultName] = &closed
		return next, nil
	})
}

// reviewFile runs after every change to the stored users. If an edit to this node's settings has
// reached the cluster by some other route, for example through another node, reviewFile records
// that it is no longer pending. It never applies an edit itself. The caller must hold m.changing.
func (m *Manager) reviewFile(ctx context.Context, required requirePass) error {
	defer m.saveRecord(ctx)
	file, err := m.readFile(m.started)
	if err != nil {
		return err
	}
	var p plan
	var isSettled bool
	err = m.updateWithLineage(ctx, bySettings, func(stored userSet, steps lineage) (_ userSet, _ lineage, err error) {
		p, err = m.plan(file, required, stored, steps)
		// An edit that has not been reloaded yet must not cause a report.
		isNewProblem := p.cause != "" && m.problem.Load() == nil
		isSettled = err == nil && !isNewProblem && len(stored.differing(p.next)) == 0
		if isSettled {
			steps = p.steps
		}
		return stored, steps, err
	})
	if err != nil || !isSettled {
		return err
	}
	m.required.password = required.password
	m.accept(file, p)
	return nil
}

// Rewritten notifies the manager that CONFIG REWRITE has saved the current requirepass to the
// node's settings.
func (m *Manager) Rewritten(ctx context.Context) {
	password := m.live.Load().RequirePass
	// The error can be ignored. Its only consequence is that the next startup sees an edit that has
	// already been applied.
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
	taken := m.stepTo(configured, m.required.appliesTo(file))
	m.accept(file, plan{next: stored, configured: configured, applied: configured})
	m.saveRecord(ctx)
	return m.updateWithLineage(ctx, bySettings, func(stored userSet, steps lineage) (userSet, lineage, error) {
		return stored, steps.with(taken), nil
	})
}
