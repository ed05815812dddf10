//go:build unix && !linux

package clustertest

import "syscall"

// dieWithParent returns nil, because the parent death signal is used only on Linux.
func dieWithParent() *syscall.SysProcAttr { return nil }
