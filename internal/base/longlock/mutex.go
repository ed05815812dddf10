package longlock

import "sync"

// Mutex is a mutual exclusion lock. The zero value is an unlocked mutex.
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
