package simulator

import (
	"fmt"
	"math"
)

// clearance is the distance, in pixels, that an arrow tries to keep from dots and arrows on a lane that it crosses.
const clearance = 15.0

// arrow is a message in the diagram. It is a parabola: a quadratic Bézier curve with its control point halfway
// between the two lanes.
type arrow struct {
	from, to    int // nodes
	top, bottom int
	bend        float64 // 0 is straight. From -1 to 1, no part of the arrow runs backwards in time.
}

func (a arrow) controlY() float64 {
	return float64(a.top) + float64(a.bottom-a.top)*(1+a.bend)/2
}

// crossings returns the arrow's y on each lane between its ends, by node.
func (a arrow) crossings() map[int]float64 {
	ys := map[int]float64{}
	for node := min(a.from, a.to) + 1; node < max(a.from, a.to); node++ {
		t := float64(node-a.from) / float64(a.to-a.from)
		ys[node] = (1-t)*(1-t)*float64(a.top) + 2*t*(1-t)*a.controlY() + t*t*float64(a.bottom)
	}
	return ys
}

func (a arrow) path() string {
	x1, x2 := laneX(a.from), laneX(a.to)
	return fmt.Sprintf("M%d %dQ%d %.0f %d %d", x1, a.top, (x1+x2)/2, a.controlY(), x2, a.bottom)
}

// obstacles has the y of each dot and each crossing arrow on a lane, by node.
type obstacles map[int][]float64

// route bends an arrow just enough to avoid the obstacles, and adds it to them. Straight arrows from node 1 to
// nodes 2 and 3 would lie on one line, and node 2 would seem to forward the message.
func (o obstacles) route(a arrow) arrow {
	best := a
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

// distance returns how close the arrow comes to an obstacle, up to clearance.
func (o obstacles) distance(a arrow) float64 {
	nearest := clearance
	for node, y := range a.crossings() {
		for _, obstacle := range o[node] {
			nearest = min(nearest, math.Round(math.Abs(y-obstacle)))
		}
	}
	return nearest
}
