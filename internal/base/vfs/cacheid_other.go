//go:build !linux && !darwin

package vfs

// CacheID implements [FS]. It returns "", meaning unknown, on this platform.
func (osFS) CacheID(string) string { return "" }
