package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/test/browser"
)

// This file tests the edits of the Keys page. Every test uses the mouse and the keyboard, and
// compares what the page said with what the server holds.

// keysPage is the Keys page of a node.
type keysPage struct {
	*browser.Page
	t *testing.T
	n *vegadb.Node
}

// openKeys starts a node, runs a Lua script that creates its data, and opens the Keys page.
func openKeys(t *testing.T, script string) keysPage {
	t.Helper()
	n := startNode(t)
	runScript(t, n, script)
	p := keysPage{browser.Open(t, pageURL(n, "keys")), t, n}
	waitForRedraw(p.Page)
	return p
}

// open opens a key from the list, and waits until it has been read.
func (p keysPage) open(key string) {
	p.ClickElement(buttonIn(".list", key), 1)
	p.Wait(fmt.Sprintf(`document.querySelector('.value h2')?.textContent === %q && %s`,
		key, buttonIn(".value", "Reload")))
}

// fill replaces the text of a field.
func (p keysPage) fill(selector, text string) {
	field := fmt.Sprintf(`document.querySelector(%q)`, selector)
	p.Wait(field + `?.checkVisibility() && !` + field + `.readOnly`)
	browser.Value[any](p.Page, field+`.focus(), `+field+`.select()`)
	p.Press("\b")
	p.Insert(text)
}

// doubleClick double-clicks a button, which must have the same effect as one click.
func (p keysPage) doubleClick(parent, label string) { p.ClickElement(buttonIn(parent, label), 2) }

// says waits for a notification, and then for the dialog to close.
func (p keysPage) says(text string) {
	p.t.Helper()
	waitForText(p.Page, "#told:not([hidden])", text)
	p.Wait(`!document.querySelector('dialog[open]')`)
}

// complains waits for an error, and checks that the page does not also report a success.
func (p keysPage) complains(text string) {
	p.t.Helper()
	p.Wait(fmt.Sprintf(`[...document.querySelectorAll('.problem, dialog[open] .bad')].some(
		e => e.textContent.includes(%q)) && document.querySelector('#told').hidden`, text))
}

// holds checks the server's replies to commands that are separated by semicolons. want is a JSON array
// of the replies.
func (p keysPage) holds(commands, want string) {
	p.t.Helper()
	var calls []string
	for command := range strings.SplitSeq(commands, ";") {
		calls = append(calls, "redis.call('"+strings.Join(strings.Fields(command), "','")+"')")
	}
	got := send(p.t, p.n.Addr(), "EVAL", "return cjson.encode({"+strings.Join(calls, ",")+"})", "0")
	if got != want {
		p.t.Errorf("the replies to %s are %s, want %s", commands, got, want)
	}
}

// write runs a command as another client.
func (p keysPage) write(command string) {
	p.t.Helper()
	if reply := send(p.t, p.n.Addr(), strings.Fields(command)...); reply[0] == '-' {
		p.t.Fatalf("%s failed: %s", command, reply)
	}
}

// reopenWith changes the rules of the console's user, and opens a page. It leaves the console first,
// because an open page would reload itself at an unpredictable moment.
func (p keysPage) reopenWith(rules, page string) {
	p.t.Helper()
	p.Go("about:blank")
	p.write("ACL SETUSER default " + rules)
	p.Go(pageURL(p.n, page))
}

// oneKeyOfEachType creates keys that expire at the Unix time 4000000000, as does the hash's field.
const oneKeyOfEachType = `redis.call('SET', 'string', 'old')
	redis.call('JSON.SET', 'json', '$', '1')
	redis.call('HSET', 'hash', 'a', 'old')
	redis.call('HEXPIREAT', 'hash', 4000000000, 'FIELDS', 1, 'a')
	redis.call('RPUSH', 'list', 'old')
	redis.call('SADD', 'set', 'a')
	redis.call('ZADD', 'zset', 1, 'a')
	redis.call('XADD', 'stream', '1-0', 'a', 'old')
	for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('EXPIREAT', key, 4000000000) end`

const ttlField = `.value [aria-label="Seconds until expiration"]`

