//go:build unix && !linux

package clustertest

import "syscall"

// dieWithParent returns the attributes for a child process. On Linux they make the kernel kill the
// child when its parent exits. On other systems there are none, so a server can outlive a test
// binary that crashes.
func dieWithParent() *syscall.SysProcAttr { return nil }
