package console

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
)

// One client has a connection to another node and one to a router. The test begins with default
// settings, and then tries the other two values of the console setting.
func TestConsole_ClientsPageGroupsAndDisconnectsAClient(t *testing.T) {
	c := startCluster(t, 3, vegadb.DefaultConfig())
	const name = "<b>worker"
	for _, addr := range []string{c.Addrs()[1], inprocess.StartRouter(t, c.Addrs()).Addr()} {
		resptest.Dial(t, addr).Words("CLIENT SETNAME " + name)
	}
	admin := resptest.Dial(t, c.Addrs()[0])
	p := browser.Open(t, pageURL(c.Nodes()[0], "clients"))
	const (
		text = `document.querySelector('#clients').textContent`
		row  = `[...document.querySelectorAll('.clients tr')].find(r => r.cells[0].textContent === '` + name + `')`
	)
	p.Wait(row + `?.cells[3].textContent === '2' && ` + text + `.includes('router')`)
	p.Wait(text + `.includes('read-only') && !document.querySelector('.clients button')`)
	p.Resize(360, 740)
	if overflow := browser.Value[string](p, clipped); overflow != "" {
		t.Errorf("on a phone, the page clips: %s", overflow)
	}
	p.Wait(`document.querySelector('#nav').scrollWidth <= innerWidth`)
	p.ExpectForbidden()
	browser.Value[any](p, `fetch('/console/disconnect', {method: 'POST', body: '{"host": "127.0.0.1"}',
		headers: {'Content-Type': 'application/json'}}).then(r => window.code = r.status), null`)
	p.Wait(`window.code === 403`)

	admin.Words("CONFIG SET console write")
	p.Wait(row + `?.querySelector('button')`)
	waitForRedraw(p)
	p.ClickElement(row+`.querySelector('button')`, 2)
	p.Click("dialog .main")
	p.Wait(`document.querySelector('#told').textContent === 'Closed 2 connections.'`)
	p.Wait(`!` + row)

	// The administrator's connection has the same user and host, but is still open.
	for range 500 {
		admin.Words("GET secret-key")
	}
	p.Wait(text + `.includes('secret-key')`)
	admin.Words("CONFIG SET console none")
	p.Wait(`['.clients', '.keys'].every(card => document.querySelector('#clients ' + card)?.textContent.includes('Hidden'))`)
	browser.Value[any](p, `fetch('/console/clients').then(r => r.text()).then(body => window.body = body), null`)
	p.Wait(`window.body`)
	for _, secret := range []string{"secret-key", "default", `"host"`} {
		if body := browser.Value[string](p, `window.body`); strings.Contains(body, secret) {
			t.Errorf("with console none, the reply contains %s: %s", secret, body)
		}
	}
}
