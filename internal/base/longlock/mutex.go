package longlock

import "sync"

// Mutex is a mutual exclusion lock that may be held while waiting for a timer or the network. The
// zero value is an unlocked mutex.
//
// It is built on a channel for the sake of testing/synctest, whose fake clock advances while
// goroutines are blocked on a channel but not while one is blocked on a sync.Mutex. It is slower
// than sync.Mutex.
type Mutex struct {
	once sync.Once
	held chan struct{} // contains one element while the mutex is locked
}

// Lock locks m, blocking until it is available.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock unlocks m, which must be locked.
func (m *Mutex) Unlock() { <-m.held }
