package request

import (
	"context"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file defines the boundary between a server, which handles client connections and pub/sub,
// and its engine, which executes requests against the node's data. The server calls the engine
// through Engine. Scripts and transactions run inside the engine but can also use commands such as
// INFO and PUBLISH, so the engine calls back through Host.
//
// A script or transaction publishes its messages only when it commits. They reach subscribers in
// one of two ways. If the commit's log entries contain the messages, the engine calls
// ExpectMessages and then AwaitMessages. Otherwise, it passes them to Publish.

// Environment holds the dependencies that a server provides to its Engine. All fields are required.
type Environment struct {
	Host     Host
	Commands *command.Table
	Live     *config.Live
	Users    *auth.Users
	// DatabaseLimit holds the number of databases that clients may use.
	DatabaseLimit *database.Limit
	// Scripts compiles, caches and runs Lua code.
	Scripts *script.Engine
	// Buffers counts the memory used by connections and scripts against buffer-limit.
	Buffers *budget.Budget
	// Limits holds the limits that the server announces to native clients. It must not be modified.
	Limits *wire.Limits
	// HotKeys receives a sample of the commands that the engine executes.
	HotKeys *keysample.Sampler
	Logger  *slog.Logger
	Clock   func() time.Time
	// Network is used to connect to the target of a MIGRATE command.
	Network network.Network
}

// Host is the interface through which an Engine calls back into its server. Its methods are safe
// for concurrent use.
type Host interface {
	// RunCommand executes a command that needs neither data nor a connection, such as PING or INFO,
	// on behalf of a script or transaction. now is the time that TIME returns. For any other
	// command, it returns false.
	RunCommand(w *resp.Writer, caller *Caller, c Command, now time.Time) bool
	// FindScript looks in the rest of the cluster for the source of a script that is missing from
	// this node's cache. It may block while it waits for other nodes. An error means that the node
	// cannot currently determine whether the script exists. arrived is the request's Now.
	FindScript(ctx context.Context, digest []byte, arrived int64) (source []byte, found bool, err error)
	// Receivers returns the number of subscribers that would currently receive m.
	Receivers(ctx context.Context, m *wire.Message) int64
	// Publish sends the messages of a commit whose log entries do not contain them, and takes
	// ownership of messages. token identifies the commit.
	//
	// The messages may reveal writes up to the given log position, so subscribers do not receive
	// them until the log is as durable up to that position as the fsync setting requires. On a
	// standalone node, Publish does not block and may be called while keys are locked.
	Publish(token uint64, messages []wire.Message, position uint64)
	// ExpectMessages is called at the start of a commit whose log entries contain messages. It does
	// not block.
	ExpectMessages(token uint64)
	// AwaitMessages calls done, from any goroutine, once the cluster has delivered the messages of
	// the commit identified by token. If token is 0, it waits for the messages in all entries that
	// this node has applied.
	AwaitMessages(token uint64, done func(error))
	// FlushedAll is called after all databases have been flushed. It does not block. The channel is
	// closed once the server has done what the reply to FLUSHALL should wait for.
	FlushedAll() <-chan struct{}
	// PublishesEvents reports whether any keyspace notifications are enabled.
	PublishesEvents() bool
	// ReportsMisses reports whether keymiss notifications are enabled. If they are not, KeyMissed,
	// which publishes them, has no effect.
	ReportsMisses() bool
	KeyMissed(key []byte)
	// ReadEvents waits for keyspace events that follow the given index in a partition. It returns
	// the reply body for a native WATCH request with wire.WatchEvents. filter may be nil. pinned
	// means that the reader depends on this node's replica, which should retain the events for it.
	ReadEvents(ctx context.Context, partition int, after uint64, filter *wire.EventFilter, pinned bool) []byte
	// TakeBuffers charges n bytes to account, counting them against buffer-limit. It may disconnect
	// other clients or abort other scripts to free the memory.
	TakeBuffers(account *budget.Account, n int) error
}

// Engine is the subset of *engine.Engine that a server uses. See package engine for the
// documentation of its methods. A router, which is a server that only forwards requests and stores
// no data, does not have an Engine.
type Engine interface {
	// Connect returns the backend that executes the requests of one client connection.
	Connect(client Client) LocalBackend

	// The server calls these methods to forward events from its node.
	KeyChanged(c *store.Change)
	Cleared()
	Swapped()
	LeadersChanged()

	// These methods monitor and control scripts, functions and other expensive requests.
	ScriptOverdue(anywhere bool) bool
	BulkWait() time.Duration
	UndoneAttempts() uint64
	KillScript(function bool) error
	LargestScript() (evict func(), largest, aborting int64)
	FindFunction(ctx context.Context, name []byte) (*script.Script, error)
	RestoreFunctions(ctx context.Context, sources [][]byte) error

	// These methods report statistics.
	Databases() wire.DatabaseCounts
	KeySizes() ([]KeySizes, error)
	AwaitingClients() int64
	AwaitedKeys(kind uint8) (all, ofKind int)
	FeedStats() (waiting int64, sent, compacted uint64)
	SearchIndexes() []stats.SearchIndex

	// These methods shut the engine down.
	Drain()
	Cancel()
	Close()
}
