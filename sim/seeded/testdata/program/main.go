// Command program has tasks whose output would differ from run to run without the seeded runtime.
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
