package experiments

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
)

// Experiment is one interactive lesson in the laboratory's web page. The reader predicts the
// outcome of a scenario and watches it run in the simulator. The reader then explores a table of
// variations, in which each cell is another run.
type Experiment struct {
	Number   int      `json:"number"`
	Topic    string   `json:"topic"` // the technical name of the subject
	Title    string   `json:"title"` // usually a question
	Hello    string   `json:"hello"` // shown below the diagram before the run starts
	Intro    string   `json:"intro"`
	Suppose  string   `json:"suppose"`  // how the first run departs from the defaults, if it does
	Question string   `json:"question"` // what the reader is asked to predict
	Options  []string `json:"options"`
	Answer   string   `json:"answer"` // the correct option

	Corner   string      `json:"corner"` // table heading above the row labels
	Rows     []string    `json:"rows"`
	Tags     []Tag       `json:"tags"` // one per row; nil if the rows are not about VegaDB's behavior
	Cols     []string    `json:"cols"`
	Findings [][]Finding `json:"findings"`
	Moral    string      `json:"moral"` // shown once the reader has run every cell

	Code []Source `json:"code"` // related functions in VegaDB
	Read []Link   `json:"read"` // documentation and papers

	// Run holds the settings that all cells share. Configure adjusts a copy of Run for one cell of
	// the table. The run's Script lists the operations, its Scenario lists the faults, and its Words
	// supply the captions. Times are in simulated milliseconds.
	Run       lab.Order                        `json:"-"`
	Configure func(o *lab.Order, row, col int) `json:"-"`

	Slug string `json:"slug"` // base name of the experiment's page in lab/lessons
}

// Tag describes how a table row relates to VegaDB's actual behavior.
type Tag string

// The possible row tags.
const (
	Product  Tag = "VegaDB's default"
	Choice   Tag = "an option"
	Unsafe   Tag = "safeguard off" // the run enables a known bug from package mutant
	Textbook Tag = "not VegaDB"
)

// Finding is the text that a table cell shows once it has been run, along with the result that the
// text assumes.
type Finding struct {
	Found string `json:"found"` // expected lab.Story.Found; see Fits
	Legal bool   `json:"legal"` // expected lab.Verdict.Legal: the run violates no guarantee
	Note  string `json:"note"`  // short label below the value
	Tone  Tone   `json:"tone"`
	Title string `json:"title"`
	Text  string `json:"text"`
}

// Tone says how the page presents a finding.
type Tone string

// The possible tones.
const (
	Good Tone = "good"
	Odd  Tone = "odd" // allowed but surprising
	Bad  Tone = "bad"
)

// Fits reports whether found is the expected result. An expectation of the form "under 100" matches
// any number from 1 to 99.
func (f *Finding) Fits(found string) bool {
	bound, isBound := strings.CutPrefix(f.Found, "under ")
	if !isBound {
		return found == f.Found
	}
	n, _ := strconv.Atoi(found)
	limit, _ := strconv.Atoi(bound)
	return n > 0 && n < limit
}

// Source points to a function in VegaDB's source code, and describes what it does.
type Source struct {
	File string `json:"file"`
	Func string `json:"func"`
	Does string `json:"does"`
}

// Link refers to a file in this repository or to a URL.
type Link struct {
	Text string `json:"text"`
	To   string `json:"to"`
}

// Order returns the order that runs the given table cell.
func (e *Experiment) Order(row, col int) *lab.Order {
	o := &All()[e.Number-1].Run // a fresh copy, which Configure may modify
	e.Configure(o, row, col)
	return o
}

// MarshalJSON encodes the experiment for the web page, including its exercises and the order for
// every cell.
func (e *Experiment) MarshalJSON() ([]byte, error) {
	// plain has no methods, so encoding it does not call MarshalJSON recursively.
	type plain Experiment
	orders := make([][]*lab.Order, len(e.Rows))
	for r := range e.Rows {
		for c := range e.Cols {
			orders[r] = append(orders[r], e.Order(r, c))
		}
	}
	return json.Marshal(struct {
		*plain
		Orders [][]*lab.Order `json:"orders"`
		Paper  Paper          `json:"paper"`
	}{(*plain)(e), orders, e.Paper()})
}

// All returns the fourteen experiments.
func All() []*Experiment {
	return []*Experiment{
		replication(), readLevels(), fsync(), partition(), retries(), elections(),
		partialPartition(), membership(), snapshots(), corruption(), hashing(), locks(), transactions(),
		slowDisk(),
	}
}

// script joins the lines of a script.
func script(lines ...string) string { return strings.Join(lines, "\n") + "\n" }
