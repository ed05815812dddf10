package servercmd

import (
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// rewriter returns the function that writes settings into the configuration file, or nil if there
// is no file. The server was started with the settings start, and has computed some that nobody has
// set, such as the limits in fitted (see config.Server.FitContainer). The file gets none of these.
func rewriter(file string, start, fitted config.Server) func(*config.Server) error {
	if file == "" {
		return nil
	}
	file, err := filepath.Abs(file)
	return func(now *config.Server) error {
		if err != nil {
			return err
		}
		c := start
		for _, s := range config.Settings() {
			if s.Runtime && s.Get(now) != s.Get(&fitted) {
				if err := s.Set(&c, s.Get(now)); err != nil {
					return err
				}
			}
		}
		path, err := filepath.EvalSymlinks(file)
		if err != nil {
			return err
		}
		old, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		text, err := config.ServerTable().Rewrite(file, old, &c)
		if err != nil || string(text) == string(old) {
			return err
		}
		info, err := os.Stat(path)
		if err != nil {
			return err
		}
		return vfs.ReplaceOSFile(path, text, info.Mode().Perm())
	}
}
