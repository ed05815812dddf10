package browser

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
)

// stepTimeout limits each action and wait. It is generous because the machine may be busy.
const stepTimeout = time.Minute

// pollInterval is the time between two checks of a condition. Checking in every frame would keep the
// browser busy.
const pollInterval = 25 * time.Millisecond

// chromium is the browser that all tests of a package share, because starting it is expensive.
var chromium struct {
	start sync.Once
	ctx   context.Context
	stop  context.CancelFunc
	err   error
}

func startBrowser() {
	// The tests' servers use self-signed certificates.
	options := chromedp.WithAllocatorOptions(chromedp.IgnoreCertErrors)
	chromium.ctx, chromium.stop = chromedp.NewContext(context.Background(), options)
	chromium.err = chromedp.Do(chromium.ctx)
}

// Run runs a package's tests, closes their browser, and returns the exit code. Call it from
// TestMain.
func Run(m *testing.M) int {
	code := m.Run()
	if chromium.stop != nil {
		chromium.stop()
	}
	return code
}

// Page is a browser tab. Its methods fail the test if an action does not succeed.
type Page struct {
	t   *testing.T
	ctx context.Context

	mu       sync.Mutex
	expected []string // guarded by mu; see ExpectError
}

// Open navigates to url in a laptop-sized window that has its own cookies and storage. Any error
// that the page logs fails the test.
func Open(t *testing.T, url string) *Page {
	t.Helper()
	chromium.start.Do(startBrowser)
	if chromium.err != nil {
		t.Fatalf("cannot start a browser: %v (make chromium installs one)", chromium.err)
	}
	return open(chromium.ctx, t, url, chromedp.WithNewBrowserContext())
}

// OpenTab navigates to url in another window that shares p's cookies and storage.
func (p *Page) OpenTab(url string) *Page {
	p.t.Helper()
	return open(p.ctx, p.t, url)
}

func open(parent context.Context, t *testing.T, url string, options ...chromedp.ContextOption) *Page {
	t.Helper()
	ctx, cancel := chromedp.NewContext(parent, append(options, chromedp.WithNewWindow(true))...)
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	t.Cleanup(cancel)
	p := &Page{t: t, ctx: ctx}
	// The first call opens the window, which closes when ctx is canceled.
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("cannot open a window: %v", err)
	}
	messages := chromedp.Console(ctx)
	watching.Go(func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			isError := m.Type == chromedp.ConsoleError || m.Type == chromedp.ConsoleException
			if isError && !p.expects(m.Text) {
				t.Errorf("the page logged an error: %s (%s:%d)", m.Text, m.URL, m.Line)
			}
		}
	})
	p.Resize(1366, 768)
	p.Go(url)
	return p
}

// ExpectError allows the page to log errors that contain text from now on. The browser logs every
// failed request, for example with "status of 403" or "net::ERR_CONNECTION_REFUSED".
func (p *Page) ExpectError(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expected = append(p.expected, text)
}

func (p *Page) expects(message string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.expected, func(text string) bool { return strings.Contains(message, text) })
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

// ExpectForbidden allows later requests to fail with 403 Forbidden.
func (p *Page) ExpectForbidden() { p.ExpectError("status of 403") }

// Resize sets the size of the window, in CSS pixels.
func (p *Page) Resize(width, height int64) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, height))
}

// Go navigates to url.
func (p *Page) Go(url string) { p.t.Helper(); p.do(chromedp.Navigate(url)) }

// Reload reloads the page.
func (p *Page) Reload() { p.t.Helper(); p.do(chromedp.Reload()) }

// ClickElement waits until a JavaScript expression returns a visible element, and clicks it with the
// mouse the given number of times in quick succession.
func (p *Page) ClickElement(expression string, times int) {
	p.t.Helper()
	p.Wait(fmt.Sprintf(`(%s)?.checkVisibility()`, expression))
	at := Value[[2]float64](p, fmt.Sprintf(`(e => {
		e.scrollIntoView({block: 'center'});
		const box = e.getBoundingClientRect();
		return [box.x + box.width / 2, box.y + box.height / 2];
	})(%s)`, expression))
	for i := range times {
		p.do(chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(i+1)))
	}
}

// Insert inserts text at the cursor in one step, as an input method does.
func (p *Page) Insert(text string) {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: text}); err != nil {
		p.t.Fatal(err)
	}
}

// Upload chooses a file in the file input that matches a CSS selector.
func (p *Page) Upload(selector, path string) {
	p.t.Helper()
	p.do(chromedp.SetUploadFiles(chromedp.CSS(selector), []string{path}))
}

// SaveDownloads makes the browser save the page's downloads in a new directory, which it returns.
func (p *Page) SaveDownloads() (dir string) {
	p.t.Helper()
	dir = p.t.TempDir()
	_, err := chromedp.CallBrowser(p.ctx, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{
		Behavior: "allow", DownloadPath: dir, BrowserContextID: chromedp.FromContext(p.ctx).BrowserContextID,
	})
	if err != nil {
		p.t.Fatal(err)
	}
	return dir
}

// Screenshot saves a picture of the page as NAME.png in the directory $SCREENSHOTS. It does nothing
// if that variable is not set.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	dir := os.Getenv("SCREENSHOTS")
	if dir == "" {
		return
	}
	picture, err := chromedp.Run(p.ctx, chromedp.FullScreenshot(100))
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), picture, 0o644)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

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

// Wait waits until a JavaScript expression is true. The page may be reloaded in the meantime.
func (p *Page) Wait(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, stepTimeout)
	defer cancel()
	var problem error
	for ctx.Err() == nil {
		holds, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("Boolean("+expression+")"))
		if holds {
			return
		}
		if ctx.Err() == nil {
			problem = err
		}
		time.Sleep(pollInterval)
	}
	text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
	p.t.Fatalf("timed out waiting for %s (last error: %v)\npage text:\n%s", expression, problem, text)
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
