// Command program is the test subject for package seeded, which builds Go programs with a
// deterministic runtime. It runs the task named by its first argument. Most tasks print something
// that normally differs from run to run, such as the order of goroutines or the time, and the tests
// check that the same seed always produces the same output.
package main

import (
	"fmt"
	"os"
)

var tasks = map[string]func(){
	"everything":   everything,
	"noise":        noise,
	"surroundings": surroundings,
	"clock":        clock,
	"timers":       timers,
	"memory":       memory,
	"deadlock":     func() { select {} },
}

func main() {
	task, ok := tasks[os.Args[1]]
	if !ok {
		fmt.Fprintln(os.Stderr, "no such task")
		os.Exit(2)
	}
	task()
}
