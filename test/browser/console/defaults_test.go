package console

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/test/browser"
)

// By default, the console is read-only and its visitor is an administrator. Most other tests allow
// writes, so they do not run the code that handles this combination.
func TestConsole_ClusterPageListsEveryNodeWithDefaultSettings(t *testing.T) {
	c := startCluster(t, 3, vegadb.DefaultConfig())
	p := browser.Open(t, pageURL(c.Nodes()[0], "cluster"))
	const text = `document.querySelector('#cluster')?.textContent`
	for _, addr := range c.Addrs() {
		p.Wait(fmt.Sprintf(`%s.includes(%q)`, text, addr))
	}
	// The page explains how to enable the actions that it does not offer.
	p.Wait(text + `.includes('--console')`)
}
