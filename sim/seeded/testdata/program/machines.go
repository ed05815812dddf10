//go:build faketime

package main

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/sim/seeded"
)

func init() { tasks["machines"] = machines }

// machines prints how many times a machine's goroutine and timer have run at three points: after
// ten seconds, after another ten seconds with the machine stopped, and ten seconds after it is
// resumed. It then makes the machine stop itself.
func machines() {
	m := seeded.NewMachine()
	steps, ticks := 0, 0
	var tick func()
	tick = func() { ticks++; time.AfterFunc(time.Second, tick) }
	m.Go(func() {
		tick()
		go func() {
			for {
				time.Sleep(time.Second)
				steps++
			}
		}()
	})
	time.Sleep(10500 * time.Millisecond)
	fmt.Println(steps, ticks)
	m.Stop()
	time.Sleep(10 * time.Second)
	fmt.Println(steps, ticks)
	m.Resume()
	time.Sleep(10 * time.Second)
	fmt.Println(steps, ticks)
	m.Go(func() {
		fmt.Println("stops itself")
		m.Stop()
		fmt.Println("was resumed")
	})
	time.Sleep(time.Second)
	m.Resume()
	time.Sleep(time.Second)
}
