package servercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/cli/redisconf"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// redisStart lets vega-server act as a drop-in replacement for redis-server, by accepting Redis's
// command line and running in Redis's data directory.
//
// Every startup goes through it, whether or not Redis arguments are present. The steps run in this
// order:
//
//  1. split separates the Redis arguments from vega-server's own.
//  2. adjust applies them to the settings and locates the data directory.
//  3. review logs the settings that have no effect.
//  4. volume.plan decides whether to import Redis's snapshot.
//
// See docs/design/deployment.md.
type redisStart struct {
	env         *Env
	commandLine redisconf.CommandLine

	// The following fields are set by adjust.
	result       *redisconf.Result
	volume       volume
	staysDurable bool   // data is persisted although the Redis settings disable persistence
	adminMayMove bool   // Redis arguments were given, and admin-addr was not set
	unusedDir    string // the directory that is not used because the image's volume has the data
}

// hasRedisName reports whether the binary was invoked through a link named redis-server or
// valkey-server.
func (env *Env) hasRedisName() bool { return env.Name == "redis-server" || env.Name == "valkey-server" }

// asRedis reports whether the server was invoked under Redis's name or with any Redis arguments.
func (r *redisStart) asRedis() bool { return r.env.hasRedisName() || r.commandLine.Given() }

// split stores the Redis arguments in r.commandLine, and returns the remaining arguments for cobra
// to parse.
func (r *redisStart) split(root *cobra.Command, args []string) []string {
	var command []string
	if len(args) > 0 && args[0] == "config" {
		command = []string{"config"}
		args = args[1:]
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		// A word that does not look like a path is a subcommand, possibly a misspelled one.
		if !strings.ContainsAny(args[0], "./") && !r.env.hasRedisName() {
			return append(command, args...)
		}
		r.commandLine.Files = []string{args[0]}
		args = args[1:]
	}
	return append(command, r.commandLine.Take(args, root.Flags())...)
}

// adjust applies the Redis arguments to c and records their origin in from. They take precedence
// over the configuration file and the environment, but not over vega-server's own flags.
func (r *redisStart) adjust(c *config.Server, from config.Origins) (err error) {
	base := *c
	// Under Redis's name, or with a Redis configuration file, clients expect Redis's default port.
	if from["addr"] == config.FromDefault && (r.env.hasRedisName() || len(r.commandLine.Files) > 0) {
		base.Addr = "127.0.0.1:" + redisconf.DefaultPort
	}
	r.result, err = r.commandLine.Apply(base, redisconf.Options{ReadFile: r.readFile, Glob: filepath.Glob})
	if err != nil {
		return err
	}
	updated := r.result.Settings
	updated.DataDir = cmp.Or(r.result.Dir, c.DataDir)
	if r.commandLine.SetsAddress() {
		// The --port and --bind flags override their part of the address even if --addr was given.
		from["addr"] = config.FromRedis
	}
	// A line counts as an explicit choice even if its value equals the default.
	for _, line := range r.result.Lines {
		s := config.Lookup(line.Name)
		if s != nil && line.Verdict == redisconf.Taken && from[s.Name] != config.FromFlag {
			from[s.Name] = config.FromRedis
		}
	}
	// Restore the values of vega-server's own flags, and attribute every other change to Redis.
	for _, s := range config.Settings() {
		if from[s.Name] == config.FromFlag {
			_ = s.Set(&updated, s.Get(c)) // the value has already been validated
		} else if s.Get(&updated) != s.Get(c) {
			from[s.Name] = config.FromRedis
		}
	}

	r.adminMayMove = r.commandLine.Given() && from["admin-addr"] == config.FromDefault
	if err := r.chooseDirInImage(&updated, from); err != nil {
		return err
	}
	updated.CredentialsDir = r.env.variable("CREDENTIALS_DIRECTORY")
	if err := r.chooseDirInService(&updated, from); err != nil {
		return err
	}
	r.chooseStorage(&updated, from["data-dir"] == config.FromDefault, c.InMemory)
	*c = updated
	return nil
}

