package servercmd

import (
	"cmp"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/cmd/internal/commandline"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/tools/redisconf"
)

// redisStart lets the server start in place of Redis: with its command line, and in its directory.
// Every start goes through it, in the order split, adjust, logNotes and volume.plan.
// See docs/decisions/0112-starting-in-place-of-redis.md.
type redisStart struct {
	env         *Env
	commandLine redisconf.CommandLine

	// adjust sets these.
	result       *redisconf.Result
	volume       volume
	staysDurable bool // although Redis would keep its data only in memory
}

// hasRedisName reports whether the program was started through a link with the name of Redis or Valkey.
func (env *Env) hasRedisName() bool { return env.Name == "redis-server" || env.Name == "valkey-server" }

// split keeps the arguments that are meant for Redis, and returns the others.
func (r *redisStart) split(root *cobra.Command, args []string) []string {
	var command []string
	if len(args) > 0 && args[0] == "config" {
		command, args = []string{"config"}, args[1:]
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
	for _, s := range config.Settings() {
		if from[s.Name] == config.FromFlag {
			_ = s.Set(&now, s.Get(c)) // the value was accepted before
		} else if s.Get(&now) != s.Get(c) {
			from[s.Name] = config.FromRedis
		}
	}

	asRedis := r.env.hasRedisName() || r.commandLine.Given()
	r.volume = volume{fs: r.env.FS, names: r.result, dir: cmp.Or(r.result.Dir, now.DataDir)}
	if from["data-dir"] != config.FromDefault {
		now.DataDir = r.volume.locate(now.DataDir, asRedis)
	} else if asRedis {
		r.volume.dir = "." // Redis's default, in which ./vega-data is already the subdirectory
	}
	if now.InMemory && !c.InMemory {
		now.InMemory = false
		r.staysDurable = now.HasPeers() || r.volume.mayHaveData(now.DataDir)
		now.InMemory = !r.staysDurable
	}
	*c = now
	return nil
}

func (r *redisStart) readFile(path string) ([]byte, error) {
	if path == redisconf.Stdin {
		return io.ReadAll(io.LimitReader(r.env.Stdin, redisconf.MaxBytes))
	}
	return r.env.ReadFile(path)
}

// logNotes logs which of Redis's settings have no effect. It does so at every log level, because many
// start files set loglevel warning.
func (r *redisStart) logNotes(c *config.Server) {
	level := new(slog.LevelVar)
	logger := commandline.NewLogger(r.env.Stderr, c, level)
	level.Set(slog.LevelInfo)
	unneeded := map[string]bool{}
	for _, line := range r.result.Lines {
		switch line.Verdict {
		case redisconf.NotNeeded:
			unneeded[line.Name] = true
		case redisconf.NotPossible:
			logger.Warn("this setting of Redis is ignored", "setting", line.Name, "reason", line.Reason)
			fallthrough
		default:
			delete(unneeded, line.Name) // this line has replaced an earlier one
		}
	}
	if len(unneeded) > 0 {
		logger.Info("these settings of Redis are not needed, and have no effect",
			"settings", strings.Join(slices.Sorted(maps.Keys(unneeded)), " "))
	}
	if r.staysDurable {
		logger.Warn(`the server stays durable despite save "" and appendonly no, `+
			"because it has a peer address or finds VegaDB's data", "data_dir", c.DataDir)
	}
}
