package longlock

import "sync"

// Mutex is a mutual exclusion lock. Its zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{} // has one element while the mutex is locked
}

// Lock waits until the mutex is free, and locks it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock unlocks the mutex, which must be locked.
func (m *Mutex) Unlock() { <-m.held }
