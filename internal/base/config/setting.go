package config

import (
	"fmt"
	"strings"
)

// SettingOf defines one setting, and is one row of a Table. T is the struct that stores the values,
// either Server or Router. The flag, environment variable, file key, --help entry, documentation
// and CONFIG GET/SET support for the setting are all derived from this definition.
type SettingOf[T any] struct {
	Name    string // flag name and configuration file key
	Redis   string // equivalent Redis name, if any
	Group   string // heading in --help and in the documentation
	Help    string // one-line description, without a final period
	Detail  string // optional extra sentences for the documentation
	Example string // a non-default value, used in docs and tests
	Runtime bool   // whether CONFIG SET can change the setting

	value value // used only by group, to implement bind
	// bind returns an accessor for the field of its argument that stores this setting.
	bind func(*T) value
}

// group returns the rows built by rowsOf, assigned to the given heading.
//
// rowsOf must return rows whose values point at fields of its argument. A row has to work with any
// instance of T, however, so group gives each row a bind function. That function calls rowsOf again
// with the instance to read or modify, and returns the value of the row at the same index.
func group[T any](heading string, rowsOf func(*T) []*SettingOf[T]) []*SettingOf[T] {
	rows := rowsOf(new(T))
	for i, row := range rows {
		row.Group = heading
		row.bind = func(c *T) value { return rowsOf(c)[i].value }
	}
	return rows
}

// Setting defines one server setting.
type Setting = SettingOf[Server]

// EnvPrefix is the prefix of vega-server's environment variables.
const EnvPrefix = "VEGA_"

// Type returns the type name shown in --help, such as "size" or "duration".
func (s *SettingOf[T]) Type() string { return s.bind(new(T)).Type() }

// Get returns the setting's value in c, in canonical form. Passing the result to Set restores the
// same value.
func (s *SettingOf[T]) Get(c *T) string { return s.bind(c).String() }

// HoldsSecret reports whether the setting's value in c is a password, or a URL that may contain one.
func (s *SettingOf[T]) HoldsSecret(c *T) bool {
	value := s.Get(c)
	if _, isPassword := s.bind(c).(passwordValue); isPassword {
		return value != ""
	}
	return strings.Contains(value, "://") && strings.ContainsAny(value, "@?")
}

// Set parses text and stores the value in c. If text is invalid, c is left unchanged and the error
// names the setting and the values it accepts. Set does not check for conflicts with other
// settings, which is the job of Validate.
func (s *SettingOf[T]) Set(c *T, text string) error {
	if err := s.bind(c).Set(text); err != nil {
		return &ValueError{Setting: s.Name, Err: err}
	}
	return nil
}

// ValueError reports an invalid value for a setting.
type ValueError struct {
	Setting string
	Err     error
}

func (e *ValueError) Error() string { return e.Setting + ": " + e.Err.Error() }
func (e *ValueError) Unwrap() error { return e.Err }

// invalid returns a *ValueError with a formatted message.
func invalid(setting, format string, args ...any) error {
	return &ValueError{setting, fmt.Errorf(format, args...)}
}

// Lookup returns the server setting with the given name or Redis name, ignoring case. It returns
// nil if there is no such setting.
func Lookup(name string) *Setting {
	name = strings.ToLower(name)
	for _, s := range Settings() {
		if s.Name == name || (s.Redis != "" && s.Redis == name) {
			return s
		}
	}
	return nil
}
