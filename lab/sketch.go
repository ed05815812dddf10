package lab

import "slices"

// Sketch is a thumbnail of a Story, the captioned diagram of a simulated cluster run. It shows the
// messages and faults without any text. It is 100 units wide and 44 units high, and time runs
// downward. Each person (client) and each node has a vertical lane. For example, one person and
// three nodes have lanes at x = 12, 37, 62 and 87.
type Sketch struct {
	Lanes []int `json:"lanes"` // x coordinate of each lane, people first and then nodes
	// Each line consists of a kind, x1, y1, x2 and y2. Lines between lanes are messages, of the
	// kind client, raft, move (a partition changes nodes) or lost. Lines along a lane are of the
	// kind fault, aside (a person is idle), repeats (a person repeats an operation) or snap (a node
	// writes a snapshot).
	Lines [][5]any `json:"lines"`
}

const (
	sketchHeight = 44
	sketchRows   = 24 // maximum number of distinct times in a sketch
)

// Sketch draws the first important messages and faults. The rows are evenly spaced and not to scale,
// because a message takes far less time than a fault.
func (s *Story) Sketch() Sketch {
	sketch := Sketch{Lines: [][5]any{}}
	lanes := len(s.People) + s.Nodes
	// x maps a place (a node number, or firstPerson and up for people) to a coordinate. People are
	// drawn to the left of the nodes.
	x := func(place int) int {
		lane := place - 1 + len(s.People)
		if place >= firstPerson {
			lane = place - firstPerson
		}
		return (2*lane + 1) * 50 / lanes // the middle of the lane
	}
	for i := range lanes {
		sketch.Lanes = append(sketch.Lanes, (2*i+1)*50/lanes)
	}
	times := s.firstTimes()
	// y maps a time to its row, leaving margins of 2 units at the top and 4 at the bottom.
	y := func(t float64) int {
		i, _ := slices.BinarySearch(times, t)
		return 2 + i*(sketchHeight-6)/max(len(times), 1)
	}
	for _, span := range s.Spans {
		kind := choose(span.What == "repeats" || span.What == "aside", span.What, "fault")
		end := sketchHeight
		if span.To > 0 {
			end = y(span.To)
		}
		sketch.Lines = append(sketch.Lines, [5]any{kind, x(span.Place), y(span.From), x(span.Place), end})
	}
	for _, m := range s.Marks {
		if m.Kind == "snap" {
			sketch.Lines = append(sketch.Lines, [5]any{"snap", x(m.Place), y(m.At), x(m.Place), y(m.At) + 4})
		}
	}
	for _, a := range s.Arrows {
		kind := a.Kind
		to := x(a.To)
		if a.Lost {
			kind = "lost"
			to = (x(a.From) + to) / 2 // the arrow ends halfway
		}
		// Omit the arrows that are sent after the last row, which y maps to the bottom margin.
		if at := y(a.SentAt); !a.Minor && at < sketchHeight-4 {
			sketch.Lines = append(sketch.Lines, [5]any{kind, x(a.From), at, to, at + 3})
		}
	}
	return sketch
}

// firstTimes returns the earliest distinct times at which the sketch has something to show, in
// ascending order.
func (s *Story) firstTimes() []float64 {
	var times []float64
	for _, a := range s.Arrows {
		if !a.Minor {
			times = append(times, a.SentAt)
		}
	}
	for _, span := range s.Spans {
		times = append(times, span.From, span.To)
	}
	for _, m := range s.Marks {
		if m.Kind == "snap" {
			times = append(times, m.At)
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	return times[:min(len(times), sketchRows)]
}
