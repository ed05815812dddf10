// Package monoclock provides a node's clock, in Unix milliseconds. The clock is used to timestamp
// log entries and to compute and check key expiration times. It follows the wall clock but smooths
// over small backward corrections.
//
//	c := &monoclock.Clock{Wall: time.Now, Start: time.Now()}
//	c.Reached(lastTimestamp) // after replaying the log
//	timestamp := c.Now()
//
// The clocks of healthy nodes differ by milliseconds, and are corrected by a few seconds at most.
// For differences within [Tolerance], the clock never goes backward and never reports a time
// earlier than a timestamp in the log. If the wall clock is behind, this clock runs at half speed
// until the wall clock catches up. Stopping the clock instead would prevent keys from expiring
// during that period. Letting it go backward would contradict the timestamps in the log, and could
// cause a new key to be expired as soon as it is written.
//
// A difference larger than Tolerance means that one of the clocks is wrong. In that case this clock
// immediately follows the wall clock, even backward, and ignores timestamps that are too far ahead.
// The next log entry then corrects the log time (see statemachine.LogTime.SetTimestamp).
//
// To implement half speed, the clock reports (m + c) / 2, where m is the monotonic time since
// startup and c is a stored value. While c is unchanged, the result advances at half the rate of m.
// Each call to [Clock.Now] raises c as needed to keep the result from falling behind the wall
// clock.
//
// A node in a cluster may learn that its wall clock disagrees with the majority (see [Comparison]).
// Until they agree again, this clock ignores the wall clock and follows the majority's time instead.
// Such a node also follows a jump only after it has asked the majority (see [Clock.Accept]).
//
// Callers must pass every timestamp that they apply or replay to [Clock.Reached] before they next
// call Now.
package monoclock
