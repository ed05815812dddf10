package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
)

const promptHasFocus = `document.activeElement?.getAttribute('aria-label') === 'Command'`

// enter pastes text on the Commands page and presses Enter. It then waits until the last reply
// contains want, unless want is empty.
func enter(p *browser.Page, text, want string) {
	p.Wait(promptHasFocus)
	browser.Value[any](p, `document.activeElement.select()`)
	p.Insert(text)
	p.Press("\r")
	if want != "" {
		waitForText(p, ".output li:last-child pre", want)
	}
}

// recall returns the newest line in the history.
func recall(p *browser.Page) string {
	p.Wait(promptHasFocus)
	p.Press(kb.ArrowUp)
	return browser.Value[string](p, `document.activeElement.value`)
}

// wantReply checks the node's reply to a command.
func wantReply(t *testing.T, c *resptest.Client, command, want string) {
	t.Helper()
	if got := c.Words(command); !strings.Contains(got, want) {
		t.Errorf("%s = %q, want %q", command, got, want)
	}
}

func TestCommands_PastedLinesAreSeparateCommands(t *testing.T) {
	n := startNode(t)
	c := resptest.Dial(t, n.Addr())
	c.DoAll("SET p1 one", "SET p2 two", "SET GET three")
	p := browser.Open(t, pageURL(n, "commands"))
	waitForRedraw(p)
	enter(p, "DEL p1\r\n\r\nGET p2\n", `"two"`)
	wantReply(t, c, "EXISTS p1", "0")
	enter(p, "MULTI\nDEL p2\nDISCARD", "Nothing was executed: line 1")
	p.Wait(`document.activeElement.value === "MULTI\nDEL p2\nDISCARD"`) // so that the user can correct it
	p.Screenshot("commands-paste")
	enter(p, "INCR p2\nDEL p2", "The lines after line 1 were not executed")
	wantReply(t, c, "EXISTS p2 GET", "2")
	enter(p, `ECHO "a\r\nb"`, `"a\r\nb"`)
	enter(p, "INFO server", "# Server\nredis_version")
}

func TestCommands_HistoryHoldsNoPassword(t *testing.T) {
	p := browser.Open(t, pageURL(startNode(t), "commands"))
	enter(p, "PING", "PONG")
	enter(p, `"acl" setuser bob on >hunter2`, "OK")
	if strings.Contains(browser.Value[string](p, `document.body.innerText`), "hunter2") {
		t.Error("the page still shows the password")
	}
	enter(p, "AUHT hunter2", "unknown command")
	p.Reload()
	if line := recall(p); line != "PING" {
		t.Errorf("the newest line in the history is %q, want PING", line)
	}
}

func TestCommands_QuotedFlushAllNeedsConfirmation(t *testing.T) {
	n := startNode(t)
	c := resptest.Dial(t, n.Addr())
	c.Words("SET k v")
	p := browser.Open(t, pageURL(n, "commands"))
	for _, step := range []struct{ button, reply, keys string }{{"Cancel", "Canceled", "1"}, {"Execute", "OK", "0"}} {
		enter(p, `"FLUSHALL"`, "")
		waitForRedraw(p)
		p.ClickElement(buttonIn("dialog[open]", step.button), 2)
		waitForText(p, ".output li:last-child pre", step.reply)
		wantReply(t, c, "DBSIZE", step.keys)
		p.Click(".prompt textarea")
	}
	p.Wait(`document.querySelectorAll('.output li').length === 2`)
}

func TestAddresses_NoneThrows(t *testing.T) {
	n := startNode(t)
	p := browser.Open(t, pageURL(n, "keys/0/100%"))
	for address, page := range map[string]string{
		"keys/0/100%": "keys", "keys/x/%zz/": "keys", "nonsense": "overview", "%": "overview", "constructor": "overview",
	} {
		p.Go(pageURL(n, address))
		p.Wait(fmt.Sprintf(`document.querySelector('#%s').checkVisibility()`, page))
	}
	p.Go(pageURL(n, "cluster"))
	waitForText(p, "#cluster", "standalone")
	for range 2 { // from another page, and on Keys itself
		browser.Value[any](p, `document.activeElement.blur()`)
		p.Press("/")
		p.Wait(`document.activeElement.matches('#keys input[type=search]')`)
	}
}
