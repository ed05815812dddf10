package script

import "sync/atomic"

// A Control lets another goroutine abort a running script. The zero value is ready to use. A
// Control must not be shared between runs.
type Control struct{ cause atomic.Pointer[error] }

var (
	// ErrKilled is the error of a script that was aborted by SCRIPT KILL.
	ErrKilled error = redisError("Script killed by user with SCRIPT KILL...")
	// ErrFunctionKilled is the error of a function that was aborted by FUNCTION KILL.
	ErrFunctionKilled error = redisError("Script killed by user with FUNCTION KILL...")
)

// redisError is an error whose text must match Redis exactly, because clients compare it.
type redisError string

func (e redisError) Error() string { return string(e) }

// Stop aborts the script with err within the next few instructions. If Stop is called more than
// once, the first error wins.
func (c *Control) Stop(err error) { c.cause.CompareAndSwap(nil, &err) }

// Cause returns the error that was passed to Stop, or nil if Stop has not been called.
func (c *Control) Cause() error {
	if err := c.cause.Load(); err != nil {
		return *err
	}
	return nil
}
