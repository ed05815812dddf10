package command

// Checkpoint lets the engine pause or abort a long-running command. Commands do not interact with
// it directly. They report their work to Call.AddWork in steps, where one step is roughly one
// element visited, and AddWork calls the Checkpoint periodically. See docs/design/engine.md.
type Checkpoint interface {
	// MayContinue is called whenever at least CheckpointSteps steps have accumulated, and is passed
	// their number. It may block. If it returns false, the command is rejected with ErrWorkLimit,
	// and a read is aborted immediately. A write may already have made changes by then, so a
	// Checkpoint may be used with a write only if it runs on copies of its keys.
	MayContinue(steps int) bool
}

// CheckpointSteps is the number of steps between two calls to a Checkpoint. It corresponds to at
// most about a millisecond of work.
const CheckpointSteps = 10_000

// KeysPerLock is the number of keys that a reading or waiting request may open, copy or register
// while it holds a lock that writers need. This also corresponds to at most about a millisecond.
const KeysPerLock = 256

// SetCheckpoint sets the Checkpoint for subsequent commands, or removes it if cp is nil. Steps
// accumulate across those commands.
func (c *Call) SetCheckpoint(cp Checkpoint) { c.checkpoint, c.unchecked = cp, 0 }

// SetCheckpoint calls Call.SetCheckpoint for the writes in subsequent entries.
func (a *Applier) SetCheckpoint(cp Checkpoint) { a.call.SetCheckpoint(cp) }

// abortedRead is the panic value that check uses to abort a read; see recoverAbortedRead. If check
// returned an error instead, every loop in every data type would have to test for it, and a loop
// that did not would keep holding its locks.
type abortedRead struct{}

// check calls the Checkpoint, if there is one, and rejects the command if it may not continue.
func (c *Call) check() {
	steps := c.unchecked
	c.unchecked = 0
	if c.checkpoint == nil || c.checkpoint.MayContinue(steps) {
		return
	}
	c.rejection = ErrWorkLimit
	// Only a read, which has no log index, can safely be aborted partway through.
	if c.index == 0 {
		panic(abortedRead{})
	}
}

// doRead calls Spec.Do for a read, and recovers if the read is aborted by check.
func (c *Call) doRead() {
	defer c.recoverAbortedRead()
	if c.spec.LastKey == 1 && !c.spec.ShortRead { // each argument may be a lookup, as in HMGET
		c.AddWork(len(c.Args))
	}
	c.spec.Do(c)
}

// recoverAbortedRead stops the panic with which check aborts a read. Every function that runs a
// command's code without a log index must defer it.
func (c *Call) recoverAbortedRead() {
	// check sets the rejection before it panics. Without one, any panic is a bug and must propagate.
	if c.rejection == nil {
		return
	}
	if cause := recover(); cause != nil && cause != (abortedRead{}) {
		panic(cause)
	}
	clear(c.Buffers[:]) // the aborted command may have left them in an inconsistent state
}
