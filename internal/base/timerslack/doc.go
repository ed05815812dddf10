// Package timerslack lets Linux end the timed sleeps of this process up to a millisecond late (timer slack).
//
// Go's monitor thread sleeps for 20 µs at a time during each fsync, and an idle thread for 3 µs before it steals a
// goroutine. On a node of a cluster, these sleeps cause a large share of all context switches. Slack makes them
// longer and fewer. A timer never fires early, and an event such as a packet still ends a wait immediately.
//
// Slack affects the whole process, so only a program's main function may raise it, never an embedded node. A
// standalone node must not, because its group commit waits for 50 µs at a time. See docs/decisions/0131.
package timerslack
