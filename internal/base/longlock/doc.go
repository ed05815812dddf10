// Package longlock provides a mutex that can be held while waiting for a timer or the network.
//
// A sync.Mutex is unsuitable for this under testing/synctest. The fake clock does not advance while
// any goroutine is blocked on a sync.Mutex, so a holder that sleeps would never wake up. This
// package's [Mutex] is built on a channel, which allows the clock to advance. It is slower than
// sync.Mutex and should not be used on the request path.
package longlock
