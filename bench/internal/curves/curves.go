// Package curves measures how throughput and latency depend on one quantity, such as the number of
// connections, for VegaDB and its peers in turn, and draws the result. A curve shows what a table
// cannot: where a server is full, and whether there is a cliff.
package curves

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/bench/internal/stats"
)

// Curve is a measurement along one quantity.
type Curve struct {
	Name  string `json:"name"` // of its files
	Title string `json:"title"`
	Along string `json:"along"` // the quantity with its unit
	At    []int  `json:"at"`    // its values, ascending
	Lines []Line `json:"lines"`
}

// Line is one server or cluster.
type Line struct {
	Server string  `json:"server"`
	Points []Point `json:"points"` // for each value of Curve.At
}

// Point is what was measured at one value, round by round.
type Point struct {
	PerSecond stats.Series `json:"per_second"` // operations
	P99       stats.Series `json:"p99_ms"`     // latency
}

// subject is a server or cluster that is measured.
type subject struct {
	name string
	// measure runs the load for a while at one value of the curve's quantity.
	measure func(ctx context.Context, at int, how time.Duration) (perSecond float64, p99 time.Duration, err error)
	stop    func() error
}

// sweep measures all subjects at each value in turn, so that drift of the machine falls on all of
// them. It stops the subjects.
func (c *Curve) sweep(ctx context.Context, o Options, subjects []subject) (err error) {
	defer func() {
		for _, s := range subjects {
			err = errors.Join(err, s.stop())
		}
	}()
	c.Lines = make([]Line, len(subjects))
	for i, s := range subjects {
		c.Lines[i] = Line{Server: s.name, Points: make([]Point, len(c.At))}
	}
	for round := range o.Rounds {
		for i, at := range c.At {
			for turn := range subjects {
				n := (turn + round) % len(subjects)
				perSecond, p99, err := subjects[n].measure(ctx, at, o.Each)
				if err != nil {
					return fmt.Errorf("%s, %s, %d %s: %w", c.Name, subjects[n].name, at, c.Along, err)
				}
				p := &c.Lines[n].Points[i]
				p.PerSecond = append(p.PerSecond, perSecond)
				p.P99 = append(p.P99, float64(p99)/float64(time.Millisecond))
			}
		}
		o.Log("%s: round %d of %d", c.Name, round+1, o.Rounds)
	}
	return nil
}
