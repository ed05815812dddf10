package console

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// .ci/run runs the tests in this file, so they must be quick. By default, the console is read-only
// and its visitor is an administrator.

// content maps each page's name to texts that the page must show.
type content map[string][]string

// with returns a copy of c in which the pages in other have different texts.
func (c content) with(other content) content {
	all := maps.Clone(c)
	maps.Copy(all, other)
	return all
}

// emptyNode is the content of a node that has no data and no peer address.
var emptyNode = content{
	"overview": {"Node: ready", "operations/s", "About this node"},
	"cluster":  {"This is a standalone node", "Back up"},
	"keys":     {"No keys"},
	"memory":   {" uses ", "Scan"},
	"activity": {"Slow requests", "duration", "Hot keys", "reads/s"},
	"clients":  {"Busiest clients", "Servers"},
	"commands": {"Type help"},
	"search":   {"no indexes"},
}

// sampleData is what the pages show once addSampleData has run.
var sampleData = content{"keys": {"shop:cart", "shop:name", "shop:queue"}, "search": {"carts", "item"}}

func addSampleData(c *resptest.Client) {
	c.DoAll("FT.CREATE carts PREFIX 1 shop: SCHEMA item TEXT", "HSET shop:cart item apple",
		"SET shop:name corner", "RPUSH shop:queue a b")
}

// visitEveryPage opens each page in the navigation bar, and waits for its content. label names the
// screenshots.
func visitEveryPage(t *testing.T, p *browser.Page, label string, want content) {
	t.Helper()
	p.Wait(`document.querySelector('#nav [aria-current]')`)
	for i, name := range browser.Value[[]string](p, `[...document.querySelectorAll('main')].map(e => e.id)`) {
		if len(want[name]) == 0 {
			t.Errorf("the test expects nothing of the page %s", name)
		}
		p.ClickElement(fmt.Sprintf(`document.querySelectorAll('#nav a')[%d]`, i), 1)
		for _, text := range want[name] {
			p.Wait(fmt.Sprintf(`document.querySelector('#%s:not([hidden])')?.innerText.toLowerCase().includes(%q)`,
				name, strings.ToLower(text)))
		}
		p.Screenshot(label + "-" + name)
	}
}

func testDefaults(t *testing.T, n *vegadb.Node, label string, want content) {
	p := browser.Open(t, pageURL(n, ""))
	visitEveryPage(t, p, label+"-empty", want)
	addSampleData(resptest.Dial(t, n.Addr()))
	p.Reload()
	visitEveryPage(t, p, label, want.with(sampleData))
}

func TestDefaults_EveryPageWorksOnAStandaloneNode(t *testing.T) {
	n := vegadbtest.Start(t, func(c *vegadb.Config) {
		*c = vegadb.DefaultConfig()
		c.Addr = "127.0.0.1:0"
		c.AdminAddr = "127.0.0.1:0"
		c.DataDir = t.TempDir()
	})
	testDefaults(t, n, "node", emptyNode.with(content{"cluster": {"The cluster is healthy", n.Addr()}}))
}

func TestDefaults_EveryPageWorksOnACluster(t *testing.T) {
	c := startCluster(t, 3, vegadb.DefaultConfig())
	testDefaults(t, c.Nodes()[0], "cluster", emptyNode.with(content{
		"overview": append(c.Addrs(), "Cluster: ", "operations/s"),
		// The page explains how to enable the actions that it does not offer.
		"cluster": append(c.Addrs(), "The cluster is", "--console write"),
	}))
}
