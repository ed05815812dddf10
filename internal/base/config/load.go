package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/textfile"
)

// Origin identifies where a setting's value came from.
type Origin string

// The origins, from lowest to highest precedence.
const (
	FromDefault Origin = "default"
	FromFile    Origin = "file"
	FromEnv     Origin = "environment"
	FromRedis   Origin = "redis.conf or a flag of Redis"
	FromFlag    Origin = "flag"
)

// Origins maps the name of each setting to the source of its value.
type Origins map[string]Origin

// FileFlag is the name of the flag that specifies the configuration file. The corresponding
// environment variable is VEGA_CONFIG. It is not a setting, so one file cannot refer to another.
const FileFlag = "config"

// AddFlags registers --config and a flag for every setting. After the flags have been parsed, call
// Resolve to obtain the values.
func (t *Table[T]) AddFlags(flags *pflag.FlagSet) {
	flags.String(FileFlag, "", "Path of a TOML configuration file")
	defaults := t.defaults()
	for _, s := range t.Rows {
		v := s.bind(&defaults)
		f := flags.VarPF(v, s.Name, "", s.Help)
		if v.Type() == "bool" {
			// Allow --name as shorthand for --name=true.
			f.NoOptDefVal = "true"
		}
	}
	t.addRedisFlags(flags)
}

// Resolve computes the settings from the defaults, the configuration file, the environment and the
// flags, in increasing order of precedence. It also returns the origin of each value.
//
// The flags must have been registered with AddFlags and then parsed. The env slice has the same
// format as os.Environ. A configuration file is read only if --config or VEGA_CONFIG names one.
func (t *Table[T]) Resolve(
	flags *pflag.FlagSet, env []string, readFile func(string) ([]byte, error),
) (zero T, _ Origins, _ error) {
	c := t.defaults()
	origins := Origins{}
	for _, s := range t.Rows {
		origins[s.Name] = FromDefault
	}

	vars, path, err := t.readEnv(flags, env)
	if err != nil {
		return zero, nil, err
	}
	if path != "" {
		data, err := readFile(path)
		if err != nil {
			return zero, nil, fmt.Errorf("cannot read the configuration file: %w", err)
		}
		keys, err := t.ApplyFile(&c, path, data)
		if err != nil {
			return zero, nil, err
		}
		for _, k := range keys {
			origins[k] = FromFile
		}
	}
	for _, s := range t.Rows {
		if text, ok := vars[t.envVar(s.Name)]; ok {
			if err := s.bind(&c).Set(text); err != nil {
				return zero, nil, fmt.Errorf("%s: %w", t.envVar(s.Name), err)
			}
			origins[s.Name] = FromEnv
		}
		if f := flags.Lookup(s.Name); f != nil && f.Changed {
			if err := s.bind(&c).Set(f.Value.String()); err != nil {
				return zero, nil, fmt.Errorf("--%s: %w", s.Name, err)
			}
			origins[s.Name] = FromFlag
		}
	}
	err = t.applyBindAndPort(flags, &c, origins)
	if err == nil && t.Adjust != nil {
		err = t.Adjust(&c, origins)
	}
	if err == nil {
		err = t.validate(&c)
	}
	if err != nil {
		return zero, nil, err
	}
	return c, origins, nil
}

// FilePath returns the path of the configuration file that Resolve read, or "" if there is none.
func (t *Table[T]) FilePath(flags *pflag.FlagSet, env []string) string {
	_, path, _ := t.readEnv(flags, env) // Resolve has already reported any error
	return path
}

// readEnv extracts this binary's variables from env, skipping those meant for other programs. It
// also returns the path of the configuration file, for which the flag takes precedence over the
// variable.
//
// An unknown variable with this binary's prefix is an error. If it were ignored, a typo in the name
// of a limit would silently leave the server running without that limit.
func (t *Table[T]) readEnv(flags *pflag.FlagSet, env []string) (vars map[string]string, file string, err error) {
	known := map[string]bool{}
	for _, s := range t.Rows {
		known[t.envVar(s.Name)] = true
	}
	vars = map[string]string{}
	for _, e := range env {
		name, text, ok := strings.Cut(e, "=")
		switch {
		// Variables without this binary's prefix are ignored.
		case !ok || !strings.HasPrefix(name, t.EnvPrefix):
		case name == t.envVar(FileFlag):
			if err := textfile.CheckValue(text); err != nil {
				return nil, "", fmt.Errorf("%s %w", name, err)
			}
			file = text
		case name == EnvPrefix+"ADDR" && strings.Contains(text, ","):
			// A server has only one address, so a list of addresses must be meant for vega-client.
		case known[name]:
			vars[name] = text
		case !t.isForeignEnv(name):
			return nil, "", fmt.Errorf("unknown environment variable %s%s",
				name, t.suggestion(name, t.envVar, t.envVar(FileFlag)))
		}
	}
	if flags.Changed(FileFlag) {
		file = flags.Lookup(FileFlag).Value.String()
	}
	return vars, file, nil
}

// isForeignEnv reports whether a variable that has this binary's prefix is meant for another
// program. It may be a vega-client or vega-router setting. It may also be one of the variables that
// Kubernetes sets in every container when a service's name starts with "vega", such as
// VEGA_SERVICE_HOST, VEGA_PORT, VEGA_PORT_8342_TCP_ADDR or VEGA_DB_SERVICE_PORT.
func (t *Table[T]) isForeignEnv(name string) bool {
	if slices.Contains(clientVariables, strings.TrimPrefix(name, EnvPrefix)) {
		return true
	}
	if t.EnvPrefix != RouterEnvPrefix && strings.HasPrefix(name, RouterEnvPrefix) {
		return true
	}
	return strings.Contains(name, "_SERVICE_HOST") || strings.Contains(name, "_SERVICE_PORT") ||
		strings.HasSuffix(name, "_PORT") || strings.Contains(name, "_PORT_")
}

// FlagError converts a pflag parsing error to a single-line message in the style of this package's
// other errors.
func (t *Table[T]) FlagError(err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) {
		name := unknown.GetSpecifiedName()
		if short := unknown.GetSpecifiedShortnames(); short != "" {
			return fmt.Errorf("unknown flag -%s in -%s (see --help)", name, short)
		}
		hint := t.suggestion(name, asWritten, FileFlag, "bind", "port", "help")
		hint = strings.Replace(hint, `"`, `"--`, 1) // quote the flag as the user must type it
		return fmt.Errorf("unknown flag --%s%s", name, cmp.Or(hint, " (see --help)"))
	}
	var bad *pflag.InvalidValueError
	if errors.As(err, &bad) {
		return fmt.Errorf("--%s: %w", bad.GetFlag().Name, bad.Unwrap())
	}
	var missing *pflag.ValueRequiredError
	if errors.As(err, &missing) {
		return fmt.Errorf("--%s needs a value", missing.GetFlag().Name)
	}
	return err
}

// clientVariables lists the environment variables, without their prefix, that only vega-client
// reads. An administrator may have set them in the shell or container that also runs the server.
var clientVariables = []string{
	"USER", "PASSWORD", "PASSWORD_FILE", "TLS", "TLS_CA", "TLS_SERVER_NAME", "TIMEOUT", "CONTEXT", "CLIENT_CONFIG",
}
