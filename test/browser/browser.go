package browser

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// stepTimeout limits each action and wait. It is generous because the machine may be busy.
const stepTimeout = time.Minute

// Page is a browser tab. Its methods fail the test if an action does not succeed.
type Page struct {
	t   *testing.T
	ctx context.Context

	forbiddenExpected atomic.Bool
}

// Open starts a browser with a laptop-sized window and navigates to url. Any error that the page
// logs fails the test.
func Open(t *testing.T, url string) *Page {
	t.Helper()
	ctx, cancel := chromedp.NewContext(context.Background())
	t.Cleanup(cancel)
	p := &Page{t: t, ctx: ctx}
	// The first call starts the browser, which exits when ctx is canceled.
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("cannot start a browser: %v (make test-browser installs one)", err)
	}
	p.Resize(1366, 768)
	go func() {
		for m, err := range chromedp.Console(ctx) {
			if err != nil {
				return
			}
			if p.forbiddenExpected.Load() && strings.Contains(m.Text, "status of 403") {
				continue
			}
			if m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException {
				t.Errorf("the page logged an error: %s (%s:%d)", m.Text, m.URL, m.Line)
			}
		}
	}()
	p.Go(url)
	return p
}

// do runs a browser action, and fails the test if it returns an error or exceeds stepTimeout.
func (p *Page) do(a chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, a); err != nil {
		p.t.Fatal(err)
	}
}

// ExpectForbidden allows later requests to fail with 403 Forbidden. The browser logs such responses
// as errors, which would otherwise fail the test.
func (p *Page) ExpectForbidden() { p.forbiddenExpected.Store(true) }

// Resize sets the size of the window, in CSS pixels.
func (p *Page) Resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height))
}

// Go navigates to url.
func (p *Page) Go(url string) { p.t.Helper(); p.do(chromedp.Navigate(url)) }

// Click clicks the first element that matches a CSS selector.
func (p *Page) Click(selector string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepTimeout)
	defer cancel()
	// If the page redraws the element between the lookup and the click, the click fails without any
	// effect, so it is safe to retry.
	var err error
	for range 5 {
		err = chromedp.Do(ctx, chromedp.Click(chromedp.CSS(selector)))
		if err == nil {
			return
		}
	}
	p.t.Fatalf("clicking %s: %v", selector, err)
}

// Press sends keystrokes to the focused element.
func (p *Page) Press(keys string) { p.t.Helper(); p.do(chromedp.KeyEvent(keys)) }

// Wait waits until a JavaScript expression is true.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	_, err := chromedp.Run(p.ctx, chromedp.Poll[any](expression, chromedp.WithPollingTimeout(stepTimeout)))
	if err != nil {
		text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
		p.t.Fatalf("waiting for %s: %v\npage text:\n%s", expression, err, text)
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
