package auth

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Store is the Manager's interface to the node's persistent replica of the cluster's users. The
// Store must pass every revision that it applies to Manager.Changed. In-memory nodes do not have a
// Store.
type Store interface {
	// SyncUsers returns once every revision that was committed before the call has been passed to
	// Changed. It returns an error if a majority does not confirm this within a few seconds.
	SyncUsers(ctx context.Context) error
	// SwapUsers is a compare-and-swap. It stores document as revision seen+1, unless that revision
	// already exists. In either case it returns once that revision has been passed to Changed.
	SwapUsers(ctx context.Context, seen uint64, document string) (swapped bool, err error)
	// LoadUsersRecord returns the text that SaveUsersRecord last wrote on this node, or "" if there
	// is none.
	LoadUsersRecord() (string, error)
	SaveUsersRecord(ctx context.Context, lines string) error
	// NewOperatorPassword generates a new operator password and writes it to the data directory. If
	// that fails, it returns the previous password, if any, along with the error.
	NewOperatorPassword() (string, error)
}

// Manager keeps a node's Users in sync with the cluster, and carries out all changes to the users,
// whether they come from ACL commands or from the node's settings. It is safe for concurrent use.
//
// The cluster stores its users as a single document in ACL file format, with a revision number that
// increases on every change. The "configured" users are the ones in this node's users file and
// settings. The Manager keeps a local record of them in order to detect edits (see configured.go).
type Manager struct {
	*Users
	fs      vfs.FS // used to access the users file
	logger  *slog.Logger
	store   Store          // nil on an in-memory node
	started *config.Server // settings at startup
	live    atomic.Pointer[config.Server]
	first   userSet // configured users at startup
	// revisionAtStart is the value of record.revision that Attach loaded from disk.
	revisionAtStart uint64

	wake      chan struct{}          // notifies Run of a new revision
	accepting chan struct{}          // closed when the node starts accepting logins
	problem   atomic.Pointer[string] // why the users file was not applied, or nil

	// changing is a lock that serializes changes. It is held from the time the users are read until
	// the change is stored, and must be acquired before latestMu. It is implemented as a channel so
	// that a waiting client can time out.
	changing chan struct{}
	file     userSet     // guarded by changing; users file as last read successfully
	lastRead parsedFile  // guarded by changing; see readFile
	record   record      // guarded by changing
	required requirePass // guarded by changing
	// recordCorrupt is set if the record found at startup could not be read. It is cleared once the
	// users file agrees with the cluster. Guarded by changing.
	recordCorrupt bool
	reloadPending bool   // guarded by changing; whether a reload is waiting for a majority
	saved         string // guarded by changing; text of the record on disk

	// history is persisted as part of the record. Changed updates it before the new revision becomes
	// visible through Document.
	history history

	latestMu sync.Mutex
	document string // guarded by latestMu; newest users in this node's log
	revision uint64 // guarded by latestMu
	serving  bool   // guarded by latestMu; whether new revisions take effect
}

// NewManager creates a Manager and reads the configured users. On an in-memory node, those users
// take effect immediately. Any other node has no users until Attach and Run have been called.
// logger may be nil.
func NewManager(commands *command.Table, fs vfs.FS, settings *config.Server, logger *slog.Logger) (*Manager, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	m := &Manager{
		Users:    NewUsers(commands, settings.ExpectsPasswords() && !settings.AllowNoAuth),
		fs:       fs,
		logger:   logger,
		started:  settings,
		required: requirePass{settings.RequirePass, settings.RequirePass != ""},
		// "-" means that no requirepass has been recorded yet.
		record:    record{requirePass: "-"},
		wake:      make(chan struct{}, 1),
		accepting: make(chan struct{}),
		changing:  make(chan struct{}, 1),
	}
	for _, name := range settings.DisabledCommandNames() {
		switch spec := commands.Lookup([]byte(name)); {
		case spec == nil:
			return nil, fmt.Errorf("disabled-commands: there is no command %q", name)
		case spec.Flags&command.FlagNoAuth != 0:
			return nil, fmt.Errorf("disabled-commands: every client may run %s, so remove it from the list", name)
		}
	}
	m.Disable(settings.DisabledCommandNames())
	m.Configure(settings)
	var err error
	m.file, err = m.readFile(settings)
	if err != nil {
		return nil, err
	}
	m.first, err = m.complete(m.file, m.required, nil, nil)
	if err != nil {
		return nil, err
	}
	// The stored form can be longer than the file, so check that it is also within the size limits.
	if _, err := m.parseStored(m.FirstUsers()); err != nil {
		return nil, err
	}
	if settings.RequirePass != "" && !m.file.usesRequirePass() {
		logger.Warn("requirepass has no effect because the users file defines how the default user logs in")
	}
	if settings.InMemory {
		m.Changed(m.FirstUsers(), 1)
		m.accept(m.file, plan{next: m.first, configured: m.first, applied: m.first})
		m.acceptLogins()
	}
	return m, nil
}

// FirstUsers returns the initial users, in ACL file format, for use if this node creates a new
// cluster.
func (m *Manager) FirstUsers() string { return m.first.String() }

