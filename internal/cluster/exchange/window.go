package exchange

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Window is the period in which a script or transaction must take effect, because none of the keys
// that it has seen expires within it. It precedes the body of a PrepareWithin or ConfirmWithin
// request. See "Expiry" in package optimistic.
type Window struct {
	// From and Until are the first and last time in the window, in Unix milliseconds.
	From, Until int64
	// Wait is the longest time for which the leader waits for its clock to reach From.
	Wait time.Duration
}

// ErrWindowClosed is a leader's reply to a request that arrived after the end of its Window. It is
// shared and must not be modified.
var ErrWindowClosed = wire.NewError(wire.ConditionFailed, "a key expired before the request arrived")

// IsZero reports whether w stands for a request that may take effect at any time.
func (w Window) IsZero() bool { return w == Window{} }

// Append appends the encoding of w to out.
func (w Window) Append(out Writer) Writer {
	out.Number(uint64(w.From))
	out.Number(uint64(w.Until))
	out.Int(int(w.Wait.Milliseconds()))
	return out
}

// ReadWindow decodes a Window.
func ReadWindow(in *Reader) Window {
	return Window{From: int64(in.Number()), Until: int64(in.Number()), Wait: time.Duration(in.Int()) * time.Millisecond}
}
