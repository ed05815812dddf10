package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/lab/experiments"
)

// The test clicks through every cell of every experiment's table, as a reader would. Package
// experiments tests the claims that the texts make. This test checks that the browser produces the
// same runs.
func TestLab_EveryExperimentRunsToItsVerdict(t *testing.T) {
	p := Open(t, laboratory)
	for _, e := range experiments.All() {
		t.Run(e.Slug, func(t *testing.T) {
			p := &Page{t: t, ctx: p.ctx}
			openExperiment(p, e.Number)
			startRun(p, fmt.Sprintf("[data-guess=%q]", e.Answer))
			skipToEnd(p)
			awaitText(p, ".said", "Right!")
			for r := range e.Rows {
				for c := range e.Cols {
					startRun(p, fmt.Sprintf("[data-cell='%d,%d']", r+1, c+1))
					got := skipToEnd(p)
					if want := e.Findings[r][c]; !want.Fits(got.Found) || got.Legal != want.Legal {
						t.Errorf("cell %d,%d: got %+v, want %+v", r, c, got, want)
					}
					checkSameOutsideBrowser(t, e.Order(r, c), got.Hash)
				}
			}
			if !Value[bool](p, "!!document.querySelector('.moral')") {
				t.Error("the page shows no conclusion after all cells have been run")
			}
		})
	}
}

// allCaptions is a JavaScript expression that steps through the run on the stage, and returns its
// captions with their times.
const allCaptions = `Array.from({length: Number(slider.max) + 1}, (_, i) => {
	slider.value = i;
	slider.dispatchEvent(new Event('input'));
	return sentence.textContent;
}).join('\n')`

// The first run of each experiment can be reached in five ways, and all must show the same run.
// If only the recording differs, it is out of date. `go -C test/browser run ./learn` replaces it.
func TestLab_RecordingSimulatorAndLinkGiveTheSameRun(t *testing.T) {
	offline := Open(t, withoutSimulator(t))
	live := Open(t, laboratory)
	for _, e := range experiments.All() {
		t.Run(e.Slug, func(t *testing.T) {
			offline := &Page{t: t, ctx: offline.ctx}
			openExperiment(offline, e.Number)
			recording := startRun(offline, "[data-guess]")
			if !recording.Recorded {
				t.Fatal("the page did not play the recording")
			}
			captions := Value[string](offline, allCaptions)

			p := &Page{t: t, ctx: live.ctx}
			compare := func(way string, got shownRun) {
				t.Helper()
				if got.Recorded || got.Hash != recording.Hash {
					t.Errorf("%s shows %+v, want a live run with the hash %q", way, got, recording.Hash)
				}
				if got := Value[string](p, allCaptions); got != captions {
					t.Errorf("%s has the captions:\n%s\nThe recording has:\n%s", way, got, captions)
				}
			}
			follow := func(link string) shownRun {
				t.Helper()
				forgetRun(p)
				Value[any](p, fmt.Sprintf("location.href = %q", link))
				return awaitRun(p)
			}
			compare("the run with all messages", follow(fmt.Sprintf("#/%d?cell=1,1&all", e.Number)))
			if e.Run.Placement != nil {
				return // free play cannot edit a placement
			}
			compare("Edit this run", startRun(p, "#own"))
			compare("the untouched form", startRun(p, "#run"))
			link := copyLink(p)
			openExperiment(p, e.Number)
			compare("the copied link", follow(link))
		})
	}
}

func TestLab_GuessIsFinal(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/3")
	startRun(p, "[data-guess=yes]")
	p.Press(kb.ArrowRight)
	address := Value[string](p, "location.hash")
	p.Click("[data-guess=no]")
	check(p, "location.hash", address)
	check(p, "document.querySelector('.guess [aria-pressed=true]').textContent", "yes")
	skipToEnd(p)
	awaitText(p, ".said", "You guessed: yes")
}

func TestLab_WrongGuessIsNotGreen(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/4")
	startRun(p, "[data-guess='10']")
	skipToEnd(p)
	p.Wait("!!document.querySelector('.said.wrong') && !document.querySelector('#verdict.good')")
}

func TestLab_TwoTabsKeepEachOthersProgress(t *testing.T) {
	site := withoutSimulator(t)
	first := Open(t, site+"#/1")
	second := first.OpenTab(site + "#/3")
	home := first.OpenTab(site)
	for _, p := range []*Page{first, second} {
		startRun(p, "[data-guess]")
		skipToEnd(p)
	}
	const started = "[...document.querySelectorAll('.experiments a:has(.on)')].map(a => a.hash).join() === '#/1,#/3'"
	home.Wait(started)
	home.Reload()
	home.Wait(started)
}

// The ring diagram of experiment 11 must mark as many partitions as moved as the run reports.
func TestLab_RingShowsTheMoves(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/11")
	const counts = "['.part', '.part.moved', '.point'].map(s => document.querySelectorAll(s).length).join()"
	// The numbers are the partitions, the moved partitions, and the points on the ring. Before the
	// run, no partition has moved.
	p.Wait(counts + " === '12,0,12'")
	startRun(p, "[data-guess]")
	p.Wait(fmt.Sprintf("%s === '12,%s,16'", counts, skipToEnd(p).Found))
}

func TestLab_LinksShowTheCodeOfTheCheckout(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/1")
	startRun(p, "[data-guess]")
	skipToEnd(p)
	p = Open(t, Value[string](p, "document.querySelector('.links a').href")) // the link opens a new tab
	awaitText(p, "#source .here", " Propose(")

	// Every link to a function or a section must highlight its line.
	for _, e := range experiments.All() {
		var targets []string
		for _, code := range e.Code {
			targets = append(targets, code.File+"#"+code.Func)
		}
		for _, link := range e.Read {
			if strings.Contains(link.To, ".md#") {
				targets = append(targets, link.To)
			}
		}
		for _, target := range targets {
			Value[any](p, fmt.Sprintf("location.hash = %q", target))
			p.Wait(fmt.Sprintf("source.dataset.shows === %q", target))
			if !Value[bool](p, "!!document.querySelector('#source .here')") {
				t.Errorf("experiment %d: no line is highlighted for %s", e.Number, target)
			}
		}
	}
}

// Clicking a key filters the diagram down to the events of that key.
func TestLab_KeyCanBeFollowed(t *testing.T) {
	p := Open(t, laboratory+"#/10")
	startRun(p, "[data-guess]")
	skipToEnd(p)
	// The label "list?" belongs to another key, so it must disappear while the key "weather" is
	// selected, and reappear when the filter is cleared.
	const showsList = "[...diagram.querySelectorAll('.mark, .label')].some(e => e.textContent.includes('list?'))"
	p.Wait(showsList)
	startRun(p, "[data-key=weather]")
	p.Wait("!" + showsList)
	check(p, "document.activeElement.dataset.key", "weather")
	p.Reload()
	awaitRun(p)
	check(p, "document.querySelector('#keys [aria-pressed=true]').dataset.key", "weather")
	startRun(p, "[data-key='']")
	p.Wait(showsList)
}
