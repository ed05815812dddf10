package clustertest

import "syscall"

// dieWithParent returns process attributes that make the kernel kill a child when its parent exits.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
