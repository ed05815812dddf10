package experiments

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
)

// Experiment is one of the thirteen experiments.
type Experiment struct {
	Number   int      `json:"number"`
	Topic    string   `json:"topic"` // technical term
	Title    string   `json:"title"` // a question
	Hello    string   `json:"hello"` // explanation below the empty diagram
	Intro    string   `json:"intro"`
	Suppose  string   `json:"suppose"`  // how the first run differs from VegaDB's defaults; "": not at all
	Question string   `json:"question"` // the reader predicts the answer
	Options  []string `json:"options"`
	Answer   string   `json:"answer"` // the right option

	Corner   string      `json:"corner"` // heading of the rows
	Rows     []string    `json:"rows"`
	Tags     []Tag       `json:"tags"` // one for each row; nil if the rows are not about VegaDB's behaviour
	Cols     []string    `json:"cols"`
	Findings [][]Finding `json:"findings"`
	Moral    string      `json:"moral"` // shown when the table is complete

	Code []Source `json:"code"` // functions of the product
	Read []Link   `json:"read"` // documentation and papers

	// Run is the common part of all runs. Turn changes it for one cell of the table.
	Run  lab.Order                        `json:"-"`
	Turn func(o *lab.Order, row, col int) `json:"-"`

	Slug string `json:"slug"` // name of its page in lab/lessons
}

// Tag relates a row of the table to the product.
type Tag string

// The tags of rows.
const (
	Product  Tag = "VegaDB's default"
	Choice   Tag = "an option"
	Unsafe   Tag = "safeguard off" // the run has a known bug: see package mutant
	Textbook Tag = "not VegaDB"
)

// Finding is the content of a table cell after its run.
type Finding struct {
	Found string `json:"found"` // expected lab.Story.Found; see Fits
	Legal bool   `json:"legal"` // expected lab.Verdict.Legal
	Note  string `json:"note"`  // below the value
	Tone  string `json:"tone"`  // good, odd (allowed but surprising), bad
	Title string `json:"title"`
	Text  string `json:"text"`
}

// Fits reports whether a run found the expected value. "under 100" accepts 1 to 99.
func (f *Finding) Fits(found string) bool {
	under, is := strings.CutPrefix(f.Found, "under ")
	if !is {
		return found == f.Found
	}
	n, _ := strconv.Atoi(found)
	limit, _ := strconv.Atoi(under)
	return n > 0 && n < limit
}

// Source is a function of the product.
type Source struct {
	File string `json:"file"`
	Func string `json:"func"`
	Does string `json:"does"`
}

// Link is a link to a file of this repository or to a URL.
type Link struct {
	Text string `json:"text"`
	To   string `json:"to"`
}

// Order returns the run for a cell.
func (e *Experiment) Order(row, col int) *lab.Order {
	o := &All()[e.Number-1].Run // a fresh copy, which Turn may change
	e.Turn(o, row, col)
	return o
}

// MarshalJSON adds the orders of all cells and the exercises, for the page.
func (e *Experiment) MarshalJSON() ([]byte, error) {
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

// All returns the thirteen experiments.
func All() []*Experiment {
	return []*Experiment{
		replication(), readLevels(), fsync(), partition(), retries(), elections(),
		halfPartition(), membership(), snapshots(), damage(), hashing(), locks(), transactions(),
	}
}