func TestConsole_EditsChangeOneThingOnceAndKeepTTLs(t *testing.T) {
	p := openKeys(t, oneKeyOfEachType)
	for key, read := range map[string]string{"string": "GET", "json": "JSON.GET"} {
		p.open(key)
		p.fill(".value textarea", "42")
		p.doubleClick(".value", "Save")
		p.says("Saved " + key)
		p.holds(read+" "+key+"; EXPIRETIME "+key, `["42",4000000000]`)
	}
	// Each collection's only element is changed, then a second one is added, and then the one in the
	// first row is removed.
	for _, c := range []struct{ key, add, read, changed, added, removed string }{
		{"hash", "b\t0", "HMGET hash a b; HEXPIRETIME hash FIELDS 1 a",
			`["7",false],[4000000000]`, `["7","0"],[4000000000]`, `[false,"0"],[-2]`},
		{"list", "b", "LRANGE list 0 -1", `["7"]`, `["7","b"]`, `["b"]`},
		{"zset", "b\t0", "ZMSCORE zset a b", `["7",false]`, `["7","0"]`, `[false,"0"]`},
		{"set", "b", "SMISMEMBER set a b", "", `[1,1]`, `[0,1]`},
		{"stream", "b\t0", "XLEN stream", "", `2`, `1`},
	} {
		holds := func(want string) { p.holds(c.read+"; EXPIRETIME "+c.key, "["+want+",4000000000]") }
		p.open(c.key)
		if c.changed != "" {
			p.doubleClick(".elements", "Edit")
			p.fill("dialog textarea", "7")
			p.doubleClick("dialog", "Save")
			p.says("Saved")
			holds(c.changed)
		}
		p.Click(".add input")
		p.Press(c.add)
		p.doubleClick(".add", "Add")
		p.says("Element added")
		p.Wait(elements + `.length === 2`)
		holds(c.added)
		p.Screenshot("keys-" + c.key)
		p.doubleClick(".elements", "Remove")
		p.doubleClick("dialog", "Remove")
		p.says("Removed")
		holds(c.removed)
	}
}

func TestConsole_KeysCanBeCreatedExpiredRenamedAndDeleted(t *testing.T) {
	p := openKeys(t, `redis.call('SET', 'taken', 'v')`)
	for _, kind := range []string{"string", "ReJSON-RL", "hash", "list", "set", "zset", "stream"} {
		p.doubleClick(".list", "New key…")
		p.fill("dialog [name=name]", "new")
		browser.Value[any](p.Page, fmt.Sprintf(`(s => { s.value = %q; s.onchange(); })(
			document.querySelector('dialog select'))`, kind))
		if browser.Value[bool](p.Page, `!!document.querySelector('dialog [name=value]')`) {
			p.fill("dialog [name=value]", "1")
		}
		p.fill("dialog [name=ttl]", "5000")
		p.Screenshot("keys-create")
		p.doubleClick("dialog", "Create")
		p.says("Created new")
		// EXPIRE with LT does nothing, because the key already has a shorter TTL.
		p.holds("TYPE new; EXPIRE new 5001 LT", `[{"ok":"`+kind+`"},0]`)

		waitForText(p.Page, ".value", "expires in 1 h")
		p.fill(ttlField, "")
		p.doubleClick(".value", "Save")
		p.says("Saved new")
		p.holds("TTL new", "[-1]")
		waitForText(p.Page, ".value", "does not expire")
		p.fill(ttlField, "90000")
		p.Press("\r")
		waitForText(p.Page, ".value", "expires in 1 d")

		p.doubleClick(".value", "Rename")
		p.fill("dialog input", "taken")
		p.doubleClick("dialog", "Rename")
		p.complains("already exists")
		p.fill("dialog input", "renamed")
		p.Press("\r")
		p.says("Renamed new to renamed")
		p.holds("GET taken; EXISTS new; PERSIST renamed", `["v",0,1]`)

		p.doubleClick(".value", "Delete")
		p.doubleClick("dialog", "Delete")
		p.says("Deleted renamed")
		p.holds("DBSIZE", "[1]")
	}
}

