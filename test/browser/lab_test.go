package browser

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/lab/site"
)

// The lab*_test.go files test the laboratory, a teaching website that runs VegaDB's simulator in the
// browser as WebAssembly. Each experiment asks the reader to guess an outcome, plays a simulated run
// as a diagram, and ends with a verdict. The cells of a table select variants of the run. In free
// play, readers configure a run themselves.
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
	code := Run(m)
	stop()
	simulator.Remove()
	os.RemoveAll(dir)
	os.Exit(code)
}

// intercept returns the URL of a copy of the site. Requests for the given file go to serve, which
// may pass them on to its last argument, the real site.
func intercept(t *testing.T, file string, serve func(http.ResponseWriter, *http.Request, http.Handler)) string {
	t.Helper()
	target, err := url.Parse(laboratory)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/"+file {
			serve(w, r, proxy)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL + "/"
}

// withoutSimulator returns the URL of a copy of the site whose simulator never arrives. It can only
// play recordings, which saves a lot of CPU time.
func withoutSimulator(t *testing.T) string {
	t.Helper()
	return intercept(t, "lab.wasm.gz", func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
		<-r.Context().Done()
	})
}

// shownRun is what the page stores in window.lab.shows when it puts a run on the stage.
type shownRun struct {
	Hash     string `json:"hash"` // hash of all events in the run
	Recorded bool   `json:"recorded"`
}

// runResult is what the page stores in window.lab.ended once a run has been played to its end.
type runResult struct {
	Found string `json:"found"`
	Legal bool   `json:"legal"`
	Hash  string `json:"hash"`
}

// forgetRun makes awaitRun and skipToEnd wait for the next run.
func forgetRun(p *Page) { p.t.Helper(); Value[any](p, "window.lab.shows = window.lab.ended = null") }

// awaitRun waits until a run is on the stage.
func awaitRun(p *Page) shownRun {
	p.t.Helper()
	p.Wait("!!window.lab?.shows && location.hash.includes('step=')")
	return Value[shownRun](p, "window.lab.shows")
}

// startRun clicks an element, and waits for the run that this starts.
func startRun(p *Page, selector string) shownRun {
	p.t.Helper()
	forgetRun(p)
	p.Click(selector)
	return awaitRun(p)
}

// skipToEnd uses the keyboard to skip to the end of the run on the stage, and returns its result.
func skipToEnd(p *Page) runResult {
	p.t.Helper()
	Value[any](p, "slider.focus()")
	p.Press(kb.End)
	p.Wait("!!window.lab.ended && location.hash.includes('done')")
	return Value[runResult](p, "window.lab.ended")
}

// openExperiment goes to an experiment of the site that p shows, and waits for its question.
func openExperiment(p *Page, number int) {
	p.t.Helper()
	Value[any](p, fmt.Sprintf("location.hash = '#/%d'", number))
	p.Wait(fmt.Sprintf(`!!document.querySelector('[data-experiment="%d"] ~ .guess')`, number))
}

// awaitText waits until the first element that matches a selector contains text.
func awaitText(p *Page, selector, text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf("document.querySelector(%q)?.textContent.includes(%q)", selector, text))
}

// check fails the test unless a JavaScript expression has the wanted value.
func check[T comparable](p *Page, expression string, want T) {
	p.t.Helper()
	if got := Value[T](p, expression); got != want {
		p.t.Errorf("%s = %#v, want %#v", expression, got, want)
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
