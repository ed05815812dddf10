package syserr

import (
	"errors"
	"slices"
	"syscall"
)

// A Condition is a cause of failure that callers handle specially.
type Condition int

// The conditions that [Is] recognizes.
const (
	NoSpace           Condition = iota // the disk is full, or the user's quota is exhausted
	ReadOnly                           // the file system is mounted read-only
	OutOfDescriptors                   // the process or the system has too many open files
	AddressInUse                       // another socket is bound to the address
	ConnectionRefused                  // nothing is listening at the address
	ConnectionReset                    // the peer has aborted the connection
	BrokenPipe                         // the reader has closed its end of a pipe
)

var posixErrors = map[Condition][]syscall.Errno{
	NoSpace:           {syscall.ENOSPC, syscall.EDQUOT},
	ReadOnly:          {syscall.EROFS},
	OutOfDescriptors:  {syscall.EMFILE, syscall.ENFILE},
	AddressInUse:      {syscall.EADDRINUSE},
	ConnectionRefused: {syscall.ECONNREFUSED},
	ConnectionReset:   {syscall.ECONNRESET},
	BrokenPipe:        {syscall.EPIPE},
}

// Is reports whether err, or any error that it wraps, indicates condition c.
func Is(err error, c Condition) bool {
	if err == nil {
		return false
	}
	matches := func(errno syscall.Errno) bool { return errors.Is(err, errno) }
	return slices.ContainsFunc(posixErrors[c], matches) || slices.ContainsFunc(nativeErrors[c], matches)
}