// Configure updates the settings after a CONFIG SET. The new settings apply to subsequent client
// commands.
func (m *Manager) Configure(settings *config.Server) { m.live.Store(settings) }

// Attach connects the manager to the node's store. It must be called before the node loads its data
// or serves clients.
func (m *Manager) Attach(store Store) {
	m.store = store
	if err := m.loadRecord(); err != nil {
		m.logger.Error("cannot read the saved state of the users file, so edits to the file "+
			"cannot be applied", "err", err)
		m.recordCorrupt = true
	}
	m.revisionAtStart = m.record.revision
	createsCluster := m.saved == "" && m.started.Join == ""
	// Clients may connect during startup only if neither the settings nor the last known users
	// restrict access. A node that creates a new cluster has no last known users.
	if m.first.unprotected() && (m.record.unprotected || createsCluster) {
		m.admitGuests()
	}
}

// Run waits for a majority to confirm the current users, applies any pending edit to the configured
// users, and only then starts accepting logins. It then follows changes to the users until ctx is
// done, and returns nil. Call it after the node has loaded its data.
//
// If the node's settings cannot be applied, or if it has requirepass and its cluster requires no
// password, Run returns an error without ever accepting logins.
func (m *Manager) Run(ctx context.Context) error {
	password, err := m.store.NewOperatorPassword()
	if err != nil {
		m.logger.Warn("cannot create a new password for the "+OperatorName+" user", "err", err)
	}
	if password != "" {
		m.operatorPassword.Store(&password)
	}
	for attempt := 0; ; attempt++ {
		err := m.start(ctx)
		if err == nil {
			break
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return nil
		}
		if !isTemporary(err) {
			return err
		}
		if attempt == 0 {
			m.logger.Warn("clients will receive LOADING until a majority of the nodes confirms the users")
		}
	}
	if password := m.started.RequirePass; password != "" {
		if _, err := m.Authenticate(DefaultName, password); err != nil {
			m.logger.Warn("requirepass does not match any of the default user's passwords; use CONFIG SET " +
				"requirepass to set it")
		}
	}
	for {
		select {
		case <-m.wake:
			// Errors in the users file are reported only at startup and on SIGHUP.
			if isTemporary(m.exclusively(ctx, m.followChange)) {
				timeutil.Sleep(ctx, time.Second)
			}
			// The review parses the whole users file and saves all users. If there are many, let
			// one review cover a series of changes.
			if document, _ := m.Document(); len(document) > bytesPerReviewPause {
				timeutil.Sleep(ctx, time.Duration(len(document)/bytesPerReviewPause)*reviewPause)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Run pauses between two reviews for reviewPause per bytesPerReviewPause of the stored users.
const (
	reviewPause         = 50 * time.Millisecond
	bytesPerReviewPause = 16 << 10
)

// start makes one attempt to confirm the users, apply the node's settings and accept logins.
func (m *Manager) start(ctx context.Context) error {
	if err := m.store.SyncUsers(ctx); err != nil {
		return err
	}
	return m.exclusively(ctx, func(ctx context.Context) error {
		if err := m.applyAtStartup(ctx); err != nil {
			return err
		}
		if problem := m.problem.Load(); problem != nil {
			m.logger.Error(*problem)
		}
		m.acceptLogins()
		return nil
	})
}

// followChange completes a pending reload, or else reviews the users file after a change to the
// users. The caller must hold m.changing.
func (m *Manager) followChange(ctx context.Context) error {
	if m.reloadPending {
		return m.reload(ctx)
	}
	return m.reviewFile(ctx, m.required)
}

// Accepting returns a channel that is closed when the node starts accepting logins.
func (m *Manager) Accepting() <-chan struct{} { return m.accepting }

// acceptLogins puts the newest users into effect and closes m.accepting. It must be called only
// once.
func (m *Manager) acceptLogins() {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	m.serving = true
	m.logUnusable(m.Follow())
	close(m.accepting)
	if _, open := m.Summary(); open && m.started.HasPasswords() {
		m.logger.Warn("the default user does not require a password; add the line 'user default off' to " +
			"the users file to disable it")
	}
}

// Changed delivers a revision of the users from this node's log. It ignores any revision that is
// not newer than the last one.
func (m *Manager) Changed(document string, revision uint64) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	if revision <= m.revision {
		return
	}
	m.trackChanges(document, revision)
	m.document = document
	m.revision = revision
	m.learn(wire.UsersUpdate{Revision: revision, Document: document})
	timeutil.Signal(m.wake)
}

// Receive delivers users that were sent by another node, which may be ahead of this node's log.
// They take effect for logins and requests only. Changes to the users and the users file record are
// always based on this node's own log.
func (m *Manager) Receive(update wire.UsersUpdate) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	m.learn(update)
}

// learn passes an update on to m.Users. The caller must hold m.latestMu.
func (m *Manager) learn(update wire.UsersUpdate) {
	m.logUnusable(m.Learn(update))
	if !m.serving && !m.Known() && update.Document != "" && update.Document != m.FirstUsers() {
		// The cluster now has users of its own, so guests (see User.Guest) are no longer admitted.
		m.Clear()
	}
}

// trackChanges adds the traits that users lose in a new revision to m.history. The caller must hold
// m.latestMu.
func (m *Manager) trackChanges(document string, revision uint64) {
	if revision == 1 || (!m.serving && revision <= m.revisionAtStart) {
		return // nothing was lost, or the record already includes it
	}
	// Parse only the lines that differ. Follow reports a document that cannot be parsed.
	oldPart, newPart := changedParts(m.document, document)
	before, _ := m.parseLines(linesNotIn(oldPart, newPart))
	after, _ := m.parseLines(linesNotIn(newPart, oldPart))
	state := byCommand
	// An edit of a users file changes the users and the lineage in the same revision.
	if steps := lineageOf(document); len(steps) > 0 && !slices.Equal(steps, lineageOf(m.document)) {
		state = byFile
		m.history.reach(steps[len(steps)-1].to)
	}
	// Revisions are skipped by a snapshot, for example, so any user may have changed in any way.
	if revision > m.revision+1 {
		state = byCommand
		m.history.add(anyUser, unknownTraits, state)
	}
	for name, u := range before {
		m.history.compare(name, u, after[name], state)
	}
}

// logUnusable logs err, if it is not nil, as a failure to load the users.
func (m *Manager) logUnusable(err error) {
	if err != nil {
		m.logger.Error("cannot load the users; this node is rejecting all logins", "err", err)
	}
}

// Problem describes any problem with this node's users that requires an operator's attention. It
// returns "" if there is none.
func (m *Manager) Problem() string {
	if !m.Known() {
		return "logins are rejected until a majority of the nodes confirms the users"
	}
	if problem := m.problem.Load(); problem != nil {
		return *problem
	}
	return ""
}

// changeTimeout is the timeout for a change to the users, including time spent waiting for other
// changes.
const changeTimeout = time.Minute

// exclusively runs f while holding m.changing. It returns errBusy if it cannot acquire the lock in
// time.
func (m *Manager) exclusively(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	select {
	case m.changing <- struct{}{}:
	case <-ctx.Done():
		return errBusy
	}
	defer func() { <-m.changing }()
	return f(ctx)
}

// Sync waits until this node has applied every change to the users that completed before the call.
func (m *Manager) Sync(ctx context.Context) error {
	if m.store == nil {
		return nil
	}
	return m.store.SyncUsers(ctx)
}

// Document returns the newest users in this node's log, in the form that Users.Install accepts.
func (m *Manager) Document() (document string, revision uint64) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	return m.document, m.revision
}

// latest is like Document but parses the users.
func (m *Manager) latest() (users userSet, revision uint64, err error) {
	document, revision := m.Document()
	users, err = m.parseStored(document)
	return users, revision, err
}

// update is the single path through which the users change. It calls edit with the current users,
// which edit must not modify, and stores the result with a compare-and-swap. If another node changed
// the users first, it calls edit again with the new users. by identifies the author in log messages.
// The caller must hold m.changing.
func (m *Manager) update(ctx context.Context, by string, edit func(stored userSet) (userSet, error)) error {
	return m.updateWithLineage(ctx, by, func(stored userSet, steps lineage) (userSet, lineage, error) {
		next, err := edit(stored)
		return next, steps, err
	})
}

// An editFunc returns the users and the lineage that replace the stored ones.
type editFunc func(stored userSet, steps lineage) (userSet, lineage, error)

// updateWithLineage is like update, but edit can also change the lineage of the users file.
func (m *Manager) updateWithLineage(ctx context.Context, by string, edit editFunc) error {
	for {
		document, revision := m.Document()
		stored, err := m.parseStored(document)
		if err != nil {
			return err
		}
		steps := lineageOf(document)
		next, nextSteps, err := edit(stored, steps)
		if err != nil {
			return err
		}
		removed, added := stored.replacedBy(next)
		changesUsers := len(removed.differing(added)) > 0
		if !changesUsers && slices.Equal(steps, nextSteps) {
			return nil
		}
		document = editDocument(document, removed, added.stamped(stored, revision+1), nextSteps)
		swapped, err := m.swap(ctx, revision, document)
		if err != nil {
			return err
		}
		if !swapped {
			continue
		}
		if changesUsers {
			m.logger.Info("the cluster's users have changed", "by", by, "changes", removed.changesTo(added))
		}
		if next.open() && !stored.open() {
			m.logger.Warn("clients no longer need a password", "by", by)
		}
		return nil
	}
}

var errUsersSize = constError(fmt.Sprintf(
	"the definitions of all users are limited to %d MiB of text; nothing was changed", maxFileBytes>>20))

// swap stores document as revision seen+1. It returns false if another change has already created
// that revision.
func (m *Manager) swap(ctx context.Context, seen uint64, document string) (swapped bool, err error) {
	if len(document) > maxFileBytes {
		return false, errUsersSize
	}
	if _, err := m.parseStored(document); err != nil { // enforces the other limits
		return false, err
	}
	if m.store == nil {
		m.Changed(document, seen+1)
		return true, nil
	}
	return m.store.SwapUsers(ctx, seen, document)
}
