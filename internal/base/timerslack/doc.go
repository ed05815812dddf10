// Package timerslack raises the process's timer slack on Linux, which allows the kernel to wake
// sleeping threads up to a millisecond late.
//
// The Go runtime makes many very short sleeps. Its monitor thread sleeps for 20 µs at a time during
// each fsync, and an idle thread sleeps for 3 µs before it steals a goroutine. On a cluster node,
// these sleeps cause a large share of all context switches. Timer slack lengthens them, so there
// are fewer. Timers never fire early, and an event such as an incoming packet still wakes a thread
// immediately.
//
// Timer slack affects the whole process, so it may be raised only by a binary's main function and
// never by an embedded node. A standalone node must not raise it either, because its group commit
// waits for 50 µs at a time. See docs/design/protocol.md.
package timerslack
