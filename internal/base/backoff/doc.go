// Package backoff is the exponential backoff of all loops that try something again:
//
//	var pause backoff.Pause
//	for try() != nil && pause.Sleep(ctx, backoff.Bounds{First: time.Millisecond, Last: time.Second}) {
//	}
//
// Code without a clock calls Next or Take, and waits by itself. Package retry decides which
// requests a client may repeat.
package backoff
