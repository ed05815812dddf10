package config

import "log/slog"

// SlogLevel returns the slog level for a value of log-level.
func SlogLevel(word string) slog.Level {
	level := slog.LevelInfo
	_ = level.UnmarshalText([]byte(word)) // after an error it is unchanged
	return level
}
