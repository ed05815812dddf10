package vegadb

import (
	"context"
	"log/slog"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

// Version is the version of this source tree.
const Version = version.Release

// Build returns Version with the commit that the program was built from, such as
// "0.1.0-dev+2fe2daf6c01f", or else with a checksum of the program.
func Build() string { return version.Build() }

// Config configures a node. Start with DefaultConfig and change the settings that you need;
// docs/configuration.md describes them.
type Config struct {
	config.Server
	// Import is a backup, an archive, or a snapshot file of Redis or Valkey, with which a new node starts.
	// Its data directory must be new.
	Import string
	// ImportTimeline chooses a timeline if Import is an archive that has forked. The error of Start lists them.
	ImportTimeline string
	// RedisFiles is stored in a new data directory. vega-server describes the files of Redis here, so that
	// it can notice a change at later starts. Other programs leave it nil.
	RedisFiles []string
	// ObjectStore opens a URL that begins with s3://. vega-server sets it, so that other programs need not
	// link a library for S3. nil: such URLs are refused.
	ObjectStore func(ctx context.Context, url string) (backup.Folder, error)
	// Logger receives the node's log. Default: no log.
	Logger *slog.Logger
	// OnFatal is called when the node could lose data if it continued, for example after a failed fsync. It
	// must end the process. Default: panic in a goroutine of the node.
	OnFatal func(error)
	// OnShutdown is called when a client sends SHUTDOWN. It must return immediately. Default: clients cannot
	// stop the node.
	OnShutdown func()
	// OnSettings is called after a client has changed settings (CONFIG SET).
	OnSettings func(old, now *config.Server) error
	// OnRewrite writes the current settings into the configuration file (CONFIG REWRITE). Default:
	// there is no file.
	OnRewrite func(now *config.Server) error
	// OnWaitForCluster is called, perhaps repeatedly, while a new node cannot finish starting because
	// it waits for the other nodes of Join. It must return immediately.
	OnWaitForCluster func()
	// Machine replaces the disk, the clock and the network. It is for simulations in this module. With
	// their own disk, they may also use settings outside their limits. nil: the real ones.
	Machine *node.Machine
	// MemoryBudget is the memory in bytes that the whole process may use, including the program
	// that embeds the node. The node treats it like the limit of a container: it derives the
	// limits that have their default values from it, and delays or rejects writes before the
	// process exceeds it. The node never changes the settings of Go's runtime, so the program
	// should also set GOMEMLIMIT. Zero means that only MemoryLimit and BufferLimit apply.
	MemoryBudget int64
	// Budget replaces MemoryBudget in vega-server and in the simulator. Other programs leave it nil.
	Budget *footprint.Budget
}

// DefaultConfig returns the configuration that vega-server has without flags: a
// durable node on 127.0.0.1:8342 with its data in ./vega-data.
func DefaultConfig() Config { return Config{Server: config.Default()} }
