package simulator

import (
	"fmt"
	"html"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/theme"
)

// This file renders the trace of a run, either as text (Story) or as a diagram (SVG and HTML). In
// the diagram, each node has a lane, which is a vertical line, and each displayed step has a row.

type stepKind int

const (
	tickStep stepKind = iota
	messageStep
	requestStep
	eventStep
	foldStep // stands for the middle of a long pause
)

const crashed = "crashed"

// step is one entry in the trace of a run. It records either a call into the system or a change to
// the network.
type step struct {
	tick, node  int // node is 0 for a change to the network
	kind        stepKind
	content     any
	from, cause int   // for a message: the sender, and the index of the step that sent it
	state       State // the node's state after the step
	changed     bool
	lost        []packet // the messages sent in this step that never arrived
	notes       []string
}

// isRoutine reports whether a message, such as a heartbeat, marks itself as routine. Diagrams omit
// routine messages that have no effect.
func isRoutine(message any) bool {
	m, ok := message.(interface{ Routine() bool })
	return ok && m.Routine()
}

// describe returns the label of a step.
func (r *Result) describe(s step) string {
	switch {
	case s.node == 0:
		return fmt.Sprint(s.content)
	case s.kind == tickStep:
		return r.name(s.node) + ": its clock ticks"
	case s.kind == messageStep && r.namer != nil:
		return fmt.Sprintf("%s ← %s: %v", r.name(s.node), r.name(s.from), s.content)
	case s.kind == messageStep:
		return fmt.Sprintf("node %d ← %d: %v", s.node, s.from, s.content)
	case s.kind == requestStep:
		return fmt.Sprintf("%s: %v", r.name(s.node), s.content)
	}
	return fmt.Sprintf("%s %v", r.name(s.node), s.content)
}

// rows selects the steps to display. It returns the trace indexes of the last limit interesting
// steps, and the number of earlier interesting steps that it omitted. A tick or a routine message
// is interesting only if it changed a node's state, has a note, sent a message that is displayed,
// or is the last step of the run.
func (r *Result) rows(limit int) (rows []int, omitted int) {
	shown := make([]bool, len(r.trace))
	// Walk backward, so that a displayed message marks the step that sent it before that step is
	// visited.
	for i, s := range slices.Backward(r.trace) {
		if r.namer != nil && s.tick == 0 && i < len(r.trace)-1 {
			// Skip the initial startup, which would create a lane even for a node that is never
			// involved.
			continue
		}
		quiet := s.kind == tickStep || isRoutine(s.content)
		if shown[i] || !quiet || s.changed || len(s.notes) > 0 || i == len(r.trace)-1 {
			rows = append(rows, i)
			if s.kind == messageStep {
				shown[s.cause] = true
			}
		}
	}
	omitted = max(0, len(rows)-limit)
	slices.Reverse(rows)
	return rows[omitted:], omitted
}

