//go:build integration || long

package server

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestClientList_TakesTheFiltersOfValkey(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	h.connect().send("CLIENT SETNAME idle\r\nCLIENT SETINFO lib-name x\r\nCLIENT CAPA other redirect\r\n")
	h.clock.Advance(time.Minute)
	h.connect().send("CLIENT SETNAME busy\r\nCLIENT SETINFO lib-ver 1\r\nSELECT 3\r\nCLIENT TRACKING ON\r\nMULTI\r\n")
	c := h.connect()
	names := regexp.MustCompile(` name=(\w*)`)
	for filter, want := range map[string]string{
		"NAME busy": "busy;", "NOT-NAME busy": "idle;;", `NAME ""`: "", "IDLE 60": "idle;", "IDLE 61": "",
		"LIB-NAME x": "idle;", "LIB-VER 1": "busy;", "NOT-LIB-VER 1 SKIPME yes": "idle;",
		"DB 3": "busy;", "NOT-DB 0": "busy;", "CAPA r": "idle;", "NOT-CAPA r NOT-DB 3": ";",
		"FLAGS tx": "busy;", "FLAGS tb": "", "NOT-FLAGS N": "busy;", "NOT-ID 1 3 TYPE normal": "busy;",
		"IP 127.0.0.1": "idle;busy;;", "NOT-IP 127.0.0.1": "", "NOT-TYPE pubsub ID 1": "idle;",
		"FLAGS tZx":    "-ERR Unknown flags found in the provided filter: tZx\r\n",
		"NOT-CAPA x":   "-ERR Unknown capa found in the NOT-CAPA filter: x\r\n",
		"NOT-DB 16":    "-ERR NOT-DB number should be between 0 and 15\r\n",
		"IDLE 0":       "-ERR idle should be greater than 0\r\n",
		"NOT-MAXAGE 1": "-ERR syntax error\r\n",
	} {
		got := c.send("CLIENT LIST " + filter + "\r\n")
		if got[0] != '-' {
			var found strings.Builder
			for _, match := range names.FindAllStringSubmatch(got, -1) {
				found.WriteString(match[1] + ";")
			}
			got = found.String()
		}
		if got != want {
			t.Errorf("%s: %q, want %q", filter, got, want)
		}
	}
	if got := c.send("CLIENT KILL ID 1 2 NOT-NAME idle\r\n"); got != ":1\r\n" {
		t.Errorf("CLIENT KILL with ID and NOT-NAME returned %q, want 1", got)
	}
}

func TestShutdown_SafeKeepsTheMajorities(t *testing.T) {
	stopped := false
	h, p := clustered(t, harnessOptions{server: func(o *Options) {
		withProxy(t, o)
		o.Shutdown = func() { stopped = true }
	}})
	p.name = nodeIDs[0]
	topology := threeNodes(8)
	topology.Nodes[2].State = wire.StateDown
	p.change(topology)
	c := h.connect()
	if got := c.send("SHUTDOWN SAFE FAILOVER\r\n"); !strings.Contains(got, "8 partitions would have no majority") || stopped {
		t.Fatalf("SHUTDOWN SAFE returned %q (stopped: %v), want a refusal that names 8 partitions", got, stopped)
	}
	p.change(threeNodes(8))
	if got := c.send("SHUTDOWN SAFE FAILOVER\r\n"); !stopped {
		t.Errorf("SHUTDOWN SAFE returned %q, want the node to stop", got)
	}
}

func TestShutdown_SaveKeepsAnInMemoryNodeRunningUnlessForced(t *testing.T) {
	stopped := false
	h, _ := clustered(t, harnessOptions{server: func(o *Options) {
		withProxy(t, o)
		o.Shutdown = func() { stopped = true }
	}})
	c := h.connect()
	if got := c.send("SHUTDOWN SAVE\r\n"); !strings.Contains(got, "cannot write snapshots") || stopped {
		t.Fatalf("got %q and stopped: %t, want an error from a running server", got, stopped)
	}
	if got := h.connect().send("SHUTDOWN SAVE FORCE\r\n"); !stopped {
		t.Errorf("got %q, want the server to stop", got)
	}
}
