package auth

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Store is a node with a disk, which has a replica of the cluster's users. It passes each revision that
// it applies to Manager.Changed.
type Store interface {
	// SyncUsers returns when Changed has got all revisions that were committed before the call. It
	// returns an error if no majority confirms that in a few seconds.
	SyncUsers(ctx context.Context) error
	// SwapUsers stores document as the revision after seen, unless that revision exists already. It
	// returns when Changed has got that revision.
	SwapUsers(ctx context.Context, seen uint64, document string) (swapped bool, err error)
	// LoadUsersRecord returns the lines that SaveUsersRecord has written on this node; "": none.
	LoadUsersRecord() (string, error)
	SaveUsersRecord(ctx context.Context, lines string) error
	// NewOperatorPassword writes a new password into the data directory. After an error, it returns the
	// old one if there is one.
	NewOperatorPassword() (string, error)
}

// Manager keeps the Users of a node equal to those of its cluster, and makes all changes of them. It is
// safe for concurrent use.
type Manager struct {
	*Users
	fs      vfs.FS // of the users file
	logger  *slog.Logger
	store   Store          // nil: the node keeps everything in memory
	started *config.Server // the settings at the start of the process
	live    atomic.Pointer[config.Server]
	first   userSet // the configured users at the start
	// revisionAtStart is record.revision as Attach has found it.
	revisionAtStart uint64

	wake      chan struct{}          // tells Run that there is a new revision
	accepting chan struct{}          // closed when the node begins to accept logins
	problem   atomic.Pointer[string] // why the users file is not applied; nil: it is

	// changing is held from reading the users until their change is stored. It is locked before latestMu.
	// It is a channel, so that a client can stop waiting.
	changing chan struct{}
	file     userSet     // guarded by changing; as last read; nil: the file is unreadable
	record   record      // guarded by changing
	required requirePass // guarded by changing
	// recordIncomplete is set from a start with a damaged record, or with one of release 0.1.0, until the cluster
	// has the edits of the file. Guarded by changing.
	recordIncomplete bool
	saved            string // guarded by changing; record as it is on the disk

	// changedUsers belongs to the record. Changed adds to it before Document returns the new revision.
	changedUsers changedUsers

	latestMu sync.Mutex
	document string // guarded by latestMu; the newest users in this node's log
	revision uint64 // guarded by latestMu
	serving  bool   // guarded by latestMu; Users get each new revision
}

// NewManager reads the users file of the settings. With the setting in-memory, its users apply immediately.
// Otherwise the node has no users until Attach and Run have been called. logger may be nil.
func NewManager(commands *command.Table, fs vfs.FS, settings *config.Server, logger *slog.Logger) (*Manager, error) {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	m := &Manager{
		Users:     NewUsers(commands, settings.ExpectsPasswords() && !settings.AllowNoAuth),
		fs:        fs,
		logger:    logger,
		started:   settings,
		required:  requirePass{settings.RequirePass, settings.RequirePass != ""},
		record:    record{requirePass: "-"},
		wake:      make(chan struct{}, 1),
		accepting: make(chan struct{}),
		changing:  make(chan struct{}, 1),
	}
	m.removed = strings.Fields(settings.RemovedCommands)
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
	if _, err := m.parseStored(m.FirstUsers()); err != nil { // it can be longer than the file
		return nil, err
	}
	if settings.RequirePass != "" && !m.file.usesRequirePass() {
		logger.Warn("requirepass has no effect, because the users file says how default logs in")
	}
	if settings.InMemory {
		m.Changed(m.FirstUsers(), 1)
		m.accept(m.file, m.first)
		m.acceptLogins()
	}
	return m, nil
}

// FirstUsers returns the users of a cluster that this node begins.
func (m *Manager) FirstUsers() string { return m.first.String() }

// Configure passes on the settings after a CONFIG SET. They count for later commands of clients.
func (m *Manager) Configure(settings *config.Server) { m.live.Store(settings) }

// Attach connects the manager with its node, before the node loads its data and serves clients.
func (m *Manager) Attach(store Store) {
	m.store = store
	if err := m.loadRecord(); err != nil {
		m.logger.Error("this node does not know which users file it had before, so it cannot apply an edit", "err", err)
		m.recordIncomplete = true
	}
	m.revisionAtStart = m.record.revision
	beginsCluster := m.saved == "" && m.started.Join == ""
	if m.first.unprotected() && (m.record.unprotected || beginsCluster) {
		m.admitGuests()
	}
}

