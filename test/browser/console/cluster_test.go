package console

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/test/browser"
)

// act double-clicks a button after a redraw, confirms its dialog with another double click, and waits
// for a notification that contains want.
func act(p *browser.Page, parent, label, want string) {
	waitForRedraw(p)
	p.ClickElement(buttonIn(parent, label), 2)
	confirm(p, want)
}

func confirm(p *browser.Page, want string) {
	p.Wait(`document.querySelector('dialog[open]')`)
	browser.Value[any](p, `document.querySelector('#told').textContent = ''`)
	p.ClickElement(`document.querySelector('dialog .main')`, 2)
	waitForText(p, "#told", want)
}

func TestCluster_EveryActionChangesTheCluster(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 4
	cfg.Replicas = 2
	cfg.Console = config.ConsoleWrite
	c := startCluster(t, 3, cfg)
	db := connect(t, c.Addrs()[0], client.Options{})
	waitUntil := func(what string, holds func(*wire.ClusterStatus) bool) {
		t.Helper()
		suite.EventuallySucceeds(t, func() error {
			var status wire.ClusterStatus
			body, err := db.Admin(t.Context(), []byte(`{"op":"status"}`))
			if err == nil && (json.Unmarshal(body, &status) != nil || !holds(&status)) {
				err = fmt.Errorf("want %s, but the status is %s", what, body)
			}
			return err
		})
	}
	third := func(st *wire.ClusterStatus) wire.NodeStatus {
		i := slices.IndexFunc(st.Nodes, func(n wire.NodeStatus) bool { return n.Name == "node3" })
		if i < 0 {
			return wire.NodeStatus{State: wire.NodeRemoved}
		}
		return st.Nodes[i]
	}
	p := browser.Open(t, pageURL(c.Nodes()[0], "cluster"))

	act(p, "#cluster", "Pause moves", "Done")
	waitUntil("paused moves", func(st *wire.ClusterStatus) bool { return st.Paused })
	p.Click(".strip")
	p.Wait(`document.querySelector('.picked button')`)
	var partition int
	var leader string
	label := browser.Value[string](p, `document.querySelector('.picked button').textContent`)
	text := browser.Value[string](p, `document.querySelector('.picked b').textContent`)
	if _, err := fmt.Sscanf(text+" "+label, "Partition %d Make %s leader", &partition, &leader); err != nil {
		t.Fatal(err)
	}
	act(p, ".picked", label, "Done")
	waitUntil("the leader "+leader, func(st *wire.ClusterStatus) bool {
		return slices.ContainsFunc(st.Nodes, func(n wire.NodeStatus) bool {
			return n.Name == leader && n.ID == st.Partitions[partition].Leader
		})
	})
	act(p, "#cluster", "Resume moves", "Done")
	waitUntil("resumed moves", func(st *wire.ClusterStatus) bool { return !st.Paused })
	act(p, "#cluster", "Rebalance", ".")

	var row string
	waitUntil("node3", func(st *wire.ClusterStatus) bool {
		row = fmt.Sprintf(`#cluster tr[key="%s"]`, third(st).ID)
		return true
	})
	act(p, row, "Drain", "Done")
	waitUntil("a drained node", func(st *wire.ClusterStatus) bool { return third(st).Replicas == 0 })
	act(p, row, "Cancel drain", "Done")
	waitUntil("an active node", func(st *wire.ClusterStatus) bool { return third(st).State == wire.NodeActive })
	act(p, row, "Remove", "Done")
	waitUntil("a removed node", func(st *wire.ClusterStatus) bool { return third(st).State == wire.NodeRemoved })
}

func TestCluster_SettingsKeepWhatWasTyped(t *testing.T) {
	cfg := vegadb.DefaultConfig()
	cfg.Partitions = 2
	cfg.Console = config.ConsoleWrite
	c := startCluster(t, 2, cfg)
	p := browser.Open(t, pageURL(c.Nodes()[0], "cluster"))
	p.Click("#cluster summary")
	field := func(name string) string { return fmt.Sprintf(`document.querySelector('input[aria-label="%s"]')`, name) }
	typeInto := func(name, text string) {
		p.Wait(field(name))
		browser.Value[any](p, field(name)+`.select(), `+field(name)+`.focus()`)
		p.Insert(text)
	}
	typeInto("replace-after", "unfinished")
	typeInto("replicas", "2")
	waitForRedraw(p)
	p.Press("\r")
	confirm(p, "Done")
	p.Wait(field("replicas") + `.defaultValue === '2' && ` + field("replace-after") + `.value === 'unfinished'`)
	p.Screenshot("settings")

	// The node rejects the other value, and the dialog says why.
	p.ExpectError("status of 400")
	typeInto("replace-after", "soon")
	p.Press("\r")
	p.Click("dialog[open] .main")
	waitForText(p, "dialog[open] .bad", "soon")
	p.ClickElement(buttonIn("dialog", "Cancel"), 1)

	act(p, "#cluster", "Show the cluster secret", "Cluster secret: ")

	choose := func(text string) {
		path := filepath.Join(t.TempDir(), "users.acl")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p.Upload("#cluster input[type=file]", path)
	}
	choose("")
	waitForText(p, "#told", "users.acl is empty")
	choose("user default on nopass " + allRules + "\nuser bob off\n")
	confirm(p, "Done")
	waitForText(p, ".users", "bob")
	wantReply(t, resptest.Dial(t, c.Addrs()[1]), "ACL USERS", "bob")
}
