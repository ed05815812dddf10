package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Origin is the source of a value.
type Origin string

// The origins in ascending precedence: each overrides those before it.
const (
	FromDefault Origin = "default"
	FromFile    Origin = "file"
	FromEnv     Origin = "environment"
	FromRedis   Origin = "redis.conf or a flag of Redis"
	FromFlag    Origin = "flag"
)

// Origins maps the name of each setting to the source of its value.
type Origins map[string]Origin

// FileFlag is the flag (and, in upper case, the environment variable) with the path of the configuration
// file. It is not a setting, so a file cannot refer to another file.
const FileFlag = "config"

// AddFlags registers a flag for every setting, and --config. Resolve reads the values later.
func (t *Table[T]) AddFlags(flags *pflag.FlagSet) {
	flags.String(FileFlag, "", "TOML file of settings")
	shown := t.defaults()
	for _, s := range t.Rows {
		v := s.bind(&shown)
		f := flags.VarPF(v, s.Name, "", s.Help)
		if v.Type() == "bool" {
			f.NoOptDefVal = "true"
		}
	}
	t.addRedisFlags(flags)
}

// Resolve computes the settings from defaults, file, environment and flags; each overrides the one before it.
// It also returns the source of each value. The caller has registered flags with AddFlags, and parsed them.
// env has the form of os.Environ. The path of the file comes from --config or VEGA_CONFIG; without them no
// file is read.
func (t *Table[T]) Resolve(
	flags *pflag.FlagSet, env []string, readFile func(string) ([]byte, error),
) (none T, _ Origins, _ error) {
	c := t.defaults()
	from := Origins{}
	for _, s := range t.Rows {
		from[s.Name] = FromDefault
	}

	vars, path, err := t.readEnv(flags, env)
	if err != nil {
		return none, nil, err
	}
	if path != "" {
		data, err := readFile(path)
		if err != nil {
			return none, nil, fmt.Errorf("cannot read the configuration file: %w", err)
		}
		keys, err := t.ApplyFile(&c, path, data)
		if err != nil {
			return none, nil, err
		}
		for _, k := range keys {
			from[k] = FromFile
		}
	}
	for _, s := range t.Rows {
		if text, ok := vars[t.variable(s.Name)]; ok {
			if err := s.bind(&c).Set(text); err != nil {
				return none, nil, fmt.Errorf("%s: %w", t.variable(s.Name), err)
			}
			from[s.Name] = FromEnv
		}
		if f := flags.Lookup(s.Name); f != nil && f.Changed {
			if err := s.bind(&c).Set(f.Value.String()); err != nil {
				return none, nil, fmt.Errorf("--%s: %w", s.Name, err)
			}
			from[s.Name] = FromFlag
		}
	}
	err = t.applyBindAndPort(flags, &c, from)
	if err == nil && t.Adjust != nil {
		err = t.Adjust(&c, from)
	}
	if err == nil {
		err = t.validate(&c)
	}
	if err != nil {
		return none, nil, err
	}
	return c, from, nil
}

// FilePath returns the path of the configuration file that Resolve has read; "": none.
func (t *Table[T]) FilePath(flags *pflag.FlagSet, env []string) string {
	_, path, _ := t.readEnv(flags, env) // Resolve has reported the error
	return path
}

// readEnv selects the program's variables from env. An unknown variable with the program's prefix is an
// error: if a misspelled limit were ignored, the server would run without that limit. Variables of other
// programs are skipped. file is the path of the configuration file, for which a flag overrides the variable.
func (t *Table[T]) readEnv(flags *pflag.FlagSet, env []string) (vars map[string]string, file string, err error) {
	known := map[string]bool{}
	for _, s := range t.Rows {
		known[t.variable(s.Name)] = true
	}
	vars = map[string]string{}
	for _, e := range env {
		name, text, ok := strings.Cut(e, "=")
		switch {
		case !ok || !strings.HasPrefix(name, t.EnvPrefix):
		case name == t.variable(FileFlag):
			file = text
		case name == EnvPrefix+"ADDR" && strings.Contains(text, ","):
			// A list of nodes is meant for vega-client: a server has one address.
		case known[name]:
			vars[name] = text
		case !t.foreignEnv(name):
			return nil, "", fmt.Errorf("unknown environment variable %s%s",
				name, t.suggestion(name, t.variable, t.variable(FileFlag)))
		}
	}
	if flags.Changed(FileFlag) {
		file = flags.Lookup(FileFlag).Value.String()
	}
	return vars, file, nil
}

// foreignEnv reports whether a variable has the program's prefix but belongs to another program: the settings
// of vega-client, the settings of vega-router, or the variables that Kubernetes sets in every container
// when a service has a name that starts with "vega" (VEGA_SERVICE_HOST, VEGA_PORT, VEGA_PORT_8342_TCP_ADDR,
// VEGA_DB_SERVICE_PORT).
func (t *Table[T]) foreignEnv(name string) bool {
	if slices.Contains(clientVariables, strings.TrimPrefix(name, EnvPrefix)) {
		return true
	}
	if t.EnvPrefix != RouterEnvPrefix && strings.HasPrefix(name, RouterEnvPrefix) {
		return true
	}
	return strings.Contains(name, "_SERVICE_HOST") || strings.Contains(name, "_SERVICE_PORT") ||
		strings.HasSuffix(name, "_PORT") || strings.Contains(name, "_PORT_")
}

// FlagError converts an error of pflag to one line in the style of this package.
func (t *Table[T]) FlagError(err error) error {
	var unknown *pflag.NotExistError
	if errors.As(err, &unknown) {
		name := unknown.GetSpecifiedName()
		if short := unknown.GetSpecifiedShortnames(); short != "" {
			return fmt.Errorf("unknown flag -%s in -%s (see --help)", name, short)
		}
		hint := t.suggestion(name, asWritten, FileFlag, "bind", "port", "help")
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

// clientVariables are the settings of vega-client that the server does not have. An administrator
// may have set them in the same shell or container.
var clientVariables = []string{
	"USER", "PASSWORD", "PASSWORD_FILE", "TLS", "TLS_CA", "TLS_SERVER_NAME", "TIMEOUT", "CONTEXT", "CLIENT_CONFIG",
}
