// Command program runs the task named by its first argument. Without the seeded runtime, the output
// of these tasks would differ from run to run.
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
