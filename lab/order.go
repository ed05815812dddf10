package lab

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Order is a request to the laboratory. It describes a simulator run and how to present that run as
// a Story. Links to the laboratory contain an Order as JSON, so it is untrusted input.
type Order struct {
	Seed   uint64 `json:"seed,omitempty"`
	Nodes  int    `json:"nodes,omitempty"`
	Spares int    `json:"spares,omitempty"` // nodes that may join later
	Fsync  string `json:"fsync,omitempty"`  // always (the default), everysec or never
	Bug    string `json:"bug,omitempty"`    // name of a known bug to enable; see package mutant

	// Script holds the people's operations, exactly as they were typed. The package documentation
	// describes the language.
	Script string `json:"script,omitempty"`
	// Scenario holds the faults and the other settings of the run. If its EndMs is zero, the run ends
	// two seconds after the last operation or fault.
	Scenario *world.Scenario `json:"scenario,omitempty"`

	// Flags holds the simulator's command-line flags, as printed by a failed test. If it is set,
	// the fields above are ignored.
	Flags string `json:"flags,omitempty"`

	// Placement, if set, compares two partition placements instead of simulating a cluster. All
	// other fields are then ignored.
	Placement *Placement `json:"placement,omitempty"`

	Words   map[string]Verb `json:"words,omitempty"`   // keyed by operation and key, as in "put note"
	Key     string          `json:"key,omitempty"`     // the key that the node cards show; default: the first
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
	Person   int    `json:"person"` // index in Story.People
	Text     string `json:"text"`   // label in the diagram
	Sentence string `json:"sentence"`
}

// Verb contains the texts for an operation, with the placeholders {who}, {key} and {value}.
type Verb struct {
	Mark     string `json:"mark"`     // label on the client's lane
	Message  string `json:"message"`  // label on the request arrow
	Sentence string `json:"sentence"` // narrates the start of the operation
}

// ParseOrder decodes an order from JSON. Its error is of type [Problems].
func ParseOrder(text string) (*Order, error) {
	o := new(Order)
	err := json.Unmarshal([]byte(text), o)
	if err == nil {
		return o, nil
	}
	var problems Problems
	switch wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); {
	case ok && (wrong.Field == fieldSeed || wrong.Field == fieldNodes):
		problems.add(wrong.Field, 0, errors.New("this must be a whole number that is not negative or too large"))
	default:
		problems.add(fieldOther, 0, fmt.Errorf("cannot read the description of the run: %w", err))
	}
	return nil, problems
}
