package console

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/test/browser"
)

// This file tests the web console's key browser and memory page. Each test creates its data with a
// Lua script and then uses the page in a real browser. Page.Wait serves as the assertion: it fails
// the test unless a JavaScript expression becomes true in time.

// elements is a JavaScript expression that returns the rows of the displayed value, without their
// buttons.
const elements = `[...document.querySelectorAll('.elements tbody tr')].map(
	r => [...r.cells].filter(c => !c.querySelector('button')).map(c => c.textContent).join(' '))`

// clickButton clicks the first button with the given text inside the element that matches the CSS
// selector parent. It waits for the button to appear.
func clickButton(p *browser.Page, parent, text string) {
	button := fmt.Sprintf(`[...document.querySelectorAll('%s button')].find(b => b.textContent === %q)`, parent, text)
	p.Wait(fmt.Sprintf(`(b => b && (b.click(), true))(%s)`, button))
}

func TestConsole_ValuesCanBePagedSortedAndEdited(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `for i = 1, 250 do
			redis.call('ZADD', 'board', i, 'p' .. i)
			redis.call('XADD', 'log', i .. '-0', 'n', i)
		end
		redis.call('XGROUP', 'CREATE', 'log', 'billing', '0')
		redis.call('XREADGROUP', 'GROUP', 'billing', 'worker', 'COUNT', 7, 'STREAMS', 'log', '>')
		redis.call('RPUSH', 'queue', 'a', 'b', 'a')
		redis.call('HSET', 'cart', 'apple', 2)
		redis.call('BF.ADD', 'seen', 'a')
		redis.call('JSON.SET', 'order', '$', '{"id":9007199254740993}')
		redis.call('SET', 'doc', '{"id":9007199254740993,"a":["x, y"]}')`)
	p := browser.Open(t, pageURL(n, "keys"))
	// waitForRows waits until the table matches want, which has the form "COUNT FIRST-ROW to
	// LAST-ROW".
	waitForRows := func(want string) {
		t.Helper()
		p.Wait(fmt.Sprintf(`(r => r.length + ' ' + r[0] + ' to ' + r.at(-1))(%s) === %q`, elements, want))
	}
	// A sorted set is shown in pages of 100, highest score first. A row is a member and its score,
	// so the first page runs from "p250 250" to "p151 151".
	clickButton(p, ".list", "board")
	waitForRows("100 p250 250 to p151 151")
	p.Wait(`/^slot \d+ · partition \d+ · leader (\S+) · replicas \1$/.test(document.querySelector('.location').textContent)`)
	clickButton(p, ".value", "Next")
	waitForRows("100 p150 150 to p51 51")
	clickButton(p, ".value", "lowest first")
	waitForRows("100 p1 1 to p100 100")

	// A stream is shown newest first.
	clickButton(p, ".list", "log")
	waitForRows("100 250-0 n: 250 to 151-0 n: 151")
	clickButton(p, ".value", "Next")
	waitForRows("100 150-0 n: 150 to 51-0 n: 51")
	// The group has 7 pending and 243 unread entries, and its last delivered ID is 7-0. All 7
	// pending entries belong to the consumer "worker".
	p.Wait(`/billing\s+7\s+243\s+7-0\s+↳ worker\s+7/.test(document.querySelector('.groups').innerText)`)

	// The ID is 2^53+1, which JavaScript would round if the page parsed it as a number.
	clickButton(p, ".list", "doc")
	p.Wait(fmt.Sprintf(`document.querySelector('.json')?.textContent === %q`,
		"{\n  \"id\": 9007199254740993,\n  \"a\": [\n    \"x, y\"\n  ]\n}"))
	// A Bloom filter shows its parameters. BF.ADD creates it with a capacity of 100.
	clickButton(p, ".list", "seen")
	p.Wait(`document.querySelector('.value').textContent.includes('Capacity100')`)

	// A JSON document can be edited. After saving, the editor shows the value as the server stores
	// it, so 1.50 becomes 1.5.
	clickButton(p, ".list", "order")
	const editor = `document.querySelector('textarea[aria-label=Document]')`
	p.Wait(fmt.Sprintf(`%s?.value === %q`, editor, "{\n  \"id\": 9007199254740993\n}"))
	p.Wait(`(` + editor + `.value = '[1.50]', true)`)
	clickButton(p, ".value", "Save")
	p.Wait(fmt.Sprintf(`%s?.value === %q`, editor, "[\n  1.5\n]"))

	// When a list is shown from its tail, each row starts with a negative index.
	clickButton(p, ".list", "queue")
	clickButton(p, ".value", "tail first")
	waitForRows("3 -1 a to -3 a")
	// This must remove the last element, even though the first has the same value.
	clickButton(p, ".elements", "Remove")
	clickButton(p, "dialog[open]", "Remove")
	waitForRows("2 -1 b to -2 a")
	clickButton(p, ".elements", "Edit")
	p.Press("!")
	clickButton(p, "dialog[open]", "Save")
	waitForRows("2 -1 b! to -2 a")
	runScript(t, n, `redis.call('RPUSH', 'queue', 'of another client')`)
	clickButton(p, ".elements", "Remove")
	clickButton(p, "dialog[open]", "Remove")
	p.Wait(`document.querySelector('dialog[open]')?.textContent.includes('has changed')`)
	// Remove has failed, because index -1 now refers to the other client's element instead of the
	// displayed row. Dismiss the dialog.
	clickButton(p, "dialog[open]", "Cancel")

	// Add a field to a hash, and then append a digit to the first field's value.
	clickButton(p, ".list", "cart")
	waitForRows("1 apple 2 to apple 2")
	p.Click(".add input")
	p.Press("pear\t3\r")
	waitForRows("2 apple 2 to pear 3")
	clickButton(p, ".elements", "Edit")
	p.Press("0")
	clickButton(p, "dialog[open]", "Save")
	waitForRows("2 apple 20 to pear 3")

	// Delete all listed keys.
	clickButton(p, ".list", "Delete these…")
	clickButton(p, "dialog[open]", "Delete")
	p.Wait("document.querySelector('.list').textContent.includes('No keys match')")
}

