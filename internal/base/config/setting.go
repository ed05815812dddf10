package config

import (
	"fmt"
	"strings"
)

// SettingOf is the definition of one setting: one row in the table of a program whose settings have the
// type T. Flags, environment variables, file keys, --help, the documentation and CONFIG GET/SET are all
// generated from it.
type SettingOf[T any] struct {
	Name    string // flag (--name) and key in the file
	Redis   string // second name for CONFIG GET/SET; empty: none
	Group   string // heading in --help and in the documentation
	Help    string // one line, no full stop
	Detail  string // further sentences for the documentation; may be empty
	Example string // a value that is not the default, used in docs and tests
	Runtime bool   // CONFIG SET may change it while the program runs

	value value // only for group
	bind  func(*T) value
}

// group puts rows under a heading. rowsOf returns them with values that point into its argument.
func group[T any](heading string, rowsOf func(*T) []*SettingOf[T]) []*SettingOf[T] {
	rows := rowsOf(new(T))
	for i, row := range rows {
		row.Group = heading
		row.bind = func(c *T) value { return rowsOf(c)[i].value }
	}
	return rows
}

// Setting is a row of the server's table.
type Setting = SettingOf[Server]

// EnvPrefix is the prefix of the environment variables for settings of the server.
const EnvPrefix = "VEGA_"

// Type returns the type of the value as shown in --help: size, duration, text…
func (s *SettingOf[T]) Type() string { return s.bind(new(T)).Type() }

// Get returns the setting's value in c in its canonical form. Set converts it back to the same value.
func (s *SettingOf[T]) Get(c *T) string { return s.bind(c).String() }

// Set parses text and stores the value in c. After an error c is unchanged; the error names the setting and
// the accepted values. Set does not check combinations of settings: Validate does.
func (s *SettingOf[T]) Set(c *T, text string) error {
	if err := s.bind(c).Set(text); err != nil {
		return &ValueError{Setting: s.Name, Err: err}
	}
	return nil
}

// ValueError means that a setting does not accept a value.
type ValueError struct {
	Setting string
	Err     error
}

func (e *ValueError) Error() string { return e.Setting + ": " + e.Err.Error() }
func (e *ValueError) Unwrap() error { return e.Err }

// invalid returns a *ValueError.
func invalid(setting, format string, args ...any) error {
	return &ValueError{setting, fmt.Errorf(format, args...)}
}

// Lookup finds a setting of the server by its name or its Redis name, in upper or lower case. It returns
// nil if there is none.
func Lookup(name string) *Setting {
	name = strings.ToLower(name)
	for _, s := range Settings() {
		if s.Name == name || (s.Redis != "" && s.Redis == name) {
			return s
		}
	}
	return nil
}
