package servercmd

import (
	"context"
	"io"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Env is the environment of a command. Tests replace it.
type Env struct {
	commandline.Process
	Name string // of the program, without its directory
	FS   vfs.FS

	// Exit ends the process immediately. It is used when the server must not continue, for example after a
	// failed fsync.
	Exit func(code int)
	// Terminal reports whether w is a terminal.
	Terminal func(w io.Writer) bool
	// ReadPassword reads a line from the terminal without showing it. It is nil if standard input is not a
	// terminal.
	ReadPassword func() (string, error)
	// Launch starts a node. It returns while the node is still loading its data.
	Launch func(vegadb.Config) (Node, error)
}

// Node is a running node. *vegadb.Node implements it.
type Node interface {
	Addr() string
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
