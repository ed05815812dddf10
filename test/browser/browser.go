package browser

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// patience is how long a page may take for anything, on a busy machine.
const patience = time.Minute

// Page is a tab of a browser.
type Page struct {
	t   *testing.T
	ctx context.Context

	refusalsExpected atomic.Bool
}

// Open starts a browser, with a window of a laptop's size, and opens an address. Errors that the
// page logs fail the test.
func Open(t *testing.T, url string) *Page {
	t.Helper()
	ctx, cancel := chromedp.NewContext(context.Background())
	t.Cleanup(cancel)
	p := &Page{t: t, ctx: ctx}
	if err := chromedp.Do(ctx); err != nil { // starts the browser, which ends with this context
		t.Fatalf("no browser: %v (make test-browser installs one)", err)
	}
	p.Resize(1366, 768)
	go func() {
		for m, err := range chromedp.Console(ctx) {
			if err != nil {
				return
			}
			if p.refusalsExpected.Load() && strings.Contains(m.Text, "status of 403") {
				continue
			}
			if m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException {
				t.Errorf("the page logs an error: %s (%s:%d)", m.Text, m.URL, m.Line)
			}
		}
	}()
	p.Go(url)
	return p
}

func (p *Page) do(a chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	if err := chromedp.Do(ctx, a); err != nil {
		p.t.Fatal(err)
	}
}

// ExpectRefusals lets the test pass although the server answers later requests with 403 Forbidden,
// which the browser logs as an error.
func (p *Page) ExpectRefusals() { p.refusalsExpected.Store(true) }

// Resize sets the size of the window, in CSS pixels.
func (p *Page) Resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height))
}

// Go opens another address.
func (p *Page) Go(url string) { p.t.Helper(); p.do(chromedp.Navigate(url)) }

// Click clicks the first element that a CSS selector finds.
func (p *Page) Click(selector string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience)
	defer cancel()
	// The page may redraw the element between the search and the click. The click then has not happened.
	var err error
	for range 5 {
		err = chromedp.Do(ctx, chromedp.Click(chromedp.CSS(selector)))
		if err == nil {
			return
		}
	}
	p.t.Fatalf("clicking %s: %v", selector, err)
}

// Press sends keys to the element that has the focus.
func (p *Page) Press(keys string) { p.t.Helper(); p.do(chromedp.KeyEvent(keys)) }

// Wait waits until a JavaScript expression is true.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	_, err := chromedp.Run(p.ctx, chromedp.Poll[any](expression, chromedp.WithPollingTimeout(patience)))
	if err != nil {
		text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		p.t.Fatalf("waiting for %s: %v\nthe page says:\n%s", expression, err, text)
	}
}

// Value returns the value of a JavaScript expression.
func Value[T any](p *Page, expression string) T {
	p.t.Helper()
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.t.Fatalf("evaluating %s failed: %v", expression, err)
	}
	return v
}
