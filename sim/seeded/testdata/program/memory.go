package main

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// memory prints values that depend on memory addresses and on the timing of garbage collections.
// With an ordinary Go runtime they differ on every run. With the deterministic runtime of package
// seeded, the tests require identical output for the same seed.
func memory() {
	// Print the iteration order of a map whose keys are addresses, both of mapped pages and of heap
	// objects.
	keys := map[unsafe.Pointer]int{}
	for i := range 20 {
		page, err := syscall.Mmap(-1, 0, 4096, syscall.PROT_READ, syscall.MAP_ANON|syscall.MAP_PRIVATE)
		if err != nil {
			panic(err)
		}
		keys[unsafe.Pointer(&page[0])] = i
		keys[unsafe.Pointer(new(int))] = -i
	}
	for _, i := range keys {
		fmt.Print(i, " ")
	}
	fmt.Println()

	// Allocate up to 1 MiB per iteration to trigger collections. The output shows when each
	// finalizer ("f") and cleanup ("c") runs, and when the pool is empty ("new").
	pool := sync.Pool{New: func() any { fmt.Print("new "); return new([100]byte) }}
	for i := range 200 {
		p := new([16]byte)
		runtime.SetFinalizer(p, func(*[16]byte) { fmt.Print("f", i, " ") })
		q := new([32]byte)
		runtime.AddCleanup(q, func(i int) { fmt.Print("c", i, " ") }, i)
		item := pool.Get()
		_ = make([]byte, rand.IntN(1<<20))
		time.Sleep(time.Microsecond)
		pool.Put(item)
	}
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	fmt.Println(s.NumGC, s.Mallocs, s.HeapAlloc)
}
