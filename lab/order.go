package lab

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Order is a request to the laboratory. It describes a simulator run and how to present that run as
// a Story. Links to the laboratory contain an Order as JSON, so it is untrusted input.
type Order struct {
	Seed     uint64          `json:"seed,omitempty"`
	Nodes    int             `json:"nodes,omitempty"`
	Spares   int             `json:"spares,omitempty"` // nodes that may join later
	Fsync    string          `json:"fsync,omitempty"`  // always (the default), everysec or never
	Bug      string          `json:"bug,omitempty"`    // name of a known bug to enable; see package mutant
	Scenario *world.Scenario `json:"scenario,omitempty"`

	// Flags holds the simulator's command-line flags, as printed by a failed test. If it is set,
	// the fields above are ignored.
	Flags string `json:"flags,omitempty"`

	// Placement, if set, compares two partition placements instead of simulating a cluster. All
	// other fields are then ignored.
	Placement *Placement `json:"placement,omitempty"`

	People  []string        `json:"people,omitempty"`  // names of the clients
	Words   map[string]Verb `json:"words,omitempty"`   // keyed by operation and key, as in "put note"
	Key     string          `json:"key,omitempty"`     // the key whose value the node cards show
	Only    bool            `json:"only,omitempty"`    // omit all other keys from the story
	Nothing string          `json:"nothing,omitempty"` // shown for a missing value; default "nothing"
	FromMs  int64           `json:"from,omitempty"`    // the story omits everything before this time
	Measure string          `json:"measure,omitempty"` // key in measures that selects Story.Found
	Brief   bool            `json:"brief,omitempty"`   // omit the sentences about replication
	Asides  []Aside         `json:"asides,omitempty"`  // remarks about people
}

// Aside is a remark about a person who is idle for some time, such as "her laptop is asleep". It
// appears in the story, but has no effect on the simulation.
type Aside struct {
	AtMs     int64  `json:"at"`
	ForMs    int64  `json:"for"`
	Person   int    `json:"person"` // index in People
	Text     string `json:"text"`   // label in the diagram
	Sentence string `json:"sentence"`
}

// Verb contains the texts for an operation, with the placeholders {who}, {key} and {value}.
type Verb struct {
	Mark     string `json:"mark"`     // label on the client's lane
	Message  string `json:"message"`  // label on the request arrow
	Sentence string `json:"sentence"` // narrates the start of the operation
}

// These limits on an order prevent a malicious link from hanging the browser.
const (
	maxNodes      = 7
	maxPeople     = 6
	maxSteps      = 1000
	maxFaults     = 100
	maxEndMs      = 30_000
	maxFlagsCount = 64
	maxFlagsMs    = 60_000
)

// config returns the configuration for the simulator.
func (o *Order) config() (c world.Config, err error) {
	if measures[o.Measure] == nil {
		return c, fmt.Errorf("unknown measure %q", o.Measure)
	}
	if o.Flags != "" {
		return o.configFromFlags()
	}
	if err := o.check(); err != nil {
		return c, err
	}
	sc := *o.Scenario
	sc.Spares = o.Spares
	sc.Fsync = o.Fsync
	c = world.Config{
		Seed:       o.Seed,
		Nodes:      o.Nodes,
		Partitions: sc.Partitions(),
		Clients:    len(sc.Clients),
		Faults:     "none",
		Features:   "none",
		Mutant:     o.Bug,
		Scenario:   &sc,
	}
	return c, errors.Join(c.Check(), sc.Check(o.Nodes))
}

// check returns an error if the order has no scenario or exceeds the limits above.
func (o *Order) check() error {
	s := o.Scenario
	if s == nil {
		return errors.New("the order has no scenario")
	}
	steps := 0
	for _, list := range s.Clients {
		for _, st := range list {
			steps += max(st.Times, 1)
		}
	}
	switch {
	case o.Nodes < 1 || o.Spares < 0 || o.Nodes+o.Spares > maxNodes:
		return fmt.Errorf("%d nodes and %d spares: the total must be between 1 and %d", o.Nodes, o.Spares, maxNodes)
	case len(s.Clients) < 1 || len(s.Clients) > maxPeople:
		return fmt.Errorf("%d clients: the number must be between 1 and %d", len(s.Clients), maxPeople)
	case steps > maxSteps || len(s.Faults) > maxFaults:
		return fmt.Errorf("%d operations and %d faults: the limits are %d and %d",
			steps, len(s.Faults), maxSteps, maxFaults)
	case s.EndMs < 1 || s.EndMs > maxEndMs:
		return fmt.Errorf("the scenario ends after %d ms: the end must be between 1 and %d ms", s.EndMs, maxEndMs)
	}
	return nil
}

// configFromFlags returns the simulator configuration that o.Flags describes.
func (o *Order) configFromFlags() (c world.Config, err error) {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	// Register the simulator's own flags, so that Parse fills in c.
	c.Bind(fs)
	fs.Uint64Var(&c.Seed, "seed", 0, "")
	if err := fs.Parse(strings.Fields(o.Flags)); err != nil {
		return c, err
	}
	if max(c.Nodes, c.MaxNodes) > maxNodes || max(c.Partitions, c.Clients, c.Keys) > maxFlagsCount ||
		max(c.SafetyMs, c.LivenessMs, c.OutageMs) > maxFlagsMs {
		return c, fmt.Errorf("the flags exceed the limits of %d nodes, %d partitions, clients or keys, and %d ms: %s",
			maxNodes, maxFlagsCount, maxFlagsMs, o.Flags)
	}
	// Record the run's events, from which the story is built.
	c.Observe = true
	return c, c.Check()
}
