//go:build !linux && !darwin

package vfs

func (osFS) CacheID(string) string { return "" }
