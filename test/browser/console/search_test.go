package console

import (
	"testing"

	"github.com/prakashpandey/vegadb/test/browser"
)

// startNode starts a real node with its web console enabled, and pageURL(n, name) is the URL of one
// of the console's pages. runScript and send run a Lua script and a command on the node, and
// clickButton(p, selector, label) clicks a button inside the selected element. Page.Wait is the
// assertion: it fails the test unless a JavaScript expression becomes true in time.

// The test opens the web console's search page in a browser, creates an index over 25 hashes, and
// waits for the page to list it as fully built. It then pages through the results of a query, in
// which HTML must appear as plain text, and finally submits a malformed query.
func TestConsole_ListsIndexesAndSearchesThem(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `for i = 1, 25 do redis.call('HSET', 'pet:' .. i, 'name', '<b>Rex</b>', 'age', i) end`)
	p := browser.Open(t, pageURL(n, "search"))
	p.Wait(`document.querySelector('.indexes')?.textContent.includes('has no index')`)

	send(t, n.Addr(), "FT.CREATE", "pets", "PREFIX", "1", "pet:", "SCHEMA", "name", "TEXT", "age", "NUMERIC")
	// The index's row must show its name, key prefix and schema, its 25 documents, and 100%
	// progress.
	p.Wait("/pets\\s+HASH pet:\\*\\s+@name TEXT, @age " +
		"NUMERIC\\s+25\\s+0\\s.*100%/s.test(document.querySelector('.indexes').innerText)")

	const results = `document.querySelector('.query').innerText`
	clickButton(p, ".indexes", "pets")
	// Ages 11 through 25 match 15 documents, which are shown ten per page.
	p.Press("@age:[11 25]\r")
	p.Wait(results + `.includes('1 to 10 of 15 documents') && ` + results + `.includes('<b>Rex</b>')`)
	clickButton(p, ".query", "Next")
	p.Wait(results + `.includes('11 to 15 of 15 documents')`)

	clickButton(p, ".indexes", "pets")
	// An unbalanced parenthesis makes the query invalid.
	p.Press(" (\r")
	p.Wait(results + `.includes('Syntax error')`)
}
