package config

import (
	"slices"
	"strings"
)

// Table contains the settings of one program, and the program's names in texts about them.
type Table[T any] struct {
	Program   string   // "vega-server"
	EnvPrefix string   // of its environment variables: "VEGA_"
	Main      []string // names of the settings that matter most; they come before the groups
	Groups    []string
	Rows      []*SettingOf[T]
	// Adjust may change the settings after Resolve has read all sources, and before it validates them. nil: none.
	Adjust func(*T, Origins) error

	defaults func() T
	validate func(*T) error
}

// ServerTable returns the table of vega-server.
func ServerTable() *Table[Server] {
	return &Table[Server]{
		Program: "vega-server", EnvPrefix: EnvPrefix, Rows: Settings(),
		Groups: []string{groupListen, groupData, groupCluster, groupLog, groupSecurity, groupLimits, groupProcess},
		Main: []string{
			"addr", "data-dir", "memory-limit", "eviction", "fsync",
			"requirepass", "users-file", "peer-addr", "join", "cluster-secret-file",
		},
		defaults: Default, validate: (*Server).Validate,
	}
}

// SkipValidation makes Resolve accept settings that contradict each other or are incomplete. It is for
// a command that sees only a part of the settings of a running program.
func (t *Table[T]) SkipValidation() { t.validate = func(*T) error { return nil } }

// variable returns the environment variable for the name of a flag, for example VEGA_MEMORY_LIMIT.
func (t *Table[T]) variable(name string) string {
	return t.EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// row returns the setting with a name, or nil.
func (t *Table[T]) row(name string) *SettingOf[T] {
	for _, s := range t.Rows {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// Differing returns the settings whose values in a and b differ.
func (t *Table[T]) Differing(a, b *T) []*SettingOf[T] {
	return slices.DeleteFunc(slices.Clone(t.Rows), func(s *SettingOf[T]) bool { return s.Get(a) == s.Get(b) })
}

// checkRows checks the limits of each setting.
func (t *Table[T]) checkRows(c *T) error {
	for _, s := range t.Rows {
		if err := s.bind(c).check(); err != nil {
			return &ValueError{Setting: s.Name, Err: err}
		}
	}
	return nil
}
