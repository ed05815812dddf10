package servercmd

import (
	"context"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Env holds the command's external dependencies, so that tests can replace them.
type Env struct {
	commandline.Process
	Name string // base name of the executable
	FS   vfs.FS

	// Exit terminates the process immediately. It is called when it is unsafe for the server to
	// continue, for example after a failed fsync.
	Exit func(code int)
	// StderrIsTerminal reports whether standard error is a terminal.
	StderrIsTerminal bool
	// ReadPassword reads a line from the terminal without echoing it. It is nil if standard input
	// is not a terminal.
	ReadPassword func() (string, error)
	// Launch starts a node. It does not wait for the node to finish loading its data.
	Launch func(vegadb.Config) (Node, error)
}

// Node is a running node. *vegadb.Node implements it.
type Node interface {
	Addr() string
	TLSAddr() string
	AdminAddr() string
	PeerAddr() string
	RedisClusterAddr() string
	WaitReady(context.Context) error
	Progress() (what string, done, total int64)
	Facts() stats.Facts
	Users() (summary string, open bool)
	Reload() error
	Close(context.Context) error
}
