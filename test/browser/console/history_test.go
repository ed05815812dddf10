package console

import (
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/test/browser"
)

// startNode starts a real node with its web console enabled, and pageURL(n, name) is the URL of one
// of the console's pages. The page "keys/0/cart" shows the key cart in database 0. runScript and
// send run a Lua script and a command on the node, and clickButton(p, selector, label) clicks a
// button inside the selected element. Page.Wait is the assertion: it fails the test unless a
// JavaScript expression becomes true in time.

// The console's key browser can list the commands that changed a key, newest first. The test opens
// the history of an existing hash, in which HTML must appear as plain text and a long value must be
// truncated. It then opens the history of a key that FLUSHALL has deleted.
func TestConsole_ShowsTheHistoryOfAKeyOnRequest(t *testing.T) {
	dir := t.TempDir()
	n := startNode(t, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Partitions = 2
	})
	runScript(t, n, `for i = 1, 300 do redis.call('SET', 'gone', i) end`)
	send(t, n.Addr(), "FLUSHALL")
	runScript(t, n, `redis.call('HSET', 'cart', 'note', '<b>two  words</b>', 'photo', string.rep('x', 5000))`)
	const history = `document.querySelector('.history').innerText`

	p := browser.Open(t, pageURL(n, "keys/0/cart"))
	p.Resize(1280, 1000)
	p.Wait(`document.querySelector('.elements')`)
	clickButton(p, ".history", "Show history")
	p.Wait(`/the beginning.*HSET cart note "<b>two  words.*KiB more.*FLUSHALL, by default/s.test(` + history + `)`)
	// The long value must not make the table scroll horizontally.
	p.Wait(`(e => e.scrollWidth <= e.clientWidth)(document.querySelector('.history .wide'))`)

	// Switch to the deleted key. The path consists of the database number and the key.
	p.Wait(`(location.hash = '#/keys/0/gone', ` + history + `.includes('History of gone'))`)
	// Start loading the history and cancel it with a second click, before any reply can arrive.
	// Loading it again must then work.
	const click = `document.querySelector('.history button').click()`
	p.Wait(`(` + click + `, ` + click + `, true)`)
	clickButton(p, ".history", "Show history")
	p.Wait(`/FLUSHALL.*SET gone 300/s.test(` + history + `)`)
}