// Run gets the current users from a majority, applies an edited users file, and only then lets clients
// in. Call it when the node has loaded its data. It returns nil when ctx ends. It returns an error, and lets
// nobody in, if a standalone node cannot apply its settings.
func (m *Manager) Run(ctx context.Context) error {
	password, err := m.store.NewOperatorPassword()
	if err != nil {
		m.logger.Warn("the user "+OperatorName+" has no new password", "err", err)
	}
	if password != "" {
		m.operatorPassword.Store(&password)
	}
	for attempt := 0; m.store.SyncUsers(ctx) != nil; attempt++ {
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return nil
		}
		if attempt == 0 {
			m.logger.Warn("clients get LOADING until a majority of the nodes confirms the users")
		}
	}
	var mustApply bool
	err = m.exclusively(ctx, func(ctx context.Context) error {
		mustApply = m.settingsDecide()
		return m.applyFile(ctx)
	})
	if err != nil && mustApply && ctx.Err() == nil {
		return err
	}
	if err != nil {
		m.logger.Error("the cluster keeps its users", "err", err)
	}
	m.acceptLogins()
	if password := m.started.RequirePass; password != "" {
		if _, err := m.Authenticate(DefaultName, password); err != nil {
			m.logger.Warn("requirepass is not a password of the user default: CONFIG SET requirepass sets one")
		}
	}
	for {
		select {
		case <-m.wake:
			// Only a start and SIGHUP report errors of the file.
			_ = m.exclusively(ctx, func(ctx context.Context) error { return m.reviewFile(ctx, m.required) })
		case <-ctx.Done():
			return nil
		}
	}
}

// Accepting returns a channel that is closed when the node begins to accept logins.
func (m *Manager) Accepting() <-chan struct{} { return m.accepting }

func (m *Manager) acceptLogins() {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	m.serving = true
	m.logUnusable(m.Follow())
	close(m.accepting)
	if _, open := m.Summary(); open && m.started.HasPasswords() {
		m.logger.Warn("the user default needs no password: the line 'user default off' in the users file changes that")
	}
}

// Changed takes a revision of the users from the log. It ignores one that is not newer than the last.
func (m *Manager) Changed(document string, revision uint64) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	if revision <= m.revision {
		return
	}
	m.noteChanges(document, revision)
	m.document = document
	m.revision = revision
	m.learn(wire.UsersUpdate{Revision: revision, Document: document})
	timeutil.Signal(m.wake)
}

// Receive takes the users of another node. They apply to logins and requests. Changes of the users, and the
// record of the users file, depend only on this node's log.
func (m *Manager) Receive(update wire.UsersUpdate) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	m.learn(update)
}

// learn passes an update to Users. The caller holds latestMu.
func (m *Manager) learn(update wire.UsersUpdate) {
	m.logUnusable(m.Learn(update))
	if !m.serving && !m.Known() && update.Document != "" && update.Document != m.FirstUsers() {
		m.Forget() // the cluster has users now, so there are no guests any more
	}
}

// noteChanges adds the users that a new revision changes to changedUsers. The caller holds latestMu.
func (m *Manager) noteChanges(document string, revision uint64) {
	switch {
	case !m.serving && revision <= m.revisionAtStart: // the record has these changes
	case revision == m.revision+1:
		m.changedUsers.add(differingLines(m.document, document)...)
	default: // the node has skipped revisions, for example by a snapshot
		m.changedUsers.add(anyUser)
	}
}

func (m *Manager) logUnusable(err error) {
	if err != nil {
		m.logger.Error("this node accepts no login", "err", err)
	}
}

// Problem returns what an operator has to know about the users of this node; "": nothing.
func (m *Manager) Problem() string {
	if !m.Known() {
		return "it accepts no login until a majority of the nodes confirms the users"
	}
	if problem := m.problem.Load(); problem != nil {
		return *problem
	}
	return ""
}

// changeTimeout limits a change of the users, with the time in which it waits for other changes.
const changeTimeout = time.Minute

// exclusively runs f with the lock changing.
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

// Sync returns when the node has all changes of the users that were complete before the call.
func (m *Manager) Sync(ctx context.Context) error {
	if m.store == nil {
		return nil
	}
	return m.store.SyncUsers(ctx)
}

// Document returns the newest users in this node's log, as the arguments for Users.Install.
func (m *Manager) Document() (document string, revision uint64) {
	m.latestMu.Lock()
	defer m.latestMu.Unlock()
	return m.document, m.revision
}

// latest is Document with parsed users.
func (m *Manager) latest() (users userSet, revision uint64, err error) {
	document, revision := m.Document()
	users, err = m.parseStored(document)
	return users, revision, err
}

// update is the only way in which users change. It stores the users that edit makes of the current ones,
// with a compare-and-swap. If another node was faster, it calls edit again. by names the author in the
// log. The caller holds changing.
func (m *Manager) update(ctx context.Context, by string, edit func(stored userSet) (userSet, error)) error {
	for {
		stored, revision, err := m.latest()
		if err != nil {
			return err
		}
		next, err := edit(stored)
		if err != nil || len(stored.differing(next)) == 0 {
			return err
		}
		swapped, err := m.swap(ctx, revision, next.String())
		if err != nil {
			return err
		}
		if !swapped {
			continue
		}
		m.logger.Info("the users of the cluster have changed", "by", by, "changes", stored.changesTo(next))
		if next.open() && !stored.open() {
			m.logger.Warn("clients need no password any more", "by", by)
		}
		return nil
	}
}

func (m *Manager) swap(ctx context.Context, seen uint64, document string) (swapped bool, err error) {
	if _, err := m.parseStored(document); err != nil { // for the limits
		return false, err
	}
	if m.store == nil {
		m.Changed(document, seen+1)
		return true, nil
	}
	return m.store.SwapUsers(ctx, seen, document)
}
