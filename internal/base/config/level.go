package config

import "log/slog"

// SlogLevel converts a log-level value to a slog.Level. It returns slog.LevelInfo for an unknown
// value.
func SlogLevel(word string) slog.Level {
	level := slog.LevelInfo
	_ = level.UnmarshalText([]byte(word)) // leaves level unchanged on error
	return level
}
