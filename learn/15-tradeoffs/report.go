package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/theme"
)

// This file presents the results of the workload. It prints a table that compares each store's
// outcomes with the student's prediction, and draws a picture of every request.

// problems returns the names of the bad outcomes that occur in the history, such as "refused
// stale", or "nothing" if there are none.
func (h *history) problems() string {
	var names []string
	for _, o := range []outcome{refused, stale, lost} {
		if h.count(o) > 0 {
			names = append(names, outcomeNames[o])
		}
	}
	if len(names) == 0 {
		return "nothing"
	}
	return strings.Join(names, " ")
}

// parsePrediction parses lines such as "your Raft: stale lost". It returns the predicted problems
// for each store, in the same format as history.problems. Stores whose prediction is still a
// question mark are omitted.
func parsePrediction(text string) (map[string]string, error) {
	prediction := map[string]string{}
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "#")
		name, guess, hasColon := strings.Cut(line, ":")
		words := strings.Fields(strings.ReplaceAll(guess, ",", " "))
		if strings.TrimSpace(line) == "" || slices.Equal(words, []string{"?"}) {
			continue
		}
		var known []string
		for _, word := range []string{"refused", "stale", "lost", "nothing"} {
			if slices.Contains(words, word) {
				known = append(known, word)
			}
		}
		if !hasColon || len(known) == 0 || len(known) != len(words) {
			return nil, fmt.Errorf("%q: after the colon, write any of refused, stale and lost, or the word nothing",
				strings.TrimSpace(line))
		}
		prediction[strings.TrimSpace(name)] = strings.Join(known, " ")
	}
	return prediction, nil
}

// table formats each store's counts, along with whether the prediction for that store was right.
func table(histories []*history, prediction map[string]string) string {
	const row = "%-29s %8v %8v %6v %5v   %s\n"
	text := fmt.Sprintf(row, "store", "answered", "refused", "stale", "lost", "your prediction")
	for _, h := range histories {
		verdict := "none"
		if guess, ok := prediction[h.store]; ok && guess == h.problems() {
			verdict = "right"
		} else if ok {
			verdict = "wrong: " + guess
		}
		answered := requests - h.count(refused)
		text += fmt.Sprintf(row, h.store, answered, h.count(refused), h.count(stale), h.count(lost), verdict)
	}
	return text
}

// The layout of the picture, in pixels.
const (
	left, top     = 250, 56
	cell, spacing = 14, 8 // the size of a request's mark, and the spacing between marks
	rowHeight     = 2*cell + 16
	width         = left + requests*spacing + 24
)

// shapes gives each outcome its own shape as well as its own color, for readers who cannot
// distinguish the colors.
var shapes = []string{
	good:    `<circle cx="7" cy="7" r="3.5" fill="var(--good)"/>`,
	refused: `<rect x="2" y="2" width="10" height="10" fill="none" stroke="var(--soft)" stroke-width="1.5"/>`,
	stale:   `<path d="M7 1 13 12H1z" fill="var(--odd)"/>`,
	lost:    `<path d="M2 2 12 12M12 2 2 12" stroke="var(--bad)" stroke-width="3"/>`,
}

// picture returns an SVG image with one mark per request.
func picture(histories []*history) string {
	var b strings.Builder
	text := func(x, y int, content string) { fmt.Fprintf(&b, `<text x="%d" y="%d">%s</text>`+"\n", x, y, content) }
	mark := func(x, y int, o outcome) { fmt.Fprintf(&b, `<use href="#%s" x="%d" y="%d"/>`, outcomeNames[o], x, y) }
	bottom := top + len(histories)*rowHeight
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" width="%[1]d" role="img">
<title>The outcome of each request, in each store</title>
<style>%[3]s text { font: 13px system-ui, sans-serif; fill: var(--ink); }</style>
<rect width="100%%" height="100%%" fill="var(--paper)"/>`, width, bottom+40, theme.CSS)
	fmt.Fprintf(&b, `<rect x="%d" y="16" width="%d" height="%d" fill="var(--bad)" opacity=".1"/>`,
		left+cutAt*spacing, (healAt-cutAt)*spacing, bottom-16)
	text(left, 36, "time →")
	text(left+cutAt*spacing+8, 36, fmt.Sprint("Ana's node is isolated for ", (healAt-cutAt)*interval))
	for i, h := range histories {
		y := top + i*rowHeight
		fmt.Fprintf(&b, `<path d="M12 %dH%d" stroke="var(--line)"/>`, y-8, width-12)
		text(12, y+cell+4, h.store)
		for client, name := range clientNames {
			text(left-32, y+client*cell+12, name)
		}
		for r := range request(requests) {
			mark(left+int(r)*spacing, y+r.client()*cell, h.outcome(r))
		}
	}
	for o, shape := range shapes {
		fmt.Fprintf(&b, `<defs><g id="%s">%s</g></defs>`, outcomeNames[o], shape)
		mark(left+o*100, bottom+8, outcome(o))
		text(left+o*100+20, bottom+20, outcomeNames[o])
	}
	return b.String() + "</svg>\n"
}
