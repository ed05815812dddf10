package main

import (
	"context"
	"fmt"
	"hash"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
)

// A record accumulates a hash of all the events in a run.
type record struct {
	mu  sync.Mutex
	sum hash.Hash64
}

func (r *record) add(event ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.sum, event...)
}

// everything runs many goroutines that exchange messages, wait for timers and allocate memory, and
// then prints a hash of all events.
func everything() { run(func() {}) }

// noise is like everything, but generates extra garbage and reads the clock in each step, as a
// program with verbose logging would.
func noise() {
	run(func() {
		_ = fmt.Sprint(make([]byte, 3000))
		garbage()
		seeded.IgnoreClockReads(true)
		for range 1100 {
			_ = time.Now()
		}
		seeded.IgnoreClockReads(false)
	})
}

func garbage() {
	runtime.SetFinalizer(new([16]byte), func(*[16]byte) {})
	runtime.AddCleanup(new([16]byte), func(int) {}, 1)
}

func run(step func()) {
	const n = 100
	r := &record{sum: fnv.New64a()}
	channels := make([]chan int, n)
	for i := range channels {
		channels[i] = make(chan int, i%3)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	garbage() // start the runtime's finalizer and cleanup goroutines
	start := time.Now()
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			for range 200 {
				step()
				// Record the iteration order of maps with integer, pointer and interface keys, all
				// of which the seed must determine.
				keys := map[int]int{}
				for k := range 10 {
					keys[k] = k
				}
				for k := range keys {
					r.add(i, "key", k)
					break
				}
				pointers, children := map[*int]int{}, map[fmt.Stringer]int{}
				for k := range 10 {
					pointers[new(int)], children[new(time.Duration)] = k, k
				}
				r.add(slices.Collect(maps.Values(pointers))[0], slices.Collect(maps.Values(children))[0])
				timer := time.NewTimer(time.Duration(rand.IntN(100)) * time.Millisecond)
				select {
				case channels[(i+1)%n] <- i:
				case v := <-channels[i]:
					r.add(i, "received", v, time.Since(start))
				case <-timer.C:
					r.add(i, "waited", time.Since(start))
				case <-ctx.Done():
					return
				}
				if rand.IntN(4) == 0 {
					runtime.Gosched()
				}
			}
		})
	}
	all.Wait()
	// In a goroutine that does not yield, every further read advances the clock. The reads of the
	// garbage collector must not count.
	for range 5000 {
		step()
		r.add(time.Since(start))
	}
	fmt.Printf("%x after %v\n", r.sum.Sum64(), time.Since(start))
}
