package vegadb

import (
	"context"
	"io"
	"log/slog"
	"net/http"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
	"github.com/prakashpandey/vegadb/internal/server/dumpfile"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Version is the VegaDB release version of this source tree.
const Version = version.Release

// Build returns [Version] followed by the commit from which the binary was built, such as
// "0.1.0-dev+2fe2daf6c01f". If the commit is unknown, a checksum of the binary is used in its
// place.
func Build() string { return version.Build() }

// Settings holds the settings that vega-server accepts, which are described in
// docs/configuration.md.
type Settings = config.Server

// Config configures a node. Start from [DefaultConfig] and change the fields that you need.
//
// The fields other than the embedded [Settings] are optional, and connect the node to the program
// that embeds it.
type Config struct {
	Settings
	// Import optionally names a backup, an archive, or a Redis or Valkey snapshot file from which
	// the node loads its initial data. It requires a new data directory. A backup or an archive also
	// supplies the users and cluster settings, unless the node has its own.
	Import string
	// ImportTimeline selects the timeline to import when Import names an archive whose history has
	// forked. If a choice is required, the error returned by Start lists the available timelines.
	ImportTimeline string
	// Profiles serves the paths under /debug/pprof/ of the admin API, to administrators only. It is
	// required if DebugEndpoints is set, and is otherwise ignored. A program that imports
	// net/http/pprof can pass http.DefaultServeMux. This package does not import it, because that
	// would add the program's profiles to http.DefaultServeMux.
	Profiles http.Handler
	// ProcessMetrics, if non-nil, writes metrics in the Prometheus text format, which the admin API
	// serves along with the node's own. vega-server uses it for the go_* and process_* metrics.
	ProcessMetrics func(io.Writer) error
	// Logger receives the node's log output. If it is nil, the output is discarded.
	Logger *slog.Logger
	// OnFatal is called when the node cannot continue without risking data loss, for example after
	// a failed fsync. It must terminate the process. If it is nil, the node panics in one of its
	// own goroutines.
	OnFatal func(error)
	// OnShutdown is called when a client sends the SHUTDOWN command. It must not block. If it is
	// nil, clients cannot shut down the node.
	OnShutdown func()
	// OnSettings, if non-nil, is called with the previous and the new settings after a client has
	// run CONFIG SET. If it returns an error, the change is rolled back.
	OnSettings func(old, now *Settings) error
	// OnRewrite implements CONFIG REWRITE by saving the current settings to the configuration file.
	// If it is nil, the node behaves as if it had been started without a configuration file.
	OnRewrite func(now *Settings) error
	// OnWaitForCluster, if non-nil, is called when a new node cannot complete its startup because
	// it is waiting for the nodes listed in Join. It may be called more than once and must not
	// block.
	OnWaitForCluster func()
	// MemoryBudget is the amount of memory, in bytes, that the whole process may use, including the
	// program that embeds the node. The node treats it like a container's memory limit: it uses the
	// budget to derive any limits that are left at their default values, and it delays or rejects
	// writes before the process exceeds the budget. Zero means no budget, in which case only
	// MemoryLimit and BufferLimit apply.
	//
	// The node never changes the settings of the Go runtime, so the program should also set
	// GOMEMLIMIT.
	MemoryBudget int64

	wiring
}

// wiring holds the fields of Config that only this module's programs and tests set. They are not
// part of the public API, and other modules cannot name their types.
type wiring struct {
	// RedisFiles is recorded in the data directory when the directory is created. vega-server uses
	// it to describe the Redis data files that it found, so that it can detect at a later startup
	// that they have changed.
	RedisFiles []string
	// DumpFile names the Redis snapshot file that vega-server keeps up to date when it runs in
	// Redis's place.
	DumpFile *dumpfile.Options
	// ObjectStore opens the object storage location named by an s3:// URL. If it is nil, such URLs
	// are rejected. vega-server supplies this function so that programs that embed a node do not
	// have to link an S3 library.
	ObjectStore func(ctx context.Context, url string) (backup.Folder, error)
	// StartTraces starts the trace exporter. Package vegadbotel sets it. If it is nil, OTLPEndpoint
	// must be empty.
	StartTraces func(settings *Settings, logger *slog.Logger) (metrics.SpanExporter, error)
	// Machine replaces the disk, the clock and the network for the simulations in this module. A
	// simulation that supplies its own disk may also use settings outside their normal limits.
	// Nil selects the real implementations.
	Machine *node.Machine
	// Budget is used instead of MemoryBudget by vega-server and the simulator.
	Budget *footprint.Budget
}

// internal converts c to the form that package app accepts.
func (c *Config) internal() app.Config {
	return app.Config{
		Server: c.Settings, Import: c.Import, ImportTimeline: c.ImportTimeline,
		Logger: c.Logger, Profiles: c.Profiles, ProcessMetrics: c.ProcessMetrics,
		OnFatal: c.OnFatal, OnShutdown: c.OnShutdown, OnSettings: c.OnSettings,
		OnRewrite: c.OnRewrite, OnWaitForCluster: c.OnWaitForCluster,
		MemoryBudget: c.MemoryBudget, Budget: c.Budget, Machine: c.Machine,
		RedisFiles: c.RedisFiles, DumpFile: c.DumpFile, ObjectStore: c.ObjectStore, StartTraces: c.StartTraces,
	}
}

// DefaultConfig returns the configuration that vega-server uses when it is run without flags: a
// durable node that listens on 127.0.0.1:8342 and stores its data in ./vega-data.
func DefaultConfig() Config { return Config{Settings: config.Default()} }