func TestConsole_EditOfSomethingThatHasChangedIsAConflict(t *testing.T) {
	p := openKeys(t, oneKeyOfEachType)
	for _, c := range []struct{ key, button, other, read, want string }{
		{"hash", "Edit", "HSET hash a theirs", "HGET hash a", `["theirs"]`},
		{"hash", "Remove", "HSET hash a again", "HGET hash a", `["again"]`},
		{"list", "Edit", "LPUSH list theirs", "LRANGE list 0 -1", `[["theirs","old"]]`},
		{"list", "Remove", "LSET list 0 again", "LRANGE list 0 -1", `[["again","old"]]`},
		{"zset", "Edit", "ZINCRBY zset 1 a", "ZSCORE zset a", `["2"]`},
		{"zset", "Remove", "ZINCRBY zset 1 a", "ZSCORE zset a", `["3"]`},
		{"set", "Remove", "SET set theirs", "GET set", `["theirs"]`},
		{"stream", "Remove", "XDEL stream 1-0", "XLEN stream", `[0]`},
		{"string", "Delete", "SET string theirs", "GET string", `["theirs"]`},
	} {
		p.open(c.key)
		p.doubleClick(".value", c.button)
		p.write(c.other)
		p.ClickElement(`document.querySelector('dialog[open] .main')`, 2)
		p.complains("Conflict")
		p.holds(c.read, c.want)
		p.doubleClick("dialog", "Cancel")
	}

	// After a conflict, the typed text stays until the user reloads the value.
	for key, write := range map[string]string{"string": "SET string 5", "json": "JSON.SET json $ 5"} {
		p.open(key)
		p.fill(".value textarea", "42")
		p.write(write)
		p.doubleClick(".value", "Save")
		p.complains("Conflict: the value has changed")
		p.Wait(`document.querySelector('.value textarea').value === '42'`)
		p.doubleClick(".value", "Reload")
		p.Wait(`document.querySelector('.value textarea').value === '5'`)
	}
	p.open("string")
	p.fill(".value textarea", "42")
	p.fill(ttlField, "1e3")
	p.doubleClick(".value", "Save")
	p.complains("Nothing was changed: the TTL")
	p.Screenshot("keys-error")
	p.holds("GET string; TTL string", `["5",-1]`)

	// Neither a TTL nor a new field may bring back a key that is gone.
	p.open("hash")
	p.fill(".add input", "b")
	p.write("DEL hash")
	p.doubleClick(".add", "Add")
	p.complains("has been deleted")
	p.fill(ttlField, "5")
	p.doubleClick(".value", "Save")
	p.complains("has been deleted")
	p.holds("EXISTS hash", "[0]")
}

func TestConsole_EditIsNotRepeatedAfterASlowOrLostResponse(t *testing.T) {
	p := openKeys(t, `redis.call('RPUSH', 'list', 'a')`)
	// Hold back the response to the first edit until loseResponse is called.
	browser.Value[any](p.Page, `window.edits = 0; { const send = fetch; window.fetch = async (url, options) => {
		const isFirstEdit = url.pathname === '/console/edit' && ++edits === 1;
		const response = await send(url, options);
		return isFirstEdit ? new Promise((_, reject) => window.loseResponse = reject) : response;
	}}; null`)
	p.open("list")
	p.fill(ttlField, "777")
	p.fill(".add input", "b")
	p.Press("\r\r")
	p.ClickElement(buttonIn(".add", "Add"), 1)
	p.Wait(`window.loseResponse && edits === 1 && (loseResponse(new Error()), true)`)
	p.complains("It is unknown whether the change was made")
	p.ClickElement(buttonIn(".add", "Add"), 1)
	p.says("Element added")
	p.Wait(elements + `.join() === '0 a,1 b'`)
	p.holds("LRANGE list 0 -1", `[["a","b"]]`)
	// The redraw has kept the TTL that was typed but not saved.
	p.Wait(fmt.Sprintf(`document.querySelector(%q).value === '777'`, ttlField))
}

func TestConsole_SlowReadAfterAnEditDoesNotSwallowTheNextEdit(t *testing.T) {
	p := openKeys(t, `redis.call('RPUSH', 'list', 'a')`)
	p.open("list")
	// From now on, reads never finish, as if their partition were electing a leader.
	browser.Value[any](p.Page, `{ const send = fetch; window.fetch = (url, options) =>
		url.pathname === '/console/pipeline' ? new Promise(() => {}) : send(url, options) }; null`)
	for _, element := range []string{"b", "c"} {
		p.fill(".add input", element)
		p.Press("\r")
		p.Wait(`document.querySelector('.add input').value === ''`)
		p.says("Element added")
	}
	p.holds("LRANGE list 0 -1", `[["a","b","c"]]`)
}

