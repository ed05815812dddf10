package lab

import "slices"

// Sketch is a small picture of a story: its messages and faults without text. The width is 100 and
// the height 44.
type Sketch struct {
	Lanes []int    `json:"lanes"`
	Lines [][5]any `json:"lines"` // kind (client, raft, move, lost, fault, repeats or snap), x1, y1, x2, y2
}

const (
	sketchHeight = 44
	sketchLines  = 24 // maximum; the first ones
)

// Sketch draws the first important messages and faults. Each has the same height, because their
// times are too different.
func (s *Story) Sketch() Sketch {
	k := Sketch{Lines: [][5]any{}}
	lanes := len(s.People) + s.Nodes
	x := func(place int) int {
		lane := place - 1 + len(s.People)
		if place >= firstPerson {
			lane = place - firstPerson
		}
		return (2*lane + 1) * 50 / lanes
	}
	for i := range lanes {
		k.Lanes = append(k.Lanes, (2*i+1)*50/lanes)
	}
	times := s.firstTimes()
	y := func(t float64) int {
		i, _ := slices.BinarySearch(times, t)
		return 2 + i*(sketchHeight-6)/max(len(times), 1)
	}
	for _, f := range s.Spans {
		kind := choose(f.What == "repeats" || f.What == "aside", f.What, "fault")
		end := sketchHeight
		if f.To > 0 {
			end = y(f.To)
		}
		k.Lines = append(k.Lines, [5]any{kind, x(f.Place), y(f.From), x(f.Place), end})
	}
	for _, m := range s.Marks {
		if m.Kind == "snap" {
			k.Lines = append(k.Lines, [5]any{"snap", x(m.Place), y(m.At), x(m.Place), y(m.At) + 4})
		}
	}
	for _, a := range s.Arrows {
		kind := a.Kind
		to := x(a.To)
		if a.Lost {
			kind, to = "lost", (x(a.From)+x(a.To))/2
		}
		if at := y(a.Left); !a.Minor && at < sketchHeight-4 {
			k.Lines = append(k.Lines, [5]any{kind, x(a.From), at, to, at + 3})
		}
	}
	return k
}

// firstTimes returns the first different times at which a sketch shows something, in ascending order.
func (s *Story) firstTimes() []float64 {
	var times []float64
	for _, a := range s.Arrows {
		if !a.Minor {
			times = append(times, a.Left)
		}
	}
	for _, f := range s.Spans {
		times = append(times, f.From, f.To)
	}
	for _, m := range s.Marks {
		if m.Kind == "snap" {
			times = append(times, m.At)
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	return times[:min(len(times), sketchLines)]
}
