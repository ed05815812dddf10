package console

import (
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/test/browser"
)

func onDisk(t *testing.T) func(*vegadb.Config) {
	return func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() }
}

func TestBackup_CanBeRestoredWithTheCommandsOnThePage(t *testing.T) {
	n := startNode(t, withUsers(t), onDisk(t))
	dialAsAnn(t, n).Words("SET k precious")
	p := openAs(t, n, "cluster", "ann")
	dir := p.SaveDownloads()
	waitForRedraw(p)
	p.ClickElement(buttonIn("#cluster", "Back up"), 2)
	p.Screenshot("backup-dialog")
	confirm(p, "The complete backup")
	suite.EventuallySucceeds(t, func() error {
		archives, _ := filepath.Glob(filepath.Join(dir, "*.tar"))
		if len(archives) != 1 {
			return os.ErrNotExist
		}
		return nil
	})

	p.Wait(`document.querySelector('.backup .restore')`)
	p.Screenshot("backup")
	target := startNode(t)
	script := browser.Value[string](p, `document.querySelector('.backup .restore').textContent`)
	bin := t.TempDir()
	build := exec.Command("go", "-C", "../../..", "build", "-o", bin, "./cmd/vega-client")
	restore := exec.Command("sh", "-ec", strings.Replace(script, "HOST:PORT", target.Addr(), 1))
	restore.Dir = dir
	restore.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	for _, command := range []*exec.Cmd{build, restore} {
		if out, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v failed: %v\n%s", command, err, out)
		}
	}
	wantReply(t, resptest.Dial(t, target.Addr()), "GET k", "precious")
}

// The browser reaches the node through a proxy, which drops the download after its first megabyte.
func TestBackup_ReportsAFailureHalfway(t *testing.T) {
	n := startNode(t, onDisk(t))
	c := resptest.Dial(t, n.Addr())
	// The backup must not fit into the sockets' buffers, even if it is compressed.
	for range 64 {
		value := make([]byte, 1<<20)
		rand.Read(value)
		c.Send([]string{"SET", rand.Text(), string(value)})
		c.Next()
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.AdminAddr()})
	proxy.ModifyResponse = func(r *http.Response) error {
		if strings.HasSuffix(r.Request.URL.Path, "/file") {
			r.Body = struct {
				io.Reader
				io.Closer
			}{io.MultiReader(io.LimitReader(r.Body, 1<<20), iotest.ErrReader(io.ErrUnexpectedEOF)), r.Body}
		}
		return nil
	}
	server := httptest.NewServer(proxy)
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL+"/#/cluster")
	dir := p.SaveDownloads()
	act(p, "#cluster", "Back up", "The backup failed")
	waitForText(p, ".backup .bad", "The backup failed")
	if archives, _ := filepath.Glob(filepath.Join(dir, "*.tar")); len(archives) > 0 {
		t.Errorf("the browser kept the partial archive %v", archives)
	}
}

func TestBackup_ReportsThatThereIsNoMajority(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 4
	c := startCluster(t, 3, cfg)
	p := browser.Open(t, pageURL(c.Nodes()[0], "cluster"))
	p.ExpectError("status of 502")
	if err := errors.Join(c.Crash(1), c.Crash(2)); err != nil {
		t.Fatal(err)
	}
	waitForText(p, "#cluster h1", "unavailable")
	p.ClickElement(buttonIn("#cluster", "Back up"), 1)
	p.Click("dialog[open] .main")
	waitForText(p, "dialog[open] .bad", "a backup needs every partition")
	p.Screenshot("backup-unavailable")
}