func TestConsole_ValueThatCannotBeEditedSaysWhyAndKeepsItsOtherControls(t *testing.T) {
	p := openKeys(t, `local large = 'begin' .. string.rep('é', 600000)
		redis.call('SET', 'crlf', 'a\r\nb')
		redis.call('SET', 'binary', '\255\0')
		redis.call('SET', 'string', large)
		redis.call('JSON.SET', 'json', '$', '"' .. large .. '"')
		redis.call('HSET', 'hash', 'large', large)
		redis.call('RPUSH', 'list', large, 'small')`)
	for key, want := range map[string]struct{ start, reason string }{
		"crlf":   {`"a\r\nb"`, "carriage returns"},
		"binary": {`"\xff\x00"`, "binary bytes"},
		"string": {"beginééé", "Only the beginning of these 1.14 MiB"},
		"json":   {`"beginééé`, "Only the beginning"},
	} {
		p.open(key)
		waitForText(p.Page, ".value", want.reason)
		p.Wait(fmt.Sprintf(`(a => a.readOnly && a.value.startsWith(%q))(
			document.querySelector('.value textarea'))`, want.start))
		p.fill(ttlField, "5000")
		p.doubleClick(".value", "Save")
		p.says("Saved " + key)
		p.holds("PERSIST "+key, "[1]")
	}
	p.holds("GET crlf; STRLEN string", `["a\r\nb",1200005]`)
	p.open("hash")
	waitForText(p.Page, ".elements", "beginééé")
	p.doubleClick(".value", "Delete")
	p.doubleClick("dialog", "Delete")
	p.says("Deleted hash")

	p.open("list")
	waitForText(p.Page, ".elements", "Only the beginning")
	p.Screenshot("keys-large")
	p.doubleClick(".elements", "Remove")
	p.doubleClick("dialog", "Remove")
	p.says("Removed element 0")
	p.doubleClick(".elements", "Edit")
	// Laying out this much text would be slow, so the field is hidden.
	const enter = `(a => { a.hidden = true; a.value = 'x'.repeat(%d); })(document.querySelector('dialog textarea'))`
	browser.Value[any](p.Page, fmt.Sprintf(enter, 3_000_000))
	p.doubleClick("dialog", "Save")
	p.complains("at most 2 MiB")
	browser.Value[any](p.Page, fmt.Sprintf(enter, 450_000))
	p.doubleClick("dialog", "Save")
	p.says("Saved element 0")
	waitForText(p.Page, ".elements", "these 439 KiB")
	p.holds("EXISTS hash; LLEN list", "[0,1]")
}

func TestConsole_KeyControlsMatchThePermissions(t *testing.T) {
	p := openKeys(t, `redis.call('MSET', 'price:1', 'v', 'shop:1', 'v')
		redis.call('HSET', 'shop:h', 'a', 'old')`)
	const controls = `[...document.querySelectorAll('.value > div button')].map(b => b.textContent).join(' ')`
	for _, c := range []struct{ rules, key, shows, want string }{
		{"~shop:* %R~price:* +@all -@dangerous", "price:1", "NOPERM", "Reload"},
		{"~* +@all -memory", "shop:1", "string · 1 B · does not expire", "Save Reload Rename Delete"},
		{"~* +@all -pttl -strlen -del -renamenx", "shop:1", "string · about", "Save Reload Delete"},
		{"~* +@all -get -expire", "shop:1", "'get'", "Reload Rename Delete"},
		{"~* +@all -scan -type", "shop:1", "'type'", "Reload Delete"},
		{"~* +@read +hdel", "shop:h", "old", "Previous Next Remove Reload"},
		{"~* +@read +@write", "shop:h", "old", "Previous Next Edit Remove Add Save Reload Rename Delete"},
	} {
		p.reopenWith("resetkeys -@all "+c.rules+" +acl", "keys/0/"+c.key)
		waitForText(p.Page, ".value", c.shows)
		p.Wait(fmt.Sprintf(`%s === %q`, controls, c.want))
	}
	p.doubleClick(".elements", "Edit")
	p.fill("dialog textarea", "new")
	p.doubleClick("dialog", "Save")
	p.says("Saved a")

	p.reopenWith("resetkeys ~shop:1 %R~* +@all", "keys")
	p.doubleClick(".list", "Delete these…")
	waitForText(p.Page, "dialog", "You may not delete 2 of them")
	p.doubleClick("dialog", "Delete")
	p.says("1 key deleted.")
	p.holds("HGET shop:h a; EXISTS price:1; EXISTS shop:1", `["new",1,0]`)
}
