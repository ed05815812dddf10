package request

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A LeaseError rejects a forwarded request whose reply would exceed Options.ReplyLease. The attempt
// has executed and stored nothing, so the sender may repeat it with the same idempotency key and a
// larger lease. The error says nothing about earlier attempts.
type LeaseError struct {
	// Need is the size of the reply in bytes. For a direct write, it is an estimate.
	Need int
}

// errSenderShort has a status that is not retried, because the same lease would be rejected again.
var errSenderShort = wire.NewError(wire.TooLarge,
	"the request was not executed because the server that forwarded it has no memory for the reply")

func (e *LeaseError) Error() string { return errSenderShort.Error() }

// Unwrap returns the error that a client receives.
func (e *LeaseError) Unwrap() error { return errSenderShort }

// CheckLease returns a *LeaseError if the sender cannot hold a reply of the given size. It must be
// called before the request has any effect. A sender can always hold budget.Prompt.
func (o *Options) CheckLease(replyBytes int) error {
	if o.ReplyLease == 0 || int64(replyBytes) <= max(o.ReplyLease, budget.Prompt) {
		return nil
	}
	return &LeaseError{Need: replyBytes}
}
