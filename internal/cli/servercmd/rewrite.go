package servercmd

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// errRedisFile is the result of CONFIG REWRITE on a server whose only configuration file is Redis's.
var errRedisFile = errors.New("VegaDB does not rewrite Redis's configuration file: edit it by hand, or " +
	"convert it with vega-server config --from FILE and start the server with --config")

// rewriter returns the function that implements CONFIG REWRITE by saving the current settings to
// the configuration file. It returns nil if the server has no configuration file. start holds the
// settings at startup, and from records where each one came from, such as a flag, the file or the
// default.
//
// Some limits are computed from the available memory at startup if they were not set explicitly
// (see config.Server.FitMemory). These are written to the file only if a client has changed them
// since. Otherwise, a limit that was computed for a 1 GiB container would become an explicit
// setting, and would remain in force after a move to a larger container.
//
// A secret that came from the environment is never saved, because the operator has chosen to keep
// it out of the file. If another secret is saved, the file stops being readable by everyone.
func rewriter(file string, start config.Server, from config.Origins) func(*config.Server) error {
	if file == "" {
		return nil
	}
	file, err := filepath.Abs(file)
	return func(current *config.Server) error {
		if err != nil {
			return err
		}
		// Build the settings to save by applying the runtime changes to the startup settings.
		// Values that were computed at startup are treated as defaults, which keeps them out of the
		// file.
		c := start
		defaults := config.Default()
		for _, s := range config.Settings() {
			var err error
			if from[s.Name] == config.FromDefault && s.Get(&start) != s.Get(&defaults) {
				err = s.Set(&defaults, s.Get(&start))
			}
			if err == nil && s.Runtime && s.Get(current) != s.Get(&start) {
				err = s.Set(&c, s.Get(current))
			}
			if err != nil {
				return err
			}
		}
		// If the file is a symbolic link, replace its target rather than the link.
		path, err := filepath.EvalSymlinks(file)
		if err != nil {
			return err
		}
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if from["memory-limit"] == config.FromDefault && current.HasDefaultMemoryLimit() {
			// The file may set memory-limit to zero to request the computed limit. Preserve that
			// zero.
			c.MemoryLimit = 0
			defaults.MemoryLimit = 0
		}
		inFile := defaults
		if _, err := config.ServerTable().ApplyFile(&inFile, file, old); err != nil {
			return err
		}
		savesSecret, err := withholdSecrets(&c, &start, &inFile, from)
		if err != nil {
			return err
		}
		text, err := config.ServerTable().Rewrite(file, old, defaults, &c)
		if err != nil || string(text) == string(old) {
			return err
		}
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		mode := info.Mode().Perm()
		if savesSecret {
			mode &^= 0o007
		}
		return vfs.ReplaceOSFile(path, text, mode)
	}
}

// withholdSecrets replaces each secret in c that came from the environment with the value that the
// file already has. It reports whether c still has a secret that is new to the file.
func withholdSecrets(c, start, inFile *config.Server, from config.Origins) (savesSecret bool, err error) {
	for _, s := range config.Settings() {
		value := s.Get(c)
		switch {
		case !s.HoldsSecret(c) || value == s.Get(inFile):
		case from[s.Name] == config.FromEnv && value == s.Get(start):
			err = errors.Join(err, s.Set(c, s.Get(inFile)))
		default:
			savesSecret = true
		}
	}
	return savesSecret, err
}