// Story formats the end of the run as text, with one line for each of at most limit steps.
func (r *Result) Story(limit int) string {
	var b strings.Builder
	rows, _ := r.rows(limit)
	width := max(3, len(fmt.Sprint(r.end)))
	for _, i := range rows {
		s := r.trace[i]
		fmt.Fprintf(&b, "  tick %*d  %v", width, s.tick, r.describe(s))
		if s.changed && s.state.Text != crashed && s.state != (State{}) {
			fmt.Fprintf(&b, "  ⇒ %s", strings.TrimSuffix(s.state.Text+"; "+s.state.Detail, "; "))
		}
		for _, note := range s.notes {
			fmt.Fprintf(&b, "  (%s)", note)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// The layout of the diagram, in pixels. Each step has its own row, so labels cannot overlap.
const (
	maxRows    = 250
	rowHeight  = 34
	laneWidth  = 170
	firstLane  = 70
	firstRow   = 50
	textWidth  = 490
	idleTicks  = 25 // the shortest time between two rows that is marked
	textLength = 76 // the number of characters that fit in textWidth
)

const diagramStyle = `
.run text { font-size: 12px; fill: var(--ink); paint-order: stroke; stroke: var(--paper); stroke-width: 3px; }
.run .who { font-size: 14px; font-weight: 600; text-anchor: middle; }
.run .soft { fill: var(--soft); } .run .note { fill: var(--client); } .run .bad { fill: var(--bad); }
.run .lane { stroke: var(--line); stroke-width: 2; } .run .leads { stroke: var(--good); stroke-width: 5; }
.run .down { stroke: var(--bad); stroke-dasharray: 2 6; }
.run .idle { stroke: var(--soft); stroke-dasharray: 8 6; } .run .fold { fill: var(--soft); opacity: .2; }
.run .message { fill: none; stroke: var(--node); marker-end: url(#tip); opacity: .75; }
.run .lost { stroke: var(--bad); stroke-dasharray: 3 3; }
.run circle, #tip { fill: var(--node); } .run .row { fill: transparent; } .run .row:hover { fill: var(--now); }
.run .network { fill: var(--odd); opacity: .15; } .run .broken { fill: var(--bad); opacity: .15; }
`

func laneX(lane int) int { return firstLane + (lane-1)*laneWidth }

// SVG returns a space-time diagram of the run, in which each node is a vertical line and time runs
// downward.
func (r *Result) SVG() string {
	rows, _ := r.rows(maxRows)
	nodes, lane := r.lanes(rows)
	width := laneX(len(nodes)+1) + textWidth
	height := firstRow + len(rows)*rowHeight
	var bands, lines, texts strings.Builder // layers, from back to front
	line := func(class string, x1, y1, x2, y2 int) {
		fmt.Fprintf(&lines, `<path class="%s" d="M%d %dL%d %d"/>`+"\n", class, x1, y1, x2, y2)
	}
	text := func(class string, x, y int, content string, length int) {
		short := content
		if runes := []rune(content); len(runes) > length {
			short = string(runes[:length-1]) + "…"
		}
		fmt.Fprintf(&texts, `<text class="%s" x="%d" y="%d">%s<title>%s</title></text>`+"\n",
			class, x, y, html.EscapeString(short), html.EscapeString(content))
	}
	text("soft", 4, 18, "tick", 4)
	states := make([]State, r.Plan.Nodes+1)
	for _, node := range nodes {
		text("who", laneX(lane[node]), 18, r.name(node), 16)
	}
	rowY := map[int]int{}
	// Track the dots and arrows drawn so far, so that later arrows can avoid them.
	occupied := obstacles{}
	next := 0
	for row, i := range rows {
		// Apply the steps that are not displayed too, so that every lane shows its node's current
		// state.
		for ; next <= i; next++ {
			states[r.trace[next].node] = r.trace[next].state
		}
		s := r.trace[i]
		x, y := laneX(lane[s.node]), firstRow+row*rowHeight
		rowY[i] = y
		band := "row"
		if r.Rule != "" && row == len(rows)-1 {
			band = "broken"
		} else if s.kind == foldStep {
			band = "fold"
		} else if s.node == 0 {
			band = "network"
		}
		fmt.Fprintf(&bands, `<rect class="%s" y="%d" width="%d" height="%d"/>`, band, y-rowHeight/2, width, rowHeight)
		for _, node := range nodes {
			line(laneClass(states[node]), laneX(lane[node]), y, laneX(lane[node]), y+rowHeight)
		}
		if row == 0 || r.trace[rows[row-1]].tick != s.tick {
			text("soft", 4, y+4, fmt.Sprint(s.tick), 6)
		}
		if row > 0 {
			previous := r.trace[rows[row-1]]
			isFolded := s.kind == foldStep || previous.kind == foldStep
			if idle := s.tick - previous.tick; idle >= idleTicks && !isFolded {
				line("idle", 0, y-rowHeight/2, width, y-rowHeight/2)
				text("soft", width-120, y-rowHeight/2+4, fmt.Sprintf("%d ticks later", idle), 20)
			}
		}
		if len(s.notes) == 0 {
			text("", width-textWidth, y+4, r.describe(s), textLength)
		} else {
			text("", width-textWidth, y-2, r.describe(s), textLength)
			text("note", width-textWidth, y+12, strings.Join(s.notes, "; "), textLength)
		}
		if s.node == 0 {
			continue
		}
		fmt.Fprintf(&texts, `<circle cx="%d" cy="%d" r="3.5"/>`, x, y)
		occupied[lane[s.node]] = append(occupied[lane[s.node]], float64(y))
		if s.changed || row == len(rows)-1 {
			text("", x+9, y-2, s.state.Text, 24)
			text("soft", x+9, y+12, s.state.Detail, 24)
		}
		if s.kind == messageStep {
			// If the sending step was omitted, its rowY is 0 and the arrow starts at the top of the
			// first row.
			a := arrow{from: lane[s.from], to: lane[s.node], top: max(rowY[s.cause], firstRow-rowHeight/2), bottom: y}
			fmt.Fprintf(&lines, `<path class="message" d="%s"/>`+"\n", occupied.route(a).path())
		}
		for _, p := range s.lost {
			if !isRoutine(p.message) {
				// Keep the line short and steep, so that it stays clear of the other arrows.
				end := x + (laneX(lane[p.to])-x)/17
				line("lost", x, y, end, y+23)
				fmt.Fprintf(&texts, `<text class="bad" x="%d" y="%d">×<title>lost on its way to %s: %s`+
					`</title></text>`, end-4, y+28, r.name(p.to), html.EscapeString(fmt.Sprint(p.message)))
			}
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" class="run" role="img" viewBox="0 0 %d %d" `+
		`width="%[1]d"><style>%[3]s</style><marker id="tip" viewBox="0 0 8 8" refX="11" refY="4" markerWidth="8" `+
		`markerHeight="8" orient="auto"><path d="M0 0 8 4 0 8z"/></marker>%s%s%s</svg>`,
		width, height, string(theme.CSS)+diagramStyle, bands.String(), lines.String(), texts.String())
}

func laneClass(state State) string {
	switch {
	case state.Leader:
		return "lane leads"
	case state.Text == crashed:
		return "lane down"
	}
	return "lane"
}

// HTML returns a self-contained web page that shows the diagram.
func (r *Result) HTML(title string) string {
	legend := r.origin() + " Time runs downward. A green line is a leader, a dotted line is a crashed " +
		"node, and × is a lost message. Routine messages that change nothing are left out, " +
		"and a dashed line or a gray row stands for a long stretch of time."
	if r.namer != nil {
		legend = strings.Replace(legend, "A green line is a leader, a dotted line is a crashed node,",
			"Nodes that are not involved are not shown. A dotted line is a crashed node,", 1)
	}
	if _, omitted := r.rows(maxRows); omitted > 0 {
		legend += fmt.Sprintf(" The first %d steps are also left out.", omitted)
	}
	color := "good"
	if r.Rule != "" {
		color = "bad"
		legend += ` The rule is broken in <a href="#end">the last row</a>.`
	}
	return fmt.Sprintf(`<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width"><title>%[1]s</title>
<style>
main { padding: 20px; } h1 { font-size: 20px; } svg { max-width: 100%%; } p { margin: 6px 0; max-width: 1100px; }
section { background: var(--card); border-left: 5px solid var(--%[2]s); padding: 10px 16px; border-radius: 6px; }
.legend { color: var(--soft); font-size: 14px; margin: 12px 0; }
</style>
<header><b>VegaDB course: a run of your nodes</b></header>
<main><section><h1>%[1]s</h1><p>%[3]s</p></section><p class="legend">%[4]s</p>
%[5]s
<p id="end">%[3]s</p></main></html>
`, html.EscapeString(title), color, html.EscapeString(r.Detail), legend, r.SVG())
}
