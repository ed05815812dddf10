// Package syserr classifies the errors that the operating system returns.
//
// Portable code must not compare an error with a constant such as syscall.ENOSPC. The comparison
// compiles on Windows, but is never true there, because Windows has its own error numbers and Go
// does not translate them. Ask for the condition instead:
//
//	if syserr.Is(err, syserr.NoSpace) { … }
//
// The POSIX numbers are recognized on every platform, because the in-memory file system and the
// simulated network return them.
package syserr
