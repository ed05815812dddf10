package script

import "sync/atomic"

// Control stops a running script from another goroutine. It also decides between a kill and the script's
// first write, so that a script is never stopped halfway through its writes. The zero value is ready; each run
// needs its own.
type Control struct {
	state atomic.Int32
	cause atomic.Pointer[error]
}

const (
	running int32 = iota
	wrote
	killed
)

var (
	// ErrKilled is the error of a script that Kill has stopped.
	ErrKilled error = redisError("Script killed by user with SCRIPT KILL...")
	// ErrFunctionKilled is the same for a function.
	ErrFunctionKilled error = redisError("Script killed by user with FUNCTION KILL...")
	// ErrUnkillable is returned by Kill when the script has written.
	ErrUnkillable error = redisError("Sorry the script already executed write commands against the dataset." +
		" You can either wait the script termination or kill the " +
		"server in a hard way using the SHUTDOWN NOSAVE command.")
)

// redisError has a text of Redis, which clients compare.
type redisError string

func (e redisError) Error() string { return string(e) }

// Kill stops the script with ErrKilled or ErrFunctionKilled, unless it has written.
func (c *Control) Kill(cause error) error {
	if !c.state.CompareAndSwap(running, killed) && c.state.Load() == wrote {
		return ErrUnkillable
	}
	c.Stop(cause)
	return nil
}

// BeginWrite must be called before each write of the script. If it returns false, the script has been killed
// and the write must not be executed.
func (c *Control) BeginWrite() bool {
	return c.state.CompareAndSwap(running, wrote) || c.state.Load() == wrote
}

// Wrote reports whether BeginWrite has allowed a write.
func (c *Control) Wrote() bool { return c.state.Load() == wrote }

// Stop ends the script with an error at one of its next instructions, whether it has written or not. The
// first call decides the error.
func (c *Control) Stop(err error) { c.cause.CompareAndSwap(nil, &err) }

// Cause returns the error with which the script was stopped, or nil.
func (c *Control) Cause() error {
	if err := c.cause.Load(); err != nil {
		return *err
	}
	return nil
}
