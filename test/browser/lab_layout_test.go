package browser

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/lab/experiments"
)

func TestLab_PhoneShowsLabelsAndScrollsToTheTitle(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/1")
	p.Resize(390, 844)
	startRun(p, "[data-guess]")
	skipToEnd(p)
	p.Wait("scrollY > 0 && [...document.querySelectorAll('.label.raft')].some(e => e.textContent === 'still leader?')")
	Value[any](p, `document.querySelector(".ways a[href='#/2']").click()`)
	p.Wait("document.title.startsWith('How stale') && scrollY === 0")
}

// The verdict is inserted above the diagram while the reader is still watching it, and must not
// push the diagram out of view.
func TestLab_PhoneKeepsThePictureInViewAtTheVerdict(t *testing.T) {
	const inView = "Math.abs(document.getElementById('stage').getBoundingClientRect().top) < 2"
	p := Open(t, withoutSimulator(t)+"#/3")
	p.Resize(390, 844)
	startRun(p, "[data-guess]")
	p.Wait(inView)
	skipToEnd(p)
	p.Wait(inView)
}

// layoutProblems is a JavaScript expression that lists the labels that overlap or are clipped.
const layoutProblems = `(() => {
	const problems = [], svg = document.getElementById('diagram'), frame = svg.getBoundingClientRect();
	const shapes = [...svg.querySelectorAll('text, .mark rect, .mark circle')]
		.filter(e => e.tagName !== 'text' || e.textContent)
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
	p := Open(t, withoutSimulator(t))
	p.Resize(1280, 4000) // tall enough to draw the whole diagram
	for _, e := range experiments.All() {
		openExperiment(p, e.Number)
		startRun(p, "[data-guess]")
		skipToEnd(p)
		for _, problem := range Value[[]string](p, layoutProblems) {
			t.Errorf("experiment %d: %s", e.Number, problem)
		}
	}
}

func TestLab_PhoneShowsNoLabelOverAMark(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/13")
	p.Resize(390, 3000)
	startRun(p, "[data-guess]")
	skipToEnd(p)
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

func TestLab_PhoneHasSpaceForTheButtonsOfFiveNodes(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Resize(390, 844)
	choose(p, "[name=nodes]", "5")
	for _, script := range []string{"Ana 20 put k v\nBen 90 get k", "A 1 get k\nB 2 get k\nC 3 get k\nD 4 get k"} {
		typeScript(p, script)
		startRun(p, "#run")
		skipToEnd(p)
		check(p, `[...document.querySelectorAll('[data-break]')].filter(button => {
			const own = button.getBoundingClientRect(), card = button.parentNode.getBoundingClientRect();
			return own.left >= card.left && own.right <= card.right && button.scrollWidth <= button.clientWidth;
		}).length`, 5)
		p.Screenshot(fmt.Sprintf("lab-five-nodes-%d", len(script)))
	}
}

// Set $SCREENSHOTS to a directory to get a picture of each of these pages.
func TestLab_PagesFitTheWindow(t *testing.T) {
	site := withoutSimulator(t)
	for _, width := range []int64{1280, 390} {
		p := Open(t, site)
		p.Resize(width, 800)
		look := func(name string) {
			t.Helper()
			p.Wait("!document.getAnimations().length")
			check(p, "document.documentElement.scrollWidth <= innerWidth", true)
			p.Screenshot(fmt.Sprintf("lab-%s-%d", name, width))
		}
		awaitText(p, "#home h1", "What can go wrong")
		look("home")
		for _, number := range []int{11, 1} {
			openExperiment(p, number)
			look(fmt.Sprintf("%d-before", number))
			startRun(p, "[data-guess]")
			p.Press(kb.ArrowRight + kb.ArrowRight + kb.ArrowRight)
			look(fmt.Sprintf("%d-during", number))
			skipToEnd(p)
			look(fmt.Sprintf("%d-after", number))
		}
		p.Go(Value[string](p, "document.querySelector('.links a').href"))
		p.Wait("!!document.querySelector('#source .here')")
		look("source")
	}
}
