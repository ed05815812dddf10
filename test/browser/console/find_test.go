package console

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/test/browser"
)

// This file tests how the Keys, Memory and Search pages interpret what the user looks for, and how
// their addresses keep it.

const listedKeys = `[...document.querySelectorAll('.list .link')].map(b => b.textContent)`

// search enters text in the search field, and waits for the search to end.
func (p keysPage) search(text string) {
	p.fill("#keys [type=search]", text)
	p.Press("\r")
	p.Wait(`!document.querySelector('.list').textContent.includes('Searching')`)
}

func TestConsole_ExactKeyNameComesFirst(t *testing.T) {
	p := openKeys(t, `for i = 0, 19999 do redis.call('SET', 'user:' .. i, 'v') end
		for _, key in ipairs({'cart1', 'cart2', 'cart[1]', 'cart[12]', 'App\\Models\\User', 'wh!', 'wh?',
			'100%', 'a/b#c', 'two\nlines\255', '"quoted"', ''}) do redis.call('SET', key, 'v') end`)
	for _, name := range []string{
		"user:1", "cart[1]", `App\Models\User`, "wh?", "100%", "a/b#c", `"two\nlines\xff"`, `"\"quoted\""`, `""`,
	} {
		p.search(name)
		p.Wait(fmt.Sprintf(`%s[0] === %q`, listedKeys, name))
		p.Wait(`document.querySelector('.value textarea')?.value === 'v'`)
	}
	p.search("cart[12]")
	p.Wait(listedKeys + `.join() === 'cart[12]'`)

	// Keys that match but are not listed must survive, and so must a key whose type has changed.
	p.search("user:")
	listed := browser.Value[[]string](p.Page, listedKeys)
	p.write("DEL " + listed[0])
	p.write("SADD " + listed[0] + " member")
	p.doubleClick(".list", "Delete these…")
	p.doubleClick("dialog", "Delete")
	p.says(fmt.Sprintf("%d keys deleted, 1 not deleted", len(listed)-1))
	p.holds("DBSIZE; SCARD "+listed[0]+"; EXISTS "+listed[1], fmt.Sprintf("[%d,1,0]", 20012-len(listed)+1))
}

func TestConsole_AddressKeepsTheSearchAndTheOpenKey(t *testing.T) {
	p := openKeys(t, `redis.call('SELECT', 2)
		redis.call('HSET', 'a/50%', 'apple', 1, 'pear', 2)
		redis.call('HSET', 'a/b', 'plum', 3)
		redis.call('SET', 'a/string', 'v')`)
	p.Wait(`['JSON', 'Bloom filter', 'sorted set'].every(
		label => [...document.querySelectorAll('#keys option')].some(o => o.textContent === label))`)
	browser.Value[any](p.Page, `document.querySelector('#keys select').value = 'hash'`)
	p.fill("#keys .database", "2")
	p.search("a/")
	p.open("a/50%")
	p.fill(".value [type=search]", "pe")
	p.Press("\r")
	shows := func(rows string) {
		t.Helper()
		p.Wait(fmt.Sprintf(`%s.join() === 'a/50%%,a/b' && %s.join() === %q &&
			document.querySelector('#keys [type=search]').value === 'a/'`, listedKeys, elements, rows))
	}
	shows("pear 2")
	p.Reload()
	shows("pear 2")
	p.open("a/b")
	shows("plum 3")
	p.Resize(390, 800)
	p.Screenshot("keys-phone")
	p.Wait(`document.documentElement.scrollWidth <= innerWidth`)
	p.Click(`#nav a[href="#/memory"]`)
	p.Click(`#nav a[href="#/keys"]`)
	shows("plum 3")
	browser.Value[any](p.Page, `history.go(-3)`)
	shows("pear 2")
}

func TestConsole_MemoryAcceptsAPrefixWithAStar(t *testing.T) {
	p := openKeys(t, `redis.call('MSET', 'img:1', 'v', 'img:2', 'v', 'other', 'v')`)
	p.Click(`#nav a[href="#/memory"]`)
	p.fill("#memory [type=search]", "i*:1")
	p.Press("\r")
	p.Wait(`document.querySelector('#memory [type=search]').validationMessage.includes('prefix')`)
	p.fill("#memory [type=search]", "img:*")
	p.Press("\r")
	waitForText(p.Page, ".scanned", "All 2 keys")

	p.reopenWith("-memory", "memory")
	waitForText(p.Page, "#memory", "requires permission to run SCAN and MEMORY USAGE")
	waitForText(p.Page, ".resident", "keys and values")
}

func TestConsole_SearchWorksWithoutPermissionToListIndexes(t *testing.T) {
	p := openKeys(t, `redis.call('HSET', 'pet:1', 'name', 'Rex', 'photo', string.rep('x', 2000000))`)
	p.write("FT.CREATE pets PREFIX 1 pet: SCHEMA name TEXT age NUMERIC breed TAG")
	p.reopenWith("-@all +@read", "search")
	p.fill(".indexes input", "pets")
	p.Press("\r")
	p.Press("Rex\r")
	waitForText(p.Page, ".query", "1 to 1 of 1 document")
	p.Reload()
	waitForText(p.Page, ".query", "1 to 1 of 1 document")
	waitForText(p.Page, ".indexes", "@name TEXT")
	p.Screenshot("search")
	p.Resize(390, 800)
	p.Screenshot("search-phone")
	p.Wait(`document.documentElement.scrollWidth <= innerWidth`)
}
