package console

import (
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/test/browser"
)

func TestConsole_MemoryBarIsScaledToTheLimit(t *testing.T) {
	n := startNode(t, func(c *vegadb.Config) {
		c.MemoryLimit = 16 << 20
		c.MemoryBudget = 4 << 30
	})
	runScript(t, n, `for i = 1, 2000 do redis.call('SET', i, string.rep('x', 4000)) end`)
	p := browser.Open(t, pageURL(n, "memory"))
	// The data takes about half of the limit.
	p.Wait(`(bar => bar && Math.abs(bar.firstChild.clientWidth / bar.clientWidth - 0.5) < 0.1)(
		document.querySelector('.resident div'))`)
}

func TestConsole_TreemapLabelsShowThePartThatDiffers(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `for i = 1, 200 do
			redis.call('SET', 'cache:english:' .. i, string.rep('x', 1000))
			redis.call('SET', 'cache:german:' .. i, string.rep('x', 1000))
		end
		redis.call('SETRANGE', 'img:thumbnail1920x1080a', 200000, 'x')
		redis.call('SETRANGE', 'img:thumbnail1920x1080b', 200000, 'x')`)
	p := browser.Open(t, pageURL(n, "memory"))
	clickButton(p, "#memory", "Scan")
	p.Wait(`[...document.querySelectorAll('.treemap b')].map(b => b.textContent).sort().join(' ') ===
		'cache: english: german: img: …1080a …1080b'`)
	// The tooltip still has the full name.
	p.Wait(`document.querySelector('.treemap [title^="cache:german:"]')`)
}
