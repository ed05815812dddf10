package browser

import (
	"testing"

	"github.com/chromedp/chromedp/kb"
)

const (
	focusedID = "document.activeElement.id"
	isPlaying = "play.ariaLabel === 'Pause'"
)

// checkSpacePauses checks that Space pauses and resumes the run that has just been started, without
// restarting it or moving the focus.
func checkSpacePauses(p *Page) {
	p.t.Helper()
	focus := Value[string](p, focusedID)
	if focus == "" {
		p.t.Error("starting the run dropped the keyboard focus")
	}
	p.Wait(isPlaying + " && slider.value > 0")
	forgetRun(p)
	p.Press(" ")
	check(p, isPlaying, false)
	check(p, "slider.value > 0", true)
	p.Press(" ")
	check(p, isPlaying, true)
	check(p, "window.lab.shows === null", true)
	check(p, focusedID, focus)
}

func TestLab_ExperimentWorksWithTheKeyboard(t *testing.T) {
	p := Open(t, laboratory)
	p.Wait("!!document.getElementById('open-1')")
	Value[any](p, "document.getElementById('open-1').focus()")
	p.Press(kb.Enter)
	p.Wait("document.activeElement.matches('#notes h1')")
	p.Press(kb.Tab + " ")
	awaitRun(p)
	checkSpacePauses(p)
	for !Value[bool](p, "!!window.lab.ended") {
		p.Press(kb.ArrowRight)
	}
	check(p, focusedID, "cell-1,1")

	// Space still selects a cell other than the current one.
	forgetRun(p)
	p.Press(kb.Tab + " ")
	awaitRun(p)
	check(p, focusedID, "cell-1,2")
	checkSpacePauses(p)

	// The player must not react to keys once its page is gone.
	p.Click(".brand")
	p.Wait("document.activeElement.matches('#home h1')")
	p.Press(" " + kb.ArrowRight)
	check(p, isPlaying, false)
	check(p, "location.hash", "#/")
}

func TestLab_FreePlayKeepsTheFocus(t *testing.T) {
	p := Open(t, laboratory+"#/free")
	startRun(p, "#run")
	check(p, focusedID, "run")
	checkSpacePauses(p)

	step := Value[string](p, "document.getElementById('break-3').focus(), slider.value")
	p.Wait("slider.value > " + step)
	check(p, focusedID, "break-3")
	forgetRun(p)
	p.Press(kb.Enter)
	p.Wait("menu.open")
	p.Press(kb.Enter)
	awaitRun(p)
	check(p, "faults.children.length", 2)
	p.Wait(focusedID + " === 'break-3'")

	p.Click("[data-fault] button")
	check(p, focusedID, "add-1")
}
