package simulator

import (
	"fmt"
	"math"
)

// clearance is the distance, in pixels, that an arrow tries to keep from dots and other arrows when
// it crosses a lane. A lane is the vertical line that represents a node in the diagram.
const clearance = 15.0

// arrow represents a message in the diagram. It is drawn as a quadratic Bézier curve whose control
// point is halfway between the sender's lane and the receiver's lane.
type arrow struct {
	from, to    int // lane numbers
	top, bottom int
	// bend is 0 for a straight arrow. For values from -1 to 1, no part of the arrow runs backward
	// in time.
	bend float64
}

func (a arrow) controlY() float64 {
	return float64(a.top) + float64(a.bottom-a.top)*(1+a.bend)/2
}

// crossings returns the y coordinate at which the arrow crosses each lane between its endpoints,
// keyed by lane.
func (a arrow) crossings() map[int]float64 {
	ys := map[int]float64{}
	for node := min(a.from, a.to) + 1; node < max(a.from, a.to); node++ {
		// The control point is horizontally centered, so the curve's parameter t is simply the
		// fraction of the horizontal distance covered.
		t := float64(node-a.from) / float64(a.to-a.from)
		ys[node] = (1-t)*(1-t)*float64(a.top) + 2*t*(1-t)*a.controlY() + t*t*float64(a.bottom)
	}
	return ys
}

func (a arrow) path() string {
	x1, x2 := laneX(a.from), laneX(a.to)
	return fmt.Sprintf("M%d %dQ%d %.0f %d %d", x1, a.top, (x1+x2)/2, a.controlY(), x2, a.bottom)
}

// obstacles holds the y coordinates of the dots and crossing arrows on each lane.
type obstacles map[int][]float64

// route bends an arrow just enough to avoid the obstacles, and then records it as an obstacle for
// later arrows. Without bending, the arrows from node 1 to nodes 2 and 3 would overlap, and node 2
// would appear to forward the message.
func (o obstacles) route(a arrow) arrow {
	best := a
	// Try the smallest bends first. Because distance is capped, a larger bend cannot replace one
	// that already clears every obstacle.
	for _, a.bend = range []float64{.25, -.25, .5, -.5, .75, -.75, 1, -1} {
		if o.distance(a) > o.distance(best) {
			best = a
		}
	}
	for node, y := range best.crossings() {
		o[node] = append(o[node], y)
	}
	return best
}

// distance returns the distance from the arrow to the nearest obstacle, capped at clearance.
func (o obstacles) distance(a arrow) float64 {
	nearest := clearance
	for node, y := range a.crossings() {
		for _, obstacle := range o[node] {
			nearest = min(nearest, math.Round(math.Abs(y-obstacle)))
		}
	}
	return nearest
}
