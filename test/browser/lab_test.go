package browser

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/experiments"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/lab/site"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file tests the laboratory, a teaching website that runs VegaDB's simulator in the browser as
// WebAssembly. Each experiment asks the reader to guess an outcome, plays a simulated run as a
// diagram, and ends with a verdict. A table of settings (the "dial") selects variants of the run.
// In free play, readers configure a run themselves.
//
// TestMain builds and serves the site. The tests follow the page's state through the JavaScript
// object window.lab.

// source is the root of the main module, from which the laboratory is built, relative to this
// package.
const source = "../.."

// laboratory is the URL of the site under test, and siteDir is the directory that holds its files.
var laboratory, siteDir string

// simulator executes runs outside the browser, for comparison.
var simulator labtest.Runner

func TestMain(m *testing.M) {
	if err := os.Chdir(source); err != nil {
		panic(err)
	}
	dir, err := os.MkdirTemp("", "vegadb-lab-")
	if err != nil {
		panic(err)
	}
	siteDir = dir
	ctx, stop := context.WithCancel(context.Background())
	if err := site.Write(ctx, dir, os.Stderr); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	laboratory = "http://" + l.Addr().String() + "/"
	go func() { _ = site.Serve(ctx, l, dir, nil) }()
	code := m.Run()
	stop()
	simulator.Remove()
	os.RemoveAll(dir)
	os.Exit(code)
}

// runResult is the result that the page stores in window.lab.ended once a run has been played to
// its end.
type runResult struct {
	Number int    `json:"number"`
	Dial   string `json:"dial"`
	Found  string `json:"found"`
	Legal  bool   `json:"legal"`
	Hash   string `json:"hash"` // hash of all events in the run
}

// skipToEnd waits until the page shows a run of the experiment with the given number, uses the
// keyboard to skip to its end, and returns its result. dial identifies the run's table cell as
// "row,column".
func skipToEnd(p *Page, number int, dial string) runResult {
	p.t.Helper()
	p.Wait(fmt.Sprintf("window.lab.shows === '%d/%s'", number, dial))
	Value[any](p, "document.getElementById('slider').focus()")
	p.Press(kb.End)
	p.Wait(fmt.Sprintf("window.lab.ended?.number === %d && window.lab.ended.dial === %q", number, dial))
	return Value[runResult](p, "window.lab.ended")
}

