package main

import (
	"fmt"
	"os"
	"time"
)

// timers prints the order in which timers with the same deadline fire. If an extra argument is
// given, it interleaves them in the runtime's heap with other timers that never fire.
func timers() {
	for i := range 20 {
		time.AfterFunc(time.Second, func() { fmt.Print(i, " ") })
		if len(os.Args) > 2 {
			defer time.AfterFunc(time.Hour, func() {}).Stop()
		}
	}
	time.Sleep(time.Minute)
}
