package config

import "log/slog"

// SlogLevel converts a log-level value to a slog.Level. It returns slog.LevelInfo for an unknown
// value.
func SlogLevel(name string) slog.Level {
	level := slog.LevelInfo
	_ = level.UnmarshalText([]byte(name)) // leaves level unchanged on error
	return level
}
