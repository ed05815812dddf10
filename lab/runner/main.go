//go:build faketime

package main

import (
	"encoding/json"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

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
