package request

import (
	"context"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Environment is what a server gives to its Engine. All fields are required.
type Environment struct {
	Host     Host
	Commands *command.Table
	Live     *config.Live
	Users    *auth.Users
	// Scripts compiles, caches and runs Lua code.
	Scripts *script.Engine
	// Buffers counts the memory of connections and scripts against buffer-limit.
	Buffers *budget.Budget
	// Limits are those that the server announces in the native protocol. Read only.
	Limits *wire.Limits
	Logger *slog.Logger
	Clock  func() time.Time
	// Network reaches the targets of MIGRATE.
	Network network.Network
}

// Host is the server around an Engine. Its methods are safe for concurrent use.
type Host interface {
	// Answer executes a command that needs neither data nor a connection, such as PING or INFO, for a
	// script or transaction. now is the time for TIME. Answer returns false for any other command.
	Answer(w *resp.Writer, caller *Caller, c Command, now time.Time) bool
	// FindScript returns the source of a script that this node's cache lacks, if the cluster has it. It may wait
	// for other nodes. An error means that the node cannot tell at the moment. arrived is the request's Now.
	FindScript(ctx context.Context, digest []byte, arrived int64) (source []byte, found bool, err error)
	// Receivers returns the number of subscribers that a message would reach now.
	Receivers(ctx context.Context, m *wire.Message) int64
	// Publish sends the messages of a commit whose log entries do not carry them, and keeps them. token identifies
	// the commit. The messages may reveal the writes up to position, so subscribers get them only when the log is
	// safe up to there. On a standalone node, Publish does not block, and may be called with keys locked.
	Publish(ctx context.Context, token uint64, messages []Message, position uint64)
	// ExpectMessages is called when a commit with messages in its log entries begins. It does not block.
	ExpectMessages(token uint64)
	// AwaitMessages calls done, on any goroutine, when the cluster has delivered the messages of a commit. With the
	// token 0, it waits for those of all entries that this node has applied. It needs cluster version 4.
	AwaitMessages(token uint64, done func(error))
	// ReportsMisses reports whether KeyMissed has an effect: it publishes the event keymiss.
	ReportsMisses() bool
	KeyMissed(key []byte)
	// ReadEvents waits for the keyspace events of a partition after an index, and returns the body of the
	// reply to a native WATCH with the flag wire.WatchEvents.
	ReadEvents(ctx context.Context, partition int, after uint64) []byte
	// TakeBuffers charges n bytes of buffer-limit to an account. It may close other clients or end other scripts
	// to free that memory.
	TakeBuffers(account *budget.Account, n int) error
}

// Message is a PUBLISH of a script or transaction.
type Message struct {
	wire.Message
	From wire.Publisher
}

// Engine is the part of *engine.Engine that a server uses. Package engine documents the methods. A
// router has no Engine.
type Engine interface {
	Connect(client Client) LocalBackend

	// The server passes on the events of its node.
	KeyChanged(c *store.Change)
	Cleared()
	Swapped()
	LeadersChanged()

	ScriptOverdue(anywhere bool) bool
	BulkWait() time.Duration
	UndoneAttempts() uint64
	KillScript(function bool) error
	EstimateReply(r *Request) (bytes int)
	LargestScript() (evict func(), most, ending int64)
	FindFunction(ctx context.Context, name []byte) (*script.Script, error)
	RestoreFunctions(ctx context.Context, sources [][]byte) error

	Databases() []wire.DatabaseCount
	KeySizes() ([]KeySizes, error)
	AwaitingClients() int64
	AwaitedKeys(kind uint8) (all, ofKind int)
	FeedStats() (waiting int64, sent, compacted uint64)
	SearchIndexes() []stats.SearchIndex

	Drain()
	Cancel()
	Close()
}
