//go:build !windows

package vfs

import "os"

// These operations need special care only on Windows (see os_windows.go).

func openOnce(name string, flag int) (*os.File, error) { return os.OpenFile(name, flag, filePerm) }

func remove(name string) error { return os.Remove(name) }

func rename(oldname, newname string) error { return os.Rename(oldname, newname) }
