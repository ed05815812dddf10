package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/test/browser"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests start real nodes, open their web console in a browser, and use it as an operator
// would. Most assertions are calls to Page.Wait, which fails the test unless a JavaScript
// expression becomes true in time.

// startNode starts a node whose console allows writes.
func startNode(t *testing.T, options ...func(*vegadb.Config)) *vegadb.Node {
	t.Helper()
	return vegadbtest.Start(t, append([]func(*vegadb.Config){func(c *vegadb.Config) {
		c.AdminAddr = "127.0.0.1:0"
		c.Console = config.ConsoleWrite
	}}, options...)...)
}

// startCluster starts a development cluster. It is shut down after the pages that the test opens
// have been closed.
func startCluster(t *testing.T, nodes int, cfg vegadb.Config) *vegadb.DevCluster {
	t.Helper()
	c, err := vegadb.StartDevCluster(t.Context(), nodes, vegadb.DevConfig{Node: cfg})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

func connect(t *testing.T, addr string, o client.Options) *client.Client {
	t.Helper()
	o.Addresses = []string{addr}
	db, err := client.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// put stores the value "value of KEY" under each key.
func put(t *testing.T, db *client.Client, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if _, err := db.Put(t.Context(), key, []byte("value of "+key)); err != nil {
			t.Fatal(err)
		}
	}
}

// pageURL returns the URL of a page in n's console. An empty name selects the overview.
func pageURL(n *vegadb.Node, name string) string { return "http://" + n.AdminAddr() + "/#/" + name }

// buttonTexts is a JavaScript expression that returns the labels of all visible buttons.
const buttonTexts = `[...document.querySelectorAll('main:not([hidden]) button')].map(b => b.textContent).join('|')`

// password is the password of every user in a usersFile.
const password = "secret"

// allRules are the ACL rules of an administrator.
const allRules = "~* &* +@all"

// usersFile writes a users file and returns its path. rules maps each user's name to its ACL rules.
// The default user is disabled.
func usersFile(t *testing.T, rules map[string]string) string {
	t.Helper()
	hash, err := auth.HashIterations(password, 10_000)
	if err != nil {
		t.Fatal(err)
	}
	text := "user default off\n"
	for name, r := range rules {
		text += fmt.Sprintf("user %s on #%s %s\n", name, hash, r)
	}
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// openAs opens one of n's pages, and signs in as a user from a usersFile.
func openAs(t *testing.T, n *vegadb.Node, page, user string) *browser.Page {
	t.Helper()
	p := browser.Open(t, pageURL(n, page))
	signIn(p, user)
	return p
}

// signIn fills in the login form, and waits until the console is shown.
func signIn(p *browser.Page, user string) {
	p.Wait(`document.activeElement?.name === 'user'`)
	p.Press(user + "\t" + password + "\r")
	p.Wait(`document.querySelector('#nav [aria-current]')`)
}

// waitForRedraw waits until the page has been redrawn twice. The page is redrawn whenever it has
// polled the node.
func waitForRedraw(p *browser.Page) {
	const polls = `performance.getEntriesByType('resource').filter(e => e.name.includes('/console/live')).length`
	browser.Value[any](p, `performance.clearResourceTimings()`)
	p.Wait(polls + ` >= 2`)
}

// waitForText waits until the first element that matches a CSS selector contains text.
func waitForText(p *browser.Page, selector, text string) {
	p.Wait(fmt.Sprintf(`document.querySelector(%q)?.textContent.includes(%q)`, selector, text))
}

// buttonIn returns a JavaScript expression for the button with the given label inside an element
// that matches a CSS selector.
func buttonIn(parent, label string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%q)].find(b => b.textContent === %q)`, parent+" button", label)
}
