package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// whatIsShown is a JavaScript expression that describes the run and step on the screen.
const whatIsShown = `JSON.stringify([window.lab.shows.hash, slider.value, play.ariaLabel, all.checked,
	sentence.querySelector('p').lastChild.textContent, document.querySelector('#verdict h2')?.textContent,
	document.querySelector('#notes [aria-pressed=true]')?.id, document.querySelector('textarea')?.value])`

// checkAddressRestores checks that reloading the page, and opening its address in another browser,
// both show what it shows now. The run must be paused.
func checkAddressRestores(p *Page) {
	p.t.Helper()
	want := Value[string](p, whatIsShown)
	other := Open(p.t, Value[string](p, "location.href"))
	p.Reload()
	for _, page := range []*Page{p, other} {
		awaitRun(page)
		check(page, whatIsShown, want)
	}
}

// travel moves through the browser's history, and waits for the run at that entry.
func travel(p *Page, entries int) {
	p.t.Helper()
	forgetRun(p)
	Value[any](p, fmt.Sprintf("history.go(%d)", entries))
	awaitRun(p)
}

func TestLab_AddressHoldsTheFirstRun(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/1")
	startRun(p, "[data-guess]")
	p.Press(kb.ArrowRight + kb.ArrowRight)
	checkAddressRestores(p)
	// The verdict stays when the reader steps back from the end.
	skipToEnd(p)
	p.Press(kb.ArrowLeft)
	checkAddressRestores(p)
	want := Value[string](p, whatIsShown)

	// Steps do not add history entries, so going back once returns to the question.
	Value[any](p, "history.back()")
	p.Wait("location.hash === '#/1' && !!document.querySelector('.guess button:not([aria-disabled])')")
	travel(p, 1)
	check(p, whatIsShown, want)
	openExperiment(p, 2)
	travel(p, -1)
	check(p, whatIsShown, want)
}

func TestLab_AddressHoldsTheCellAndAllMessages(t *testing.T) {
	p := Open(t, laboratory+"#/5")
	startRun(p, "[data-guess]")
	first := skipToEnd(p)
	step := Value[string](p, "slider.value")
	if live := startRun(p, "#all"); live.Recorded || live.Hash != first.Hash {
		t.Errorf("ticking all messages shows %+v, want a live run with the hash %q", live, first.Hash)
	}
	check(p, "slider.value", step)
	p.Wait("!!document.querySelector('.arrow.minor')")
	want := Value[string](p, whatIsShown)

	startRun(p, "[data-cell='2,1']")
	p.Press(kb.ArrowLeft)
	checkAddressRestores(p)
	travel(p, -1)
	check(p, whatIsShown, want)
}

func TestLab_AddressHoldsTheRunOfFreePlay(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	typeScript(p, "\n# As typed.\nAna   20  put note milk\n\nBen 90 get note")
	startRun(p, "#run")
	p.Press(kb.ArrowRight + kb.ArrowRight)
	checkAddressRestores(p)
	want := Value[string](p, whatIsShown)
	if link := copyLink(p); link != Value[string](p, "location.href") {
		t.Errorf("Copy link copied %s, want the address", link)
	}

	typeScript(p, "Cy 20 incr likes")
	startRun(p, "#run")
	travel(p, -1)
	check(p, whatIsShown, want)
}

func TestLab_UnfinishedScriptSurvivesAReloadAndAnotherPage(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/free")
	typeScript(p, "Ana 20 pu")
	p.Reload()
	p.Wait("document.querySelector('textarea')?.value === 'Ana 20 pu'")
	openExperiment(p, 1)
	Value[any](p, "history.back()")
	p.Wait("document.querySelector('textarea')?.value === 'Ana 20 pu'")
}

// Browsers ignore a page that changes its address too often.
func TestLab_AddressFollowsAFastSlider(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/1?guess=1&step=1")
	awaitRun(p)
	Value[any](p, "for (let i = 0; i < 150; i++) { next.click(); back.click() }; next.click(); next.click()")
	p.Wait("location.hash === '#/1?guess=1&step=3'")
}

func TestLab_WrongAddressIsExplained(t *testing.T) {
	p := Open(t, withoutSimulator(t)+"#/1?guess=1&step=999")
	awaitRun(p)
	check(p, "slider.value === slider.max", true)
	for _, c := range []struct{ address, want string }{
		{"#/foo", "no page “foo”"},
		{"#/99", "no experiment 99"},
		{"#/1?cell=9,9", "does not have the run"},
		{"#/100%", "no page “100%”"},
		{"#/s/cut-off", "does not contain a run"},
	} {
		Value[any](p, fmt.Sprintf("location.hash = %q", c.address))
		awaitText(p, "#home [role=alert]", c.want)
		check(p, "home.checkVisibility() && !stage.checkVisibility()", true)
	}
}

// When a simulation fails, its failure message includes a link that opens the run in the
// laboratory.
func TestLab_FailureLinkOpensTheFailingRun(t *testing.T) {
	for _, flags := range []string{
		"-seed 3 -safety-ms 1000",
		"-seed 4 -safety-ms 1000 -features none -faults power -every-ms 200 -mutant early-ack",
	} {
		_, order, _ := strings.Cut(world.Link(flags), "#")
		p := Open(t, laboratory+"#"+order)
		// These runs can take longer than Wait allows. The page itself limits their duration.
		for !Value[bool](p, "!!window.lab?.shows || !!document.querySelector('[role=alert], .error')") {
			time.Sleep(time.Second)
		}
		checkSameOutsideBrowser(t, &lab.Order{Flags: flags}, awaitRun(p).Hash)
	}
}
