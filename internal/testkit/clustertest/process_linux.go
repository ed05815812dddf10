package clustertest

import "syscall"

// dieWithParent returns process attributes that make the kernel kill a child when its parent exits.
// This keeps servers from outliving a test binary that crashes before its cleanup runs.
//
// Linux sends the signal as soon as the thread that started the child exits, so the caller must
// keep that thread alive for as long as the child runs.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
