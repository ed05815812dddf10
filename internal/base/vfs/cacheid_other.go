//go:build !linux && !darwin

package vfs

// CacheID implements [FS]. On Linux and macOS, the ID lets a restarted process tell whether the
// page cache, and with it any unsynced writes, has survived. That is not implemented on this
// platform, so CacheID returns "", meaning unknown.
func (osFS) CacheID(string) string { return "" }
