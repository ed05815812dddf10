//go:build simulated

package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This is the real entry point of the runner, which simulates one cluster run and prints it as a
// story, the diagram and captions that the laboratory's web page displays. The simulated build tag
// is set when package seeded builds the program with its deterministic Go runtime, which the
// simulator (world.Run) requires.

func main() {
	events := flag.Bool("events", false, "also print the events of the run")
	flag.Parse()
	out := json.NewEncoder(os.Stdout)
	if err := run(flag.Arg(0), *events, out); err != nil {
		if problems, ok := errors.AsType[lab.Problems](err); ok {
			_ = out.Encode(map[string]lab.Problems{"problems": problems}) // the error is also printed below
		}
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run performs the simulation described by order, a lab.Order in JSON, and writes the resulting
// story to out, optionally followed by the events.
func run(order string, withEvents bool, out *json.Encoder) error {
	o, err := lab.ParseOrder(order)
	if err != nil {
		return err
	}
	var events []world.Event
	story, err := lab.Run(o, func(c world.Config) *world.Result {
		r := world.Run(c)
		events = r.Events
		return r
	})
	if err != nil {
		return err
	}
	if err := out.Encode(story); err != nil || !withEvents {
		return err
	}
	for _, e := range events {
		typed := struct {
			world.Event
			Type string
		}{e, fmt.Sprintf("%T", e.What)}
		if err := out.Encode(typed); err != nil {
			return err
		}
	}
	return nil
}
