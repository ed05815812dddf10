package console

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/test/browser"
)

func TestConsole_ChartsMoveUnderLoad(t *testing.T) {
	n := startNode(t)
	db := connect(t, n.Addr(), client.Options{})
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ctx.Err() == nil {
			_, _ = db.Get(ctx, "key")
			time.Sleep(time.Millisecond)
		}
	}()
	p := browser.Open(t, pageURL(n, ""))
	// The first chart shows the operations. It must list the GETs and report a nonzero rate.
	const operations = `document.querySelector('.chart')`
	p.Wait(operations + `?.querySelector('ul')?.textContent.includes('native.GET')`)
	p.Wait(`parseFloat(` + operations + `.querySelector('strong').textContent) > 0`)
	// The line must move: "d" is the attribute that holds the SVG path.
	before := browser.Value[string](p, operations+`.querySelector('.line').getAttribute('d')`)
	p.Wait(fmt.Sprintf(`%s.querySelector('.line').getAttribute('d') !== %q`, operations, before))
	p.Wait(`document.querySelector('.calls')?.textContent.includes('native.GET')`)
	p.Wait(operations + `.querySelectorAll('.times span').length >= 2`)
	if charts := browser.Value[int](p, `document.querySelectorAll('.chart').length`); charts != 11 {
		t.Errorf("the overview shows %d charts, want 11", charts)
	}
}

func TestConsole_KeyBrowserFindsAKeyAndChangesIt(t *testing.T) {
	n := startNode(t)
	db := connect(t, n.Addr(), client.Options{})
	put(t, db, "cart:1", "shop:1", "shop:2")
	p := browser.Open(t, pageURL(n, "keys"))
	p.Wait(`document.querySelectorAll('.list tbody tr').length === 3`)
	p.Press("c*:1") // the search field has the focus
	p.Press("\r")
	p.Wait(`document.querySelectorAll('.list tbody tr').length === 1`)
	p.Click(".list .link")
	p.Wait(`document.querySelector('.value textarea')?.value === 'value of cart:1'`)
	browser.Value[any](p, `document.querySelector('.value textarea').value = 'new', null`)
	// Save the edited value, and wait for the confirmation (the element #told).
	p.Click(".value .main")
	p.Wait(`!document.querySelector('#told').hidden`)
	if v, err := db.Get(t.Context(), "cart:1"); err != nil || string(v) != "new" {
		t.Errorf("Get after the edit = %q, %v; want new", v, err)
	}
	// Wait for the new size, because the buttons are redrawn along with it.
	p.Wait(`document.querySelector('.value').textContent.includes('· 3 B')`)
	// Delete the key, which leaves no match for the search.
	p.Click(".value .danger")
	p.Wait(`document.querySelector('dialog[open]')`)
	p.Click("dialog .main")
	p.Wait("document.querySelector('.list').textContent.includes('No keys match')")
}

func TestConsole_KeyBrowserShowsElements(t *testing.T) {
	n := startNode(t)
	p := browser.Open(t, pageURL(n, "commands"))
	p.Wait(`document.activeElement?.getAttribute('aria-label') === 'Command'`)
	// Create a hash, a list and a stream on the Commands page. "…" marks a pending reply.
	for i, command := range []string{"HSET cart apple 2", "RPUSH queue first second", "XADD log 1-1 user ann"} {
		p.Press(command)
		p.Press("\r")
		p.Wait(fmt.Sprintf(`document.querySelectorAll('.output pre').length === %d && !document.querySelector('.output').textContent.includes('…')`, i+1))
	}
	p = browser.Open(t, pageURL(n, "keys"))
	p.Wait(`document.querySelectorAll('.list tbody tr').length === 3`)
	for key, want := range map[string]string{"cart": "apple 2", "queue": "0 first|1 second", "log": "1-1 user: ann"} {
		clickButton(p, ".list", key)
		p.Wait(fmt.Sprintf(`%s.join('|') === %q`, elements, want))
	}
}

