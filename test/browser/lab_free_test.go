package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

// typeInto replaces the text of a field.
func typeInto(p *Page, selector, text string) {
	p.t.Helper()
	p.Click(selector)
	Value[any](p, "document.activeElement.select()")
	p.Insert(text)
}

func typeScript(p *Page, script string) { p.t.Helper(); typeInto(p, "[name=script]", script) }

// choose selects an option by typing the beginning of its label.
func choose(p *Page, selector, label string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf("!!document.querySelector(%q)", selector))
	Value[any](p, fmt.Sprintf("document.querySelector(%q).focus()", selector))
	p.Press(label)
}

// copyLink clicks Copy link, and returns what the page has written to the clipboard.
func copyLink(p *Page) string {
	p.t.Helper()
	Value[any](p, "window.copied = '', navigator.clipboard.writeText = async (text) => { window.copied = text }, null")
	p.Click("#copy")
	p.Wait("!!window.copied")
	awaitText(p, "#status", "Copied")
	return Value[string](p, "window.copied")
}

// awaitProblem waits until the form shows a problem that contains text directly after the elements
// that match place. It checks that the user can see the problem without scrolling.
func awaitProblem(p *Page, place, text string) {
	p.t.Helper()
	selector := place + " + .problems"
	awaitText(p, selector, text)
	check(p, fmt.Sprintf(`(problem => {
		const box = problem.getBoundingClientRect();
		return [box.top + 2, box.bottom - 2].every(y => problem.contains(document.elementFromPoint(box.left + 2, y)));
	})(document.querySelector(%q))`, selector), true)
	check(p, "document.activeElement.getAttribute('aria-invalid')", "true")
	check(p, "document.body.innerText.includes('Simulating')", false)
}

const (
	belowScript   = "label:has(#editor)"
	belowSettings = ".row:has([name=seed])"
	wrongLines    = "[...document.querySelectorAll('#lines .wrong')].map(e => e.textContent).join()"
)

func TestLab_WrongScriptGetsAnErrorAtItsLine(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	padding := strings.Repeat("Ana  10   put k v\n", 20)
	for _, width := range []int64{1280, 390} {
		p.Resize(width, 640)
		for _, c := range []struct{ script, line string }{
			{"Ana 20 put k", "1"},
			{"\n# a typo\nAna 20 put k v\nBen 50 get k locl\n", "4"},
			{"Ana 20 put k v\nAna soon get k", "2"},
			{padding + "Ben 50 get k @9\n" + padding, "21"},
		} {
			typeScript(p, c.script)
			p.Click("#run")
			awaitProblem(p, belowScript, "Line "+c.line+":")
			check(p, wrongLines, c.line)
			check(p, "free.script.value", c.script)
			check(p, `(box => box.top >= free.script.getBoundingClientRect().top &&
				box.bottom <= free.script.getBoundingClientRect().bottom
			)(document.querySelector('#lines .wrong').getBoundingClientRect())`, true)
			p.Screenshot(fmt.Sprintf("lab-error-%s-%d", c.line, width))
		}
	}
	script := Value[string](p, "free.script.value")
	p.Reload()
	awaitProblem(p, belowScript, "Line 21:")
	check(p, "free.script.value", script)

	typeScript(p, "Ana 20 put k v")
	startRun(p, "#run")
	check(p, "document.querySelectorAll('.problems, [aria-invalid], #lines .wrong').length", 0)
}

func TestLab_WrongSettingGetsAnErrorAtItsField(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Resize(1280, 640)
	// The example uses node 2 in its third line and in its fault.
	choose(p, "[name=nodes]", "1")
	p.Click("#run")
	awaitProblem(p, belowScript, "Line 3:")
	p.Screenshot("lab-error-nodes")
	typeScript(p, "Ana 20 put k v")
	p.Click("#run")
	p.Wait("document.querySelectorAll('.problems').length === 1")
	awaitProblem(p, "[data-fault='0'] p", "2")

	choose(p, "[data-field=node]", "n")
	typeInto(p, "[data-field=for]", "0")
	p.Press(kb.Enter)
	awaitProblem(p, "[data-fault='0'] p", "at least 1")
	p.Click("[data-fault] button")
	for _, seed := range []string{"-1", "1.5", "99999999999999999999"} {
		typeInto(p, "[name=seed]", seed)
		p.Click("#run")
		awaitProblem(p, belowSettings, "The seed must be a whole number")
	}
	typeInto(p, "[name=seed]", "8")
	startRun(p, "#run")
	check(p, "document.querySelectorAll('.card:not(.client)').length", 1)
}

func TestLab_ValuesStayText(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Resize(390, 3000) // where labels are abbreviated
	p.Click("[data-fault] button")
	for _, value := range []string{"#ff0000", "<img src=x>", "**a** `b`", `a\*b`, "failed", "a = b #1"} {
		typeScript(p, "Ana 20 put k "+value+"\nBen 200 get k")
		startRun(p, "#run")
		if captions := Value[string](p, allCaptions); strings.Count(captions, value) < 2 {
			t.Errorf("the captions do not show %q being written and read:\n%s", value, captions)
		}
		check(p, "document.querySelectorAll('.card.client .big')[1].textContent", value)
		check(p, "document.querySelector('.mark.value').textContent", "= "+value)
		check(p, "document.querySelectorAll('img').length", 0)
	}
}

// The test follows an exercise from experiment 1. It disables retries and injects a fault into the
// replies of node 1 by clicking on the node, which leaves a request with an unknown outcome.
func TestLab_FaultCanBeClicked(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	p.Click("[data-fault] button")
	choose(p, "[name=retry]", "g")
	p.Click(".card.n1:has([data-break]) h2")
	startRun(p, "#menu [value=replies]")
	skipToEnd(p)
	p.Wait("[...document.querySelectorAll('#diagram .mark')].some(e => e.textContent === 'unknown')")
	got := Value[string](p, "[...document.querySelectorAll('#faults select, [name=retry]')].map(e => e.value).join()")
	// The form must reflect the clicks: node 1, a fault in its replies, and no retries.
	if got != "1,replies,no" {
		t.Errorf("form values = %q, want 1,replies,no", got)
	}
}

// Experiments 8 and 10 use faults that the menu does not offer, which must survive an edit.
func TestLab_FormPreservesTheFaultsOfAnExperiment(t *testing.T) {
	p := Open(t, laboratory)
	for _, number := range []int{8, 10} {
		openExperiment(p, number)
		startRun(p, "[data-guess]")
		first := skipToEnd(p)
		startRun(p, "#own")
		typeScript(p, "# a comment\n"+Value[string](p, "free.script.value"))
		startRun(p, "#run")
		if got := skipToEnd(p); got.Legal != first.Legal {
			t.Errorf("experiment %d: the edited run ends with %+v, want the verdict of %+v", number, got, first)
		}
	}
}

// Browsers offer the clipboard only to secure pages, which include those on a loopback address. The
// test therefore removes it.
func TestLab_CopyLinkWithoutAClipboardShowsTheLink(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/free")
	typeScript(p, "Cy 20 incr likes")
	Value[any](p, "delete Navigator.prototype.clipboard")
	p.Click("#copy")
	p.Wait("document.activeElement.id === 'link' && link.selectionEnd - link.selectionStart === link.value.length")
	check(p, "document.body.innerText.includes('Copied')", false)
	other := Open(t, Value[string](p, "link.value"))
	other.Wait("document.querySelector('textarea')?.value === 'Cy 20 incr likes'")
}
