// Package backoff implements the exponential backoff used by VegaDB's retry loops. A typical loop
// looks like this:
//
//	var pause backoff.Pause
//	for try() != nil && pause.Sleep(ctx, backoff.Bounds{First: time.Millisecond, Last: time.Second}) {
//	}
//
// Code that must not use the real clock calls [Pause.Next] or [Pause.NextJittered] and does its own
// waiting. This package only computes delays. Package retry decides which requests a client may
// retry.
package backoff
