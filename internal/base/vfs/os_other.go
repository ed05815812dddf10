//go:build !unix && !windows

package vfs

import (
	"errors"
	"os"
)

// lockFile always fails on this platform, because without file locks two servers could use the same
// directory.
func lockFile(*os.File) error { return errors.ErrUnsupported }

func unlockFile(*os.File) error { return errors.ErrUnsupported }

// syncDir does nothing. It exists so that the package compiles on platforms such as WebAssembly.
func syncDir(string) error { return nil }
