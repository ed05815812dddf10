package main

import (
	crypto "crypto/rand"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"time"
)

// surroundings prints the information that a program can obtain from its host, such as the
// environment, the time and random numbers.
func surroundings() {
	signal.Notify(make(chan os.Signal, 1))
	host, _ := os.Hostname()
	fmt.Println(os.Environ(), os.Getpid(), host, runtime.NumCPU(), runtime.GOMAXPROCS(8), runtime.GOMAXPROCS(0))
	fmt.Println(time.Now(), time.Local)
	fmt.Println(crypto.Text(), rand.Uint64(), maphash.String(maphash.MakeSeed(), "text"))
}

// clock prints the simulated duration of a long sleep, which finishes instantly in real time. It
// also checks that loops that poll the clock or yield eventually finish.
func clock() {
	start := time.Now()
	time.Sleep(1000 * time.Hour)
	fmt.Println(time.Since(start).Round(time.Second))
	for time.Since(start) < 1000*time.Hour+time.Millisecond { // spin without yielding
	}
	var done atomic.Bool
	time.AfterFunc(time.Millisecond, func() { done.Store(true) })
	for !done.Load() {
		runtime.Gosched()
	}
	fmt.Println(time.Since(start).Round(time.Second))
}
