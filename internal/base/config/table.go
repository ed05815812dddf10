package config

import (
	"slices"
	"strings"
)

// Table describes all the settings of one binary, with one row per setting. Flag parsing,
// environment variables, the configuration file and the help text are all driven by the table. T is
// the struct that stores the values, either Server or Router.
type Table[T any] struct {
	Program   string   // name of the binary, such as "vega-server"
	EnvPrefix string   // environment variable prefix, such as "VEGA_"
	Main      []string // names of the most important settings, which are listed first
	Groups    []string
	Rows      []*SettingOf[T]
	// Adjust, if not nil, is called by Resolve after it has read all sources and before it
	// validates the result. It may modify the settings.
	Adjust func(*T, Origins) error

	defaults func() T
	validate func(*T) error
}

// ServerTable returns the settings table for vega-server.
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

// SkipValidation makes Resolve accept settings that are inconsistent or incomplete. It is meant for
// commands that see only some of a running process's settings.
func (t *Table[T]) SkipValidation() { t.validate = func(*T) error { return nil } }

// envVar returns the environment variable that corresponds to a flag, such as VEGA_MEMORY_LIMIT for
// memory-limit.
func (t *Table[T]) envVar(name string) string {
	return t.EnvPrefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// row returns the setting with the given name, or nil if there is none.
func (t *Table[T]) row(name string) *SettingOf[T] {
	for _, s := range t.Rows {
		if s.Name == name {
			return s
		}
	}
	return nil
}

// Differing returns the settings whose values differ between a and b.
func (t *Table[T]) Differing(a, b *T) []*SettingOf[T] {
	return slices.DeleteFunc(slices.Clone(t.Rows), func(s *SettingOf[T]) bool { return s.Get(a) == s.Get(b) })
}

// checkRows checks that each setting is within its valid range.
func (t *Table[T]) checkRows(c *T) error {
	for _, s := range t.Rows {
		if err := s.bind(c).check(); err != nil {
			return &ValueError{Setting: s.Name, Err: err}
		}
	}
	return nil
}
