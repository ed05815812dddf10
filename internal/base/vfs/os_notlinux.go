//go:build !linux

package vfs

import "os"

// syncData makes the contents of f durable. It uses the standard library's Sync, which on macOS
// also flushes the drive's cache.
func syncData(f *os.File) error { return f.Sync() }

// bypassCache returns f unchanged, because direct I/O is implemented only on Linux.
func bypassCache(f *os.File) randomAccess { return f }
