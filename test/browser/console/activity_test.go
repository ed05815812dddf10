package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
)

// These tests use the web console in a real browser. startNode starts a real node with its web
// console enabled, and pageURL(n, name) is the URL of one of the console's pages. The empty name
// selects the overview. Page.Wait is the assertion: it fails the test unless a JavaScript
// expression becomes true in time. c.Words sends a Redis command to the node.

// A memory limit of one byte makes the node reject writes. The web console's status headline must
// report this and suggest a remedy, and must recover when the limit is removed.
func TestConsole_HeadlineReportsRejectedWrites(t *testing.T) {
	n := startNode(t)
	c := resptest.Dial(t, n.Addr())
	p := browser.Open(t, pageURL(n, ""))
	c.Words("CONFIG SET maxmemory 1")
	p.Wait("document.querySelector('#state.bad')?.textContent === 'rejecting writes'")
	p.Wait(`document.querySelector('.reasons').textContent.includes('raise memory-limit')`)
	c.Words("CONFIG SET maxmemory 0")
	p.Wait(`document.querySelector('#state.good')`)
}

// clipped is a JavaScript expression that returns the text of the tables, headings and numbers that
// are too wide for their containers.
const clipped = `[...document.querySelectorAll('main:not([hidden]) :is(.wide, th, td.number)')]
	.filter(e => e.scrollWidth > e.clientWidth + 1 || e.getBoundingClientRect().right > innerWidth)
	.map(e => e.textContent.slice(0, 80)).join(' | ')`

// The test fills the console's tables with a search index, a long key and a slow log entry. It then
// visits every page at three common window widths, and checks that no table overflows.
func TestConsole_NoPageClipsATable(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 2
	cfg.Console = config.ConsoleWrite
	cfg.SlowAfter = 0
	n := startCluster(t, 3, cfg).Nodes()[0]
	c := resptest.Dial(t, n.Addr())
	key := "report:" + strings.Repeat("daily:", 20)
	c.Words("FT.CREATE reports SCHEMA title TEXT")
	c.Words("HSET " + key + " title sales")
	c.Words("EVAL return(1) 1 " + key)

	p := browser.Open(t, pageURL(n, "activity"))
	p.Wait(fmt.Sprintf(`document.querySelector('.slow')?.textContent.includes('%sreport:')`, script.Digest("return(1)")))
	for _, name := range browser.Value[[]string](p, `[...document.querySelectorAll('main')].map(e => e.id)`) {
		browser.Value[any](p, fmt.Sprintf(`location.hash = '#/%s'`, name))
		if name == "memory" {
			p.Wait(`document.querySelector('#memory:not([hidden]) button.main')`)
			p.Click("#memory button.main")
		}
		p.Wait(fmt.Sprintf(`document.querySelector('#%s:not([hidden]) :is(td:not(.none), .terminal)')`, name))
		for _, width := range []int64{1920, 1366, 1280} {
			p.Resize(width, 800)
			if overflow := browser.Value[string](p, clipped); overflow != "" {
				t.Errorf("at a width of %d pixels, page %s clips: %s", width, name, overflow)
			}
		}
	}
}

func TestActivity_ShowsNothingThatIsOutOfDate(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 2
	c := startCluster(t, 1, cfg)
	admin := resptest.Dial(t, c.Addrs()[0])
	addSlowRequest := func() {
		admin.DoAll("CONFIG SET slowlog-log-slower-than 0", "SET slow-key v", "CONFIG SET slowlog-log-slower-than 60000000")
	}
	p := browser.Open(t, pageURL(c.Nodes()[0], "activity"))
	addSlowRequest()
	waitForText(p, ".slow", "slow-key")
	admin.Words("SLOWLOG RESET")
	waitForText(p, ".slow", "The slow log is empty")
	addSlowRequest()
	waitForText(p, ".slow", "slow-key")

	p.ExpectError("net::ERR_")
	p.ExpectError("status of 50")
	if err := c.Crash(0); err != nil {
		t.Fatal(err)
	}
	for _, card := range []string{".slow", ".hot"} {
		waitForText(p, card, "Cannot update this list")
	}
	p.Wait(`!document.querySelector('#activity table')`)
}