func TestConsole_CommandsAreExecuted(t *testing.T) {
	p := browser.Open(t, pageURL(startNode(t), "commands"))
	p.Wait(`document.activeElement?.getAttribute('aria-label') === 'Command'`)
	for _, c := range []struct{ line, want string }{
		{`SET k "two words"`, "OK"}, {"GET k", `"two words"`}, {"NONSENSE", "(error) ERR unknown command"},
	} {
		p.Press(c.line + "\r")
		p.Wait(fmt.Sprintf(`document.querySelector('.output li:last-child pre')?.textContent.startsWith(%q)`, c.want))
	}
	// A prefix suggests the command's name. Tab completes it, and the hint then shows the syntax.
	p.Press("hincrbyf")
	p.Wait(`document.querySelector('.hint').textContent === 'HINCRBYFLOAT'`)
	p.Press("\t")
	p.Wait(`document.querySelector('.hint b')?.textContent === 'HINCRBYFLOAT key field increment'`)
	browser.Value[any](p, `document.activeElement.value = ''`)
	p.Press("help config get\r")
	p.Wait(`document.querySelector('.output li:last-child pre').textContent.startsWith('CONFIG GET parameter')`)
}

// The user "rea" may only read, while "ann" has all permissions.
func TestConsole_ReadOnlyUserSeesNoWriteButtons(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 8
	cfg.Console = config.ConsoleWrite
	cfg.UsersFile = usersFile(t, map[string]string{"rea": authtest.Reader(""), "ann": allRules})
	c := startCluster(t, 2, cfg)
	put(t, connect(t, c.Addrs()[0], client.Options{Username: "ann", Password: password}), "k")
	for user, canWrite := range map[string]bool{"rea": false, "ann": true} {
		p := openAs(t, c.Nodes()[0], "cluster", user)
		p.Wait(`document.querySelectorAll('#cluster .strip').length === 2`)
		if seen := browser.Value[string](p, buttonTexts); strings.Contains(seen, "Drain") != canWrite ||
			strings.Contains(seen, "Back up") != canWrite {
			t.Errorf("user %s sees the buttons %s, want Drain and Back up visible: %v", user, seen, canWrite)
		}
		p.Press("3") // shortcut for the Keys page
		p.Wait(`document.querySelector('.list .link')`)
		p.Click(".list .link")
		p.Wait(`document.querySelector('.value textarea')?.value === 'value of k'`)
		if seen := browser.Value[string](p, buttonTexts); strings.Contains(seen, "Delete") != canWrite ||
			strings.Contains(seen, "Save") != canWrite {
			t.Errorf("user %s sees the buttons %s, want Delete and Save visible: %v", user, seen, canWrite)
		}
	}
}

func TestConsole_SwitchingPagesScrollsToTheTop(t *testing.T) {
	p := browser.Open(t, pageURL(startNode(t), "commands"))
	p.Wait(`document.activeElement?.getAttribute('aria-label') === 'Command'`)
	browser.Value[any](p, `document.body.style.minHeight = '5000px', scrollTo(0, 1000), scrollY`)
	p.Wait(`scrollY > 0`)
	browser.Value[any](p, `location.hash = '#/overview'`)
	p.Wait(`!document.getElementById('overview').hidden && scrollY === 0`)
}

func TestConsole_OverviewReportsAnUnusableArchive(t *testing.T) {
	n := startNode(t, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() })
	db := connect(t, n.Addr(), client.Options{})
	mount := filepath.Join(t.TempDir(), "mount")
	setting := fmt.Appendf(nil, `{"op":"settings","key":"archive","value":%q}`, filepath.Join(mount, "archive"))
	if _, err := db.Admin(t.Context(), setting); err != nil {
		t.Fatal(err)
	}
	p := browser.Open(t, pageURL(n, ""))
	const first = `document.querySelector('main:not([hidden])')`
	// The headline is healthy while the archive directory is usable.
	p.Wait(first + `?.querySelector('h1 .good')`)
	// Replace the directory with a file, so that the node cannot recreate the archive.
	suite.EventuallySucceeds(t, func() error { return errors.Join(os.RemoveAll(mount), os.WriteFile(mount, nil, 0o600)) })
	put(t, db, "a")
	p.Wait(first + `.querySelector('h1 .bad') && ` + first + `.textContent.includes('the archive cannot be used')`)
}
