package main

import (
	"fmt"
	"os"
	"time"
)

// timers prints the order in which timers of the same moment run. With an argument, other timers lie
// between them in the runtime's heap. These never fire.
func timers() {
	for i := range 20 {
		time.AfterFunc(time.Second, func() { fmt.Print(i, " ") })
		if len(os.Args) > 2 {
			defer time.AfterFunc(time.Hour, func() {}).Stop()
		}
	}
	time.Sleep(time.Minute)
}