// chooseStorage determines where to look for Redis's files, where the data directory is, and
// whether the server persists its data. isDefault reports whether data-dir was left unset. inMemory
// is the value of the in-memory setting before the Redis arguments were applied.
func (r *redisStart) chooseStorage(c *config.Server, isDefault, inMemory bool) {
	r.volume = volume{fs: r.env.FS, names: r.result, dir: cmp.Or(r.result.Dir, c.DataDir)}
	if !isDefault {
		c.DataDir = r.volume.locate(c.DataDir, r.asRedis())
	}
	// used reports whether a server has run in the directory, and recorded lists the Redis files
	// that were present at its first start.
	used, recorded, err := datadir.Peek(r.env.FS, c.DataDir)
	// By default, Redis keeps its files in the working directory, which is the parent of
	// ./vega-data. Look for them there, unless this node has never been used in place of Redis. An
	// unrelated dump file must not prevent such a node from starting.
	unrelated := inMemory || (used && len(recorded) == 0)
	if isDefault && (r.asRedis() || !unrelated) {
		r.volume.dir = "."
	}
	// The Redis arguments disabled persistence. Honor that only for a standalone node that has no
	// existing data.
	if c.InMemory && !inMemory {
		c.InMemory = false // cleared temporarily because it affects HasPeers
		r.staysDurable = c.HasPeers() || used || err != nil
		c.InMemory = !r.staysDurable
	}
}

// readFile reads a Redis configuration file. As in Redis, the path "-" means standard input.
func (r *redisStart) readFile(path string) ([]byte, error) {
	if path == redisconf.Stdin {
		return io.ReadAll(io.LimitReader(r.env.Stdin, redisconf.MaxBytes))
	}
	return r.env.ReadFile(path)
}

// launch starts a node. Redis has no admin port, so users expect that several servers can share a
// machine as long as their client ports differ. If the server was started with Redis arguments and
// the default admin port is in use, launch therefore retries with any free port.
func (r *redisStart) launch(c vegadb.Config) (Node, error) {
	node, err := r.env.Launch(c)
	var opErr *net.OpError
	if r.adminMayMove && errors.As(err, &opErr) && fmt.Sprint(opErr.Addr) == c.AdminAddr {
		c.Logger.Warn("the admin port is in use, so the server picks a free one; set admin-addr "+
			"to choose a port", "err", err)
		c.AdminAddr = "127.0.0.1:0"
		return r.env.Launch(c)
	}
	return node, err
}

// review logs the Redis settings that have no effect, and checks the variables and paths that are
// meant for other container images (see convention). It ignores the configured log level, because
// many startup scripts set loglevel to "warning". importPath is the value of --import.
func (r *redisStart) review(c *config.Server, importPath string) error {
	logger, level := commandline.NewLogger(r.env.Stderr, c)
	level.Set(slog.LevelInfo)
	r.logNotes(c, logger)
	d := deployment{env: r.env, settings: *c, volume: r.volume, importPath: importPath}
	return d.checkConventions(conventions, logger)
}

// logNotes logs the Redis settings that were lowered, ignored or not needed.
func (r *redisStart) logNotes(c *config.Server, logger *slog.Logger) {
	unneeded := map[string]bool{}
	for _, line := range r.result.Lines {
		switch line.Verdict {
		case redisconf.NotNeeded:
			unneeded[line.Name] = true
		case redisconf.Lowered:
			logger.Warn("this Redis setting was lowered to VegaDB's maximum",
				"setting", line.Name, "now", line.Reason)
		case redisconf.NotPossible:
			logger.Warn("this Redis setting is ignored", "setting", line.Name, "reason", line.Reason)
			fallthrough
		default:
			delete(unneeded, line.Name) // this line overrides an earlier one
		}
	}
	if len(unneeded) > 0 {
		logger.Info("these Redis settings are not needed",
			"settings", strings.Join(slices.Sorted(maps.Keys(unneeded)), " "))
	}
	if r.unusedDir != "" {
		logger.Warn("the server keeps using the image's volume, because it holds the data; if that volume is "+
			"anonymous, stop the server and move its files before you remove the container",
			"data_dir", c.DataDir, "instead_of", r.unusedDir)
	}
	if r.staysDurable {
		logger.Warn(`the server stays durable despite save "" and appendonly no, because it has a peer `+
			"address or found existing VegaDB data", "data_dir", c.DataDir)
	}
}