func TestConsole_MemoryScanDrawsATreemapOfTheReadableKeys(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `for i = 1, 12000 do redis.call('SET', 'user:' .. i % 3 .. ':' .. i, 'v') end
		redis.call('SET', 'secret', 'v')
		redis.call('SELECT', 3)
		redis.call('SETRANGE', 'big', 1000000, 'x')`)
	// Hide the key "secret" from the console's user, which leaves 12,001 readable keys.
	send(t, n.Addr(), "ACL", "SETUSER", "default", "resetkeys", "~user:*", "~big")
	p := browser.Open(t, pageURL(n, "memory"))
	p.Resize(1280, 800)
	// The first click starts a scan, and the second cancels it before any reply can arrive.
	p.Wait(`(b => b && (b.click(), b.click(), true))(document.querySelector('#memory .main'))`)
	p.Wait(`/Incomplete.*canceled/.test(document.querySelector('.scanned').textContent)`)
	clickButton(p, "#memory", "Scan")
	p.Wait(`document.querySelector('.scanned').textContent.includes('All 12,001 keys')`)
	// The 1 MB value must dominate the treemap.
	p.Wait(`document.querySelector('.treemap [title^=big]').clientWidth > 600`)
	p.Wait(`[...document.querySelectorAll('#memory .wide')].every(e => e.scrollWidth <= e.clientWidth)`)
	// Zoom in on "user:". Each of its three prefixes holds a third of the 12,000 keys.
	p.Wait(`(document.querySelector('.treemap [title^=user]').click(), true)`)
	p.Wait(`/user:2:\s+4,000/.test(document.querySelector('.by-prefix').innerText)`)
	p.Click(".biggest a")
	p.Wait(`document.querySelector('.value h2')?.textContent === 'big'`)
}

func TestConsole_LongKeyDoesNotPushColumnsOutOfView(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `redis.call('SET', 'session:' .. string.rep('0123456789', 30), 'v', 'EX', 1000)
		redis.call('JSON.SET', 'document', '$', '1')
		redis.call('HSET', 'user', 'name', 'Ann')`)
	p := browser.Open(t, pageURL(n, "keys"))
	p.Wait(`document.querySelectorAll('.list .link').length === 3`)
	for _, width := range []int64{1366, 390} {
		p.Resize(width, 800)
		p.Wait(fmt.Sprintf(`innerWidth === %d &&
			(e => e.scrollWidth <= e.clientWidth)(document.querySelector('.list .wide'))`, width))
	}
}

func TestConsole_HashShowsWhenItsFieldsExpire(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `redis.call('HSET', 'user', 'name', 'Ann', 'token', 'x')
		redis.call('HEXPIRE', 'user', 9000, 'FIELDS', 1, 'token')`)
	p := browser.Open(t, pageURL(n, "keys/0/user"))
	// A dash means that the field never expires. 9000 seconds are 2.5 hours.
	p.Wait(`/^name Ann –,token x 2 h/.test(` + elements + `.sort().join())`)
}

func TestConsole_HashIsShownToAUserWhoMayNotReadItsExpiry(t *testing.T) {
	n := startNode(t)
	runScript(t, n, `redis.call('HSET', 'user', 'name', 'Ann')`)
	if reply := send(t, n.Addr(), "ACL", "SETUSER", "default", "-hpttl"); reply[0] == '-' {
		t.Fatalf("ACL SETUSER failed: %s", reply)
	}
	p := browser.Open(t, pageURL(n, "keys/0/user"))
	p.Wait(elements + `.join() === 'name Ann'`)
}

// runScript executes a Lua script through the node's client port.
func runScript(t *testing.T, n *vegadb.Node, script string) {
	t.Helper()
	if reply := send(t, n.Addr(), "EVAL", script, "0"); reply[0] == '-' {
		t.Fatalf("EVAL failed: %s", reply)
	}
}
