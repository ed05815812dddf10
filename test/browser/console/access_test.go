package console

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/certs/authority"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/test/browser"
)

// These tests cover signing in and out, and what each kind of user sees in each mode of the console.

// withUsers defines the users ann (an administrator), rea (who may read) and shop (the first example
// in docs/acl.md, who may not run INFO).
func withUsers(t *testing.T) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.UsersFile = usersFile(t, map[string]string{
			"ann":  allRules,
			"rea":  authtest.Reader(""),
			"shop": "~shop:* %R~price:* &shop:* +@all -@dangerous",
		})
	}
}

func dialAsAnn(t *testing.T, n *vegadb.Node) *resptest.Client {
	c := resptest.Dial(t, n.Addr())
	c.Words("AUTH ann " + password)
	return c
}

// wantLoginForm waits for the login form, and checks that no trace of text remains in the tab.
func wantLoginForm(t *testing.T, p *browser.Page, text string) {
	t.Helper()
	p.Wait(`document.querySelector('#login')?.checkVisibility()`)
	const everything = `document.documentElement.outerHTML + JSON.stringify([sessionStorage, localStorage])`
	if all := browser.Value[string](p, everything); strings.Contains(all, text) {
		t.Errorf("the login page still contains %q", text)
	}
}

func TestAccess_EveryPageWorksInEveryModeForEveryUser(t *testing.T) {
	n := startNode(t, withUsers(t))
	admin := dialAsAnn(t, n)
	addSampleData(admin)
	all := emptyNode.with(sampleData)
	const needsInfo, onlyStatistics = "permission to run INFO", "to statistics"
	users := map[string]content{
		"ann": all,
		"rea": all.with(content{
			"cluster": {"standalone node"}, "activity": {"permission to run SLOWLOG GET", "Hot keys"},
			"search": {"permission to run FT._LIST"},
		}),
		"shop": all.with(content{
			"overview": {needsInfo}, "cluster": {needsInfo}, "activity": {needsInfo}, "clients": {needsInfo},
			"memory": {"Scan"},
		}),
	}
	for _, mode := range []string{config.ConsoleWrite, config.ConsoleRead, config.ConsoleNone} {
		admin.Words("CONFIG SET console " + mode)
		for user, want := range users {
			t.Run(mode+" "+user, func(t *testing.T) {
				if mode == config.ConsoleNone {
					want = want.with(content{
						"keys": {onlyStatistics}, "memory": {onlyStatistics}, "search": {onlyStatistics},
						"cluster": want["cluster"][:1], "activity": want["activity"][:1],
					})
				}
				visitEveryPage(t, openAs(t, n, "", user), mode+"-"+user, want)
			})
		}
	}
}

func TestAccess_EveryPageWorksWhileANodeIsDown(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 4
	c := startCluster(t, 3, cfg)
	addSampleData(resptest.Dial(t, c.Addrs()[0]))
	if err := c.Crash(2); err != nil {
		t.Fatal(err)
	}
	p := browser.Open(t, pageURL(c.Nodes()[0], ""))
	want := emptyNode.with(sampleData).with(content{
		"overview": {"node3 is down", "No metrics from node3"},
		"cluster":  {"The cluster is degraded", "node3 is down"},
		"activity": {"No data from node node3"},
	})
	visitEveryPage(t, p, "down", want)
	p.Resize(390, 844)
	visitEveryPage(t, p, "down-phone", want)
}

func TestAccess_EveryPageWorksOverTLS(t *testing.T) {
	dir := t.TempDir()
	ca, err := authority.Open(dir, time.Now())
	if err == nil {
		err = ca.Node("db", []string{"127.0.0.1"})
	}
	if err != nil {
		t.Fatal(err)
	}
	n := startNode(t, withUsers(t), func(c *vegadb.Config) {
		c.TLSCert = filepath.Join(dir, "db", "server.crt")
		c.TLSKey = filepath.Join(dir, "db", "server.key")
		c.AdminTLS = true
	})
	p := browser.Open(t, "https://"+n.AdminAddr())
	signIn(p, "ann")
	visitEveryPage(t, p, "tls", emptyNode)
	p.Click("#account")
	wantLoginForm(t, p, "operations/s")
}

func TestSession_SignOutLeavesNothingForTheNextUser(t *testing.T) {
	n := startNode(t, withUsers(t))
	dialAsAnn(t, n).Words("SET salary 31337")
	// Make the browser cache ann's password, which it then sends with every request.
	p := browser.Open(t, "http://"+n.AdminAddr()+"/")
	p.ExpectError("status of 404") // the browser asks for an icon
	p.Go("http://ann:" + password + "@" + n.AdminAddr() + "/metrics")
	p.Go(pageURL(n, "commands"))
	p.ExpectForbidden()
	p.Wait(`document.activeElement?.name === 'user'`)
	p.Press("ann\twrong\r")
	waitForText(p, "#rejected", "wrong user name or password")
	p.Screenshot("login")
	p.Press(password + "\r") // replaces the wrong password, which is selected
	enter(p, "GET salary", "31337")
	other := p.OpenTab(pageURL(n, "keys"))
	waitForText(other, "#keys", "salary")
	for _, tab := range []*browser.Page{p, other} {
		tab.ExpectError("status of 401") // a poll may be under way
	}

	waitForRedraw(p)
	p.Click("#account")
	wantLoginForm(t, p, "salary")
	wantLoginForm(t, other, "salary")
	p.Reload()
	wantLoginForm(t, p, "salary")

	signIn(p, "shop")
	p.Wait(`!document.querySelector('#keys').hidden`) // instead of an overview without statistics
	p.Resize(390, 844)
	p.Screenshot("shop-phone")
	p.Go(pageURL(n, "commands"))
	if line := recall(p); line != "" {
		t.Errorf("the next user's history contains %q", line)
	}
}

func TestSession_LosingAccessClearsThePage(t *testing.T) {
	for _, change := range []string{
		"ACL SETUSER rea resetpass >other", "ACL SETUSER rea off", "ACL DELUSER rea",
		"ACL SETUSER rea resetkeys ~other:*",
	} {
		t.Run(change, func(t *testing.T) {
			n := startNode(t, withUsers(t))
			admin := dialAsAnn(t, n)
			admin.Words("SET salary 31337")
			p := openAs(t, n, "commands", "rea")
			enter(p, "GET salary", "31337")
			p.ExpectError("status of 401")
			admin.Words(change)
			wantLoginForm(t, p, "salary")
			waitForText(p, "#notice", "Your session has ended")
		})
	}
}

func TestSession_PageFollowsChangesToTheServersSettings(t *testing.T) {
	n := startNode(t)
	admin := resptest.Dial(t, n.Addr())
	admin.Words("SET salary 31337")
	p := browser.Open(t, pageURL(n, "keys"))
	waitForText(p, "#keys", "salary")
	p.Wait(`document.querySelector('#account').hidden`)
	admin.Words("CONFIG SET console none")
	p.Wait(`document.querySelector('#keys')?.textContent.includes('to statistics') && !document.body.textContent.includes('salary')`)
	admin.Words("CONFIG SET console read")
	waitForText(p, "#keys", "salary")

	p.ExpectError("status of 401")
	admin.Words("CONFIG SET requirepass " + password)
	wantLoginForm(t, p, "salary")
	signIn(p, "")
	waitForText(p, "#keys", "salary")
}
