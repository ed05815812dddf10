package script

import "sync/atomic"

// Control stops a running script from another goroutine. The zero value is ready; each run needs its own.
type Control struct{ cause atomic.Pointer[error] }

var (
	// ErrKilled is the error of a script that SCRIPT KILL has stopped.
	ErrKilled error = redisError("Script killed by user with SCRIPT KILL...")
	// ErrFunctionKilled is the same for a function.
	ErrFunctionKilled error = redisError("Script killed by user with FUNCTION KILL...")
)

// redisError has a text of Redis, which clients compare.
type redisError string

func (e redisError) Error() string { return string(e) }

// Stop ends the script with an error at one of its next instructions. The first call decides the error.
func (c *Control) Stop(err error) { c.cause.CompareAndSwap(nil, &err) }

// Cause returns the error with which the script was stopped, or nil.
func (c *Control) Cause() error {
	if err := c.cause.Load(); err != nil {
		return *err
	}
	return nil
}
