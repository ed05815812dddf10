//go:build !linux

package timerslack

// Raise does nothing, because only Linux has timer slack.
func Raise() {}