// The test clicks through every cell of every experiment's table, as a reader would. Package
// experiments tests the claims that the texts make. This test checks that the browser produces the
// same runs.
func TestLab_EveryExperimentRunsToItsVerdict(t *testing.T) {
	p := Open(t, laboratory)
	for _, e := range experiments.All() {
		t.Run(e.Slug, func(t *testing.T) {
			p := &Page{t: t, ctx: p.ctx}
			p.Go(fmt.Sprintf("%s#/%d", laboratory, e.Number))
			p.Wait(fmt.Sprintf("document.querySelector('#notes h1')?.textContent === %q", e.Title))
			p.Click(fmt.Sprintf("[data-guess=%q]", e.Answer))
			for r := range e.Rows {
				for c := range e.Cols {
					// The guess has already started the run of cell 0,0. The other cells need a
					// click.
					if r+c > 0 {
						p.Click(fmt.Sprintf("[data-dial='[%d,%d]']", r, c))
					}
					got := skipToEnd(p, e.Number, fmt.Sprintf("%d,%d", r, c))
					if want := e.Findings[r][c]; !want.Fits(got.Found) || got.Legal != want.Legal {
						t.Errorf("cell %d,%d: got %+v, want %+v", r, c, got, want)
					}
					// The first run is a recording. Showing the minor messages makes the page run
					// the simulator.
					if r+c == 0 {
						p.Wait("document.querySelector('.said').textContent.endsWith('Right!')")
						Value[any](p, "window.lab.simulated = null, document.getElementById('all').click()")
						p.Wait("window.lab.simulated !== null")
						got.Hash = Value[string](p, "window.lab.simulated")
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

// The first run of an experiment must work before the simulator has been downloaded, for example
// while lab/serve is still building it.
func TestLab_FirstVerdictDoesNotWaitForTheSimulator(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	// The server withholds the simulator until built is closed.
	built := make(chan struct{})
	go func() { _ = site.Serve(t.Context(), l, siteDir, built) }()
	p := Open(t, "http://"+l.Addr().String()+"/#/3")
	p.Click("[data-guess=yes]")
	skipToEnd(p, 3, "0,0")
	p.Wait("document.querySelector('.said').textContent.endsWith('The answer is: no.')")
	// Any other cell needs the simulator, so the page must show progress bars while it waits.
	p.Click("[data-dial='[2,0]']")
	p.Wait("!!document.querySelector('#verdict progress') && !!document.querySelector('header progress')")

	// The reader leaves while the run is pending. When the run completes, it must not replace the
	// new page.
	p.Click("nav a[href='#/free']")
	p.Wait("!!document.querySelector('#free')")
	Value[any](p, `new MutationObserver(() => window.loaded ||= document.querySelector('header progress')?.value)
		.observe(document.querySelector('header'), {childList: true, subtree: true})`)
	close(built)
	p.Wait("window.loaded > 0 && window.lab.runs.length >= 2 && !document.querySelector('progress')")
	if !Value[bool](p, "!!document.querySelector('#free') && window.lab.shows === '3/0,0'") {
		t.Error("the pending run of experiment 3 replaced the free play page")
	}
}

// The test follows an exercise from experiment 1. It disables retries and injects a fault into the
// replies of node 1 by clicking on the node, which leaves a request with an unknown outcome.
func TestLab_FaultCanBeClicked(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Click("[data-fault] button")
	Value[any](p, "document.querySelector('#free').retry.value = 'no'")
	p.Click(".card.n1:has([data-break]) h2")
	p.Click("#menu [value=replies]")
	p.Wait("!!window.lab.shows")
	p.Wait("[...document.querySelectorAll('#diagram .mark')].some(e => e.textContent === 'unknown')")
	got := Value[string](p, "[...document.querySelectorAll('#faults select, [name=retry]')].map(e => e.value).join()")
	// The form must reflect the clicks: node 1, a fault in its replies, and no retries.
	if got != "1,replies,no" {
		t.Errorf("form values = %q, want 1,replies,no", got)
	}
}

// Experiments 8 and 10 use faults that the menu does not offer. Opening their runs in free play
// must preserve those faults.
func TestLab_FormPreservesTheFaultsOfAnExperiment(t *testing.T) {
	p := Open(t, laboratory)
	for _, number := range []int{8, 10} {
		p.Go(fmt.Sprintf("%s#/%d", laboratory, number))
		p.Click("[data-guess]")
		first := skipToEnd(p, number, "0,0")
		// Open the run in free play, where window.lab.shows is a hash instead of "number/dial".
		p.Click("#own[href]")
		p.Wait("!window.lab.shows.includes('/')")
		// Run it again from the form. The verdict must be the same as in the experiment.
		Value[any](p, "window.lab.shows = window.lab.ended = null")
		p.Click("#free .run")
		p.Wait("!!window.lab.shows")
		Value[any](p, "document.getElementById('slider').focus()")
		p.Press(kb.End)
		p.Wait(fmt.Sprintf("window.lab.ended?.legal === %v", first.Legal))
	}
}

// The ring diagram of experiment 11 must mark as many partitions as moved as the run reports.
func TestLab_RingShowsTheMoves(t *testing.T) {
	p := Open(t, laboratory+"#/11")
	const counts = "['.part', '.part.moved', '.point'].map(s => document.querySelectorAll(s).length).join()"
	// The numbers are the partitions, the moved partitions, and the points on the ring. Before the
	// run, no partition has moved.
	p.Wait(counts + " === '12,0,12'")
	p.Click("[data-guess]")
	p.Wait(fmt.Sprintf("%s === '12,%s,16'", counts, skipToEnd(p, 11, "0,0").Found))
}

func TestLab_PhoneShowsLabelsAndScrollsToTheTitle(t *testing.T) {
	p := Open(t, laboratory+"#/1")
	p.Resize(390, 844)
	p.Click("[data-guess]")
	skipToEnd(p, 1, "0,0")
	p.Wait("scrollY > 0 && [...document.querySelectorAll('.label.raft')].some(e => e.textContent === 'still leader?')")
	Value[any](p, `document.querySelector(".ways a[href='#/2']").click()`)
	p.Wait("document.title.startsWith('How stale') && scrollY === 0")
}

// The verdict is inserted above the diagram while the reader is still watching it, and must not
// push the diagram out of view.
func TestLab_PhoneKeepsThePictureInViewAtTheVerdict(t *testing.T) {
	const inView = "Math.abs(document.getElementById('stage').getBoundingClientRect().top) < 2"
	p := Open(t, laboratory+"#/3")
	p.Resize(390, 844)
	p.Click("[data-guess]")
	p.Wait("window.lab.shows && " + inView)
	skipToEnd(p, 3, "0,0")
	p.Wait(inView)
}

// layoutProblems is a JavaScript expression that lists the labels that overlap or are clipped.
const layoutProblems = `(() => {
	const problems = [], svg = document.getElementById('diagram'), frame = svg.getBoundingClientRect();
	const shapes = [...svg.querySelectorAll('text, .mark rect, .mark circle')].filter(e => e.tagName !== 'text' || e.textContent)
		.map(e => ({ e, box: e.getBoundingClientRect(), name: e.textContent || 'the mark ' + e.parentNode.textContent }));
	for (const [i, a] of shapes.entries()) {
		if (a.box.left < frame.left - 1 || a.box.right > frame.right + 1) problems.push(a.name + ' is cut off');
		for (const b of shapes.slice(0, i)) {
			const wide = Math.min(a.box.right, b.box.right) - Math.max(a.box.left, b.box.left);
			const tall = Math.min(a.box.bottom, b.box.bottom) - Math.max(a.box.top, b.box.top);
			if (a.e.parentNode !== b.e.parentNode && wide > 1 && tall > 3) problems.push(a.name + ' overlaps ' + b.name);
		}
	}
	for (const e of document.querySelectorAll('#cards *, #notes button, #player *, nav')) {
		if (e.clientWidth && e.scrollWidth > e.clientWidth + 1) problems.push(e.textContent + ' does not fit');
	}
	return problems;
})()`

func TestLab_LabelsFitOnALaptop(t *testing.T) {
	p := Open(t, laboratory)
	p.Resize(1280, 4000) // tall enough to draw the whole diagram
	for _, e := range experiments.All() {
		p.Go(fmt.Sprintf("%s#/%d", laboratory, e.Number))
		p.Wait(fmt.Sprintf("document.querySelector('#notes h1')?.textContent === %q", e.Title))
		p.Click("[data-guess]")
		skipToEnd(p, e.Number, "0,0")
		for _, problem := range Value[[]string](p, layoutProblems) {
			t.Errorf("experiment %d: %s", e.Number, problem)
		}
	}
}

func TestLab_WrongGuessIsNotGreen(t *testing.T) {
	p := Open(t, laboratory+"#/4")
	p.Click("[data-guess='10']")
	skipToEnd(p, 4, "0,0")
	p.Wait("!!document.querySelector('.said.wrong') && !document.querySelector('#verdict.good')")
}

func TestLab_PhoneShowsNoLabelOverAMark(t *testing.T) {
	p := Open(t, laboratory+"#/13")
	p.Resize(390, 3000)
	p.Click("[data-guess]")
	skipToEnd(p, 13, "0,0")
	p.Wait("[...document.querySelectorAll('.label')].some(e => e.textContent === 'FENCE')")
	const overlaps = `[...document.querySelectorAll('#diagram .label text')].flatMap(label =>
		[...document.querySelectorAll('#diagram .mark:has(.in)')].filter(mark => {
			const a = label.getBoundingClientRect(), b = mark.getBoundingClientRect();
			return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
		}).map(mark => label.textContent + ' over ' + mark.textContent)).join()`
	if got := Value[string](p, overlaps); got != "" {
		t.Errorf("labels overlap marks: %s", got)
	}
}

func TestLab_LinksShowTheCodeOfTheCheckout(t *testing.T) {
	p := Open(t, laboratory+"#/1")
	p.Click("[data-guess]")
	skipToEnd(p, 1, "0,0")
	p = Open(t, Value[string](p, "document.querySelector('.links a').href")) // the link opens a new tab
	p.Wait("document.querySelector('#source .here')?.textContent.includes(' Propose(')")
}

// A reader changes an experiment and shares the link. The link must reproduce the same run in
// another browser.
func TestLab_LinkReplaysTheSameRun(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Wait("!!document.querySelector('#free textarea')")
	p.Click("#free .run")
	p.Wait("!!window.lab.shows")
	Value[any](p, "document.getElementById('slider').focus()")
	p.Press(kb.End)
	p.Wait("!!window.lab.ended")
	first := Value[runResult](p, "window.lab.ended")
	link := Value[string](p, "location.href")

	other := Open(t, link)
	other.Wait("!!window.lab.shows")
	if again := Value[string](other, "window.lab.shows"); again != first.Hash || first.Hash == "" {
		t.Errorf("the link produced a run with hash %q, want %q", again, first.Hash)
	}
}

// Clicking a key filters the diagram down to the events of that key.
func TestLab_KeyCanBeFollowed(t *testing.T) {
	p := Open(t, laboratory+"#/10")
	p.Wait("!!document.querySelector('[data-guess]')")
	p.Click("[data-guess]")
	skipToEnd(p, 10, "0,0")
	const marks = "[...document.querySelectorAll('#diagram .mark, #diagram .label')].map(e => e.textContent).join()"
	// The label "list?" belongs to another key, so it must disappear while the key "weather" is
	// selected, and reappear when the filter is cleared.
	p.Wait(marks + ".includes('list?')")
	p.Click("[data-key=weather]")
	p.Wait("window.lab.follows === 'weather' && !" + marks + ".includes('list?')")
	p.Click("[data-key='']")
	p.Wait("window.lab.follows === '' && " + marks + ".includes('list?')")
}

// When a simulation fails, its failure message includes a link that opens the run in the
// laboratory.
func TestLab_FailureLinkOpensTheFailingRun(t *testing.T) {
	for _, flags := range []string{"-seed 3 -safety-ms 1000", "-seed 4 -safety-ms 1000 -features none -faults power -every-ms 200 -mutant early-ack"} {
		_, order, _ := strings.Cut(world.Link(flags), "#")
		p := Open(t, laboratory+"#"+order)
		p.Wait("!!window.lab.shows")
		checkSameOutsideBrowser(t, &lab.Order{Flags: flags}, Value[string](p, "window.lab.shows"))
	}
}

// checkSameOutsideBrowser checks that a run in the browser has the same hash as the same run in a
// separate process. The check is skipped except on Linux, the only system where both are available.
func checkSameOutsideBrowser(t *testing.T, o *lab.Order, hash string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		return
	}
	if native := simulator.Run(t, o); native.Hash != hash {
		t.Errorf("%+v: hash is %s in a process but %s in the browser", o, native.Hash, hash)
	}
}

// Visitors on a slow connection should see the question immediately, and the simulator soon after.
func TestLab_SiteIsSmall(t *testing.T) {
	size := func(pattern string) (sum, largest int64) {
		files, _ := filepath.Glob(filepath.Join(siteDir, pattern))
		for _, name := range files {
			if info, err := os.Stat(name); err == nil {
				sum += info.Size()
				largest = max(largest, info.Size())
			}
		}
		return sum, largest
	}
	// The WebAssembly binary contains the whole server (see docs/design/testing.md). If this check fails,
	// look for a large new dependency.
	if wasm, _ := size("lab.wasm.gz"); wasm == 0 || wasm > 11_500_000 {
		t.Errorf("the compressed WebAssembly binary is %d bytes, want 1 to 11,500,000", wasm)
	}
	if _, recording := size("recording-*.json"); recording > 40_000 {
		t.Errorf("the largest recording is %d bytes, want at most 40,000", recording)
	}
	html, _ := size("*.html")
	css, _ := size("*.css")
	js, _ := size("*.js")
	list, _ := size("experiments.json")
	_, experiment := size("experiment-*.json")
	viewer, _ := size("source.*") // loaded as a separate page
	if page := html + css + js - viewer + list + experiment; page > 125_000 {
		t.Errorf("the page with its largest experiment is %d bytes, want at most 125,000", page)
	}
}
