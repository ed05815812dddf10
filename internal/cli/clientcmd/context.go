package clientcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// connectionFlags lists the flags that can also be set by an environment variable (such as
// VEGA_TLS_CA for --tls-ca) or by a context in the settings file. A flag overrides the variable,
// which in turn overrides the context.
var connectionFlags = []string{
	"addr", "user", "password-file", "tls", "tls-ca", "tls-cert", "tls-key", "tls-server-name", "timeout",
}

// settingsFile is the client's TOML settings file. It defines contexts, which are named sets of
// connection flags, one for each cluster:
//
//	context = "test"             # used when --context is not given
//
//	[contexts.test]
//	addr = "10.0.0.1:8342,10.0.0.2:8342"
//	tls-ca = "test-ca.crt"       # relative to the settings file
type settingsFile struct {
	path     string
	Context  string                               `toml:"context"`
	Contexts map[string]map[string]config.Literal `toml:"contexts"`
}

// fillConnection fills in the connection flags that were not given on the command line, using the
// environment and the selected context.
func (s *session) fillConnection(flags *pflag.FlagSet) error {
	if err := s.conn.applyURL(flags); err != nil {
		return err
	}
	context, err := s.context(flags)
	if err != nil {
		return err
	}
	for _, name := range connectionFlags {
		variable := "VEGA_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		value := s.Getenv(variable)
		source := variable
		switch {
		case flags.Changed(name):
			continue
		case name == "password-file" && s.Getenv("VEGA_PASSWORD") != "":
			// Like VEGA_PASSWORD_FILE, VEGA_PASSWORD takes precedence over the context.
			continue
		case value == "":
			value = context[name]
			source = "the context's " + name
		}
		if value == "" {
			continue
		}
		if err := textfile.CheckValue(value); err != nil {
			return usagef("%s %v", source, err)
		}
		if err := flags.Set(name, value); err != nil {
			return usagef("%s: %v", source, err)
		}
	}
	return s.applyAddressFlags()
}

// context returns the settings of the context selected by --context, VEGA_CONTEXT or the settings
// file, keyed by flag name. Relative paths are resolved against the file's directory. It returns
// nil if no context is selected.
func (s *session) context(flags *pflag.FlagSet) (map[string]string, error) {
	chosen := cmp.Or(flags.Lookup("context").Value.String(), s.Getenv("VEGA_CONTEXT"))
	file, err := s.readSettings()
	if errors.Is(err, fs.ErrNotExist) && chosen == "" {
		return nil, nil
	}
	if err != nil {
		return nil, usagef("read the client settings: %v", err)
	}
	name := cmp.Or(chosen, file.Context)
	if name == "" {
		return nil, nil
	}
	context, ok := file.Contexts[name]
	if !ok {
		return nil, usagef("%s has no context %q; available contexts: %s",
			file.path, name, strings.Join(slices.Sorted(maps.Keys(file.Contexts)), ", "))
	}
	settings := map[string]string{}
	for key, value := range context {
		if !slices.Contains(connectionFlags, key) {
			return nil, usagef("%s, context %s: unknown setting %q; valid settings: %s",
				file.path, name, key, strings.Join(connectionFlags, ", "))
		}
		settings[key] = value.Text
		isFile := strings.HasSuffix(key, "-file") || key == "tls-ca" || key == "tls-cert" || key == "tls-key"
		if isFile && !filepath.IsAbs(settings[key]) {
			settings[key] = filepath.Join(filepath.Dir(file.path), settings[key])
		}
	}
	if flags.Changed("user") || s.Getenv("VEGA_USER") != "" {
		delete(settings, "password-file") // the context's password belongs to a different user
	}
	return settings, nil
}

// readSettings reads the file named by VEGA_CLIENT_CONFIG or, by default, vegadb/client.toml in the
// user's configuration directory.
func (s *session) readSettings() (*settingsFile, error) {
	path := s.Getenv("VEGA_CLIENT_CONFIG")
	if err := textfile.CheckValue(path); err != nil {
		return nil, fmt.Errorf("VEGA_CLIENT_CONFIG %w", err)
	}
	if path == "" {
		dir := s.Getenv("XDG_CONFIG_HOME")
		if home := s.Getenv("HOME"); dir == "" && home != "" {
			dir = filepath.Join(home, ".config")
		}
		if dir == "" {
			return nil, fs.ErrNotExist
		}
		path = filepath.Join(dir, "vegadb", "client.toml")
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file := &settingsFile{path: path}
	if err := config.DecodeTOML(content, file); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return file, nil
}
