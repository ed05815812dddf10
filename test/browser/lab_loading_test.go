package browser

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/lab/site"
)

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
	startRun(p, "[data-guess=yes]")
	skipToEnd(p)
	p.Wait("document.querySelector('.said').textContent.endsWith('The answer is: no.')")
	// Any other cell needs the simulator, so the page must show progress bars while it waits.
	p.Click("[data-cell='3,1']")
	p.Wait("!!document.querySelector('#verdict progress') && !!document.querySelector('header progress')")

	// The reader leaves while the run is pending. It must not replace the new page later.
	p.Click("nav a[href='#/free']")
	p.Wait("!!document.querySelector('#free')")
	forgetRun(p)
	Value[any](p, `new MutationObserver(() => window.loaded ||= document.querySelector('header progress')?.value)
		.observe(document.querySelector('header'), {childList: true, subtree: true})`)
	close(built)
	p.Wait("window.loaded > 0 && !document.querySelector('progress')")
	check(p, "location.hash === '#/free' && window.lab.shows === null", true)
	startRun(p, "#run")
	check(p, "location.hash.startsWith('#/s/')", true)
}

// While a file cannot be downloaded, the page must say so. Afterwards, it must work without a reload.
func TestLab_FailedDownloadCanBeRetried(t *testing.T) {
	unavailable := func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) }
	truncated := func(w http.ResponseWriter) { _, _ = io.WriteString(w, "\x1f\x8b") }
	for _, c := range []struct {
		file string
		fail func(http.ResponseWriter)
	}{
		{"lab.wasm.gz", unavailable},
		{"lab.wasm.gz", truncated},
		{"wasi.js", unavailable},
		{"experiments.json", unavailable},
		{"experiment-11.json", truncated},
	} {
		t.Run(c.file, func(t *testing.T) {
			var repaired atomic.Bool
			url := intercept(t, c.file, func(w http.ResponseWriter, r *http.Request, site http.Handler) {
				if repaired.Load() {
					site.ServeHTTP(w, r)
				} else {
					c.fail(w)
				}
			})
			p := Open(t, "about:blank")
			p.ExpectError("status of 503")
			p.Go(url + "#/11?cell=2,1")
			p.Wait("document.querySelector('[data-retry]')?.checkVisibility()")
			check(p, "document.body.innerText.includes('Simulating')", false)
			repaired.Store(true)
			startRun(p, "[data-retry]")
		})
	}
}

// The test replaces the worker with one that never replies, and makes the page's long timers expire
// early.
func TestLab_EndlessRunIsStopped(t *testing.T) {
	var repaired atomic.Bool
	p := Open(t, intercept(t, "worker.js", func(w http.ResponseWriter, r *http.Request, site http.Handler) {
		if repaired.Load() {
			site.ServeHTTP(w, r)
		} else {
			w.Header().Set("Content-Type", "text/javascript")
		}
	})+"#/free")
	p.Click("#run")
	awaitText(p, "#sentence", "Simulating…")

	// A second run does not wait for the first one, and ends at its own time limit.
	Value[any](p, `window.realTimeout = setTimeout,
		window.setTimeout = (f, ms, ...args) => realTimeout(f, ms > 60_000 ? 500 : ms, ...args), null`)
	typeScript(p, "Ana 20 put k v")
	p.Click("#run")
	awaitText(p, "#status", "The run was stopped")
	check(p, "document.body.innerText.includes('Simulating')", false)

	repaired.Store(true)
	Value[any](p, "window.setTimeout = realTimeout, null")
	startRun(p, "#run")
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
	if _, recording := size("recording-*.json"); recording > 45_000 {
		t.Errorf("the largest recording is %d bytes, want at most 45,000", recording)
	}
	html, _ := size("*.html")
	css, _ := size("*.css")
	js, _ := size("*.js")
	list, _ := size("experiments.json")
	_, experiment := size("experiment-*.json")
	viewer, _ := size("source.*") // loaded as a separate page
	if page := html + css + js - viewer + list + experiment; page > 150_000 {
		t.Errorf("the page with its largest experiment is %d bytes, want at most 150,000", page)
	}
}
