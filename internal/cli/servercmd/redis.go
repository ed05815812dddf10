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
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/tools/redisconf"
)

// redisStart lets the server start in place of Redis: with its command line, and in its directory.
// Every start goes through it, in the order split, adjust, review and volume.plan.
// See docs/decisions/0112-starting-in-place-of-redis.md.
type redisStart struct {
	env         *Env
	commandLine redisconf.CommandLine

	// adjust sets these.
	result       *redisconf.Result
	volume       volume
	staysDurable bool // although Redis would keep its data only in memory
	adminMayMove bool // the arguments are those of Redis, and no admin address was set
}

// hasRedisName reports whether the program was started through a link with the name of Redis or Valkey.
func (env *Env) hasRedisName() bool { return env.Name == "redis-server" || env.Name == "valkey-server" }

// asRedis reports whether the server has the name or any arguments of Redis.
func (r *redisStart) asRedis() bool { return r.env.hasRedisName() || r.commandLine.Given() }

// split keeps the arguments that are meant for Redis, and returns the others.
func (r *redisStart) split(root *cobra.Command, args []string) []string {
	var command []string
	if len(args) > 0 && args[0] == "config" {
		command = []string{"config"}
		args = args[1:]
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		// A plain word is a command, perhaps a misspelled one.
		if !strings.ContainsAny(args[0], "./") && !r.env.hasRedisName() {
			return append(command, args...)
		}
		r.commandLine.Files = []string{args[0]}
		args = args[1:]
	}
	return append(command, r.commandLine.Take(args, root.Flags())...)
}

// adjust applies Redis's arguments to the settings. They override the file and the environment, but not
// the server's own flags.
func (r *redisStart) adjust(c *config.Server, from config.Origins) (err error) {
	base := *c
	if from["addr"] == config.FromDefault && (r.env.hasRedisName() || len(r.commandLine.Files) > 0) {
		base.Addr = "127.0.0.1:" + redisconf.DefaultPort
	}
	r.result, err = r.commandLine.Apply(base, redisconf.Options{ReadFile: r.readFile, Glob: filepath.Glob})
	if err != nil {
		return err
	}
	now := r.result.Settings
	now.DataDir = cmp.Or(r.result.Dir, c.DataDir)
	if r.commandLine.SetsAddress() {
		from["addr"] = config.FromRedis // --port and --bind also change their part of --addr
	}
	for _, line := range r.result.Lines { // a line counts as a choice also if it repeats the default
		s := config.Lookup(line.Name)
		if s != nil && line.Verdict == redisconf.Taken && from[s.Name] != config.FromFlag {
			from[s.Name] = config.FromRedis
		}
	}
	for _, s := range config.Settings() {
		if from[s.Name] == config.FromFlag {
			_ = s.Set(&now, s.Get(c)) // the value was accepted before
		} else if s.Get(&now) != s.Get(c) {
			from[s.Name] = config.FromRedis
		}
	}

	r.adminMayMove = r.commandLine.Given() && from["admin-addr"] == config.FromDefault
	r.chooseStorage(&now, from["data-dir"] == config.FromDefault, c.InMemory)
	*c = now
	return nil
}

// chooseStorage decides where Redis's files are, where the data directory is, and whether the server uses it.
// isDefault is true if no directory was set, and inMemory if the server's own setting is on.
func (r *redisStart) chooseStorage(c *config.Server, isDefault, inMemory bool) {
	r.volume = volume{fs: r.env.FS, names: r.result, dir: cmp.Or(r.result.Dir, c.DataDir)}
	if !isDefault {
		c.DataDir = r.volume.locate(c.DataDir, r.asRedis())
	}
	used, recorded, err := datadir.Peek(r.env.FS, c.DataDir)
	// Redis's default is the working directory, of which ./vega-data is the subdirectory. But a dump there
	// must not stop a node that has never had to do with Redis.
	unrelated := inMemory || (used && len(recorded) == 0)
	if isDefault && (r.asRedis() || !unrelated) {
		r.volume.dir = "."
	}
	if c.InMemory && !inMemory {
		c.InMemory = false // for HasPeers
		r.staysDurable = c.HasPeers() || used || err != nil
		c.InMemory = !r.staysDurable
	}
}

func (r *redisStart) readFile(path string) ([]byte, error) {
	if path == redisconf.Stdin {
		return io.ReadAll(io.LimitReader(r.env.Stdin, redisconf.MaxBytes))
	}
	return r.env.ReadFile(path)
}

// launch starts a node. Redis has no admin port, so several servers with different ports can share a machine.
// If the default admin port is taken, such a server uses any free one.
func (r *redisStart) launch(c vegadb.Config) (Node, error) {
	node, err := r.env.Launch(c)
	var failure *net.OpError
	if r.adminMayMove && errors.As(err, &failure) && fmt.Sprint(failure.Addr) == c.AdminAddr {
		c.Logger.Warn("the admin port is taken, so the server uses another one: set admin-addr", "err", err)
		c.AdminAddr = "127.0.0.1:0"
		return r.env.Launch(c)
	}
	return node, err
}

// review logs which of Redis's settings have no effect, and checks the conventions of other container images.
// It logs at every log level, because many start files set loglevel warning. importing is the value of --import.
func (r *redisStart) review(c *config.Server, importing string) error {
	logger, level := commandline.NewLogger(r.env.Stderr, c)
	level.Set(slog.LevelInfo)
	r.logNotes(c, logger)
	d := deployment{env: r.env, settings: *c, volume: r.volume, importing: importing}
	return d.checkConventions(conventions, logger)
}

func (r *redisStart) logNotes(c *config.Server, logger *slog.Logger) {
	unneeded := map[string]bool{}
	for _, line := range r.result.Lines {
		switch line.Verdict {
		case redisconf.NotNeeded:
			unneeded[line.Name] = true
		case redisconf.Lowered:
			logger.Warn("this setting of Redis is lowered to VegaDB's maximum",
				"setting", line.Name, "now", line.Reason)
		case redisconf.NotPossible:
			logger.Warn("this setting of Redis is ignored", "setting", line.Name, "reason", line.Reason)
			fallthrough
		default:
			delete(unneeded, line.Name) // this line has replaced an earlier one
		}
	}
	if len(unneeded) > 0 {
		logger.Info("these settings of Redis are not needed",
			"settings", strings.Join(slices.Sorted(maps.Keys(unneeded)), " "))
	}
	if r.staysDurable {
		logger.Warn(`the server stays durable despite save "" and appendonly no, `+
			"because it has a peer address or finds VegaDB's data", "data_dir", c.DataDir)
	}
}
