// Package longlock provides a mutex whose holder may wait for a timer or for the network.
//
// In testing/synctest, the clock stands still while a goroutine waits for a sync.Mutex. A holder
// that sleeps would then never wake up. A wait for this package's [Mutex] lets time pass. It is
// slower than sync.Mutex, so it is not for the path of a request.
package longlock
