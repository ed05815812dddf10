//go:build faketime

package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This is the real entry point of the runner, which simulates one cluster run and prints it as a
// story, the diagram and captions that the laboratory's web page displays. The faketime build tag
// is set when package seeded builds the program with its deterministic Go runtime, which the
// simulator (world.Run) requires.

func main() {
	// The last argument is the order, a JSON description of the run.
	if err := run(os.Args[len(os.Args)-1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run performs the simulation described by order, a lab.Order in JSON, and writes the resulting
// story to standard output.
func run(order string) error {
	var o lab.Order
	if err := json.Unmarshal([]byte(order), &o); err != nil {
		return fmt.Errorf("cannot parse the order: %w", err)
	}
	s, err := lab.Run(&o, world.Run)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(s)
}
