//go:build integration || long

package embedded

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file tests the commands that libraries send only once, while the cluster cannot serve them.

func TestSetupCommands_NeverReceiveATemporaryError(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		check := func(situation, address string) {
			for _, command := range []string{
				"HELLO|3", "AUTH|default|any", "SELECT|1", "CLIENT|SETNAME|app", "CLIENT|TRACKING|ON", "INFO",
				"CONFIG|GET|maxmemory-policy", "SUBSCRIBE|news", "PSUBSCRIBE|__key*", "XGROUP|CREATE|s|g|$|MKSTREAM",
				"FUNCTION|LOAD|" + libraryWithOne, "FT.CREATE|i|SCHEMA|f|TAG",
			} {
				reply := resptest.Dial(t, address).Do(strings.Split(command, "|"))
				confirmed := strings.Contains(reply, "subscribe") && command != "INFO"
				if !resptest.Lost(reply) && (reply[0] == '-' || confirmed) {
					t.Errorf("%s: %s at %s = %q, want the connection to be closed", situation, command, address, reply)
				}
			}
		}
		m.kill(1)
		m.kill(2)
		time.Sleep(10 * time.Second)
		check("no majority", addrOf(0))
		check("no majority", routerAddr)

		// This node has changed its setting, so the client must not resend the pipeline.
		c := resptest.Dial(t, addrOf(0))
		c.SendAll("CONFIG SET slowlog-max-len 7", "SUBSCRIBE news", "PING")
		c.WantNext("-ERR...", "-CLUSTERDOWN...", "-CLUSTERDOWN...")
		c.WantClosed()

		m.kill(0)
		check("no node", routerAddr)
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		check("starting", addrOf(0))
	})
}

func TestScriptLoad_SucceedsOnAnIsolatedServerAndIsStoredLater(t *testing.T) {
	for _, host := range []string{hostOf(0), routerHost} {
		for meanwhile, stored := range map[string]int{
			"PING": 1, "SCRIPT FLUSH": 0, "ACL SETUSER app -script|load": 0,
		} {
			t.Run(host+" "+meanwhile, func(t *testing.T) {
				onMachines(t, func(t *testing.T, m *machines) {
					m.form()
					router := m.startRouter()
					admin := resptest.Dial(t, addrOf(1), "SCRIPT FLUSH", "ACL SETUSER app on nopass +@all")
					address := map[string]string{hostOf(0): addrOf(0), routerHost: routerAddr}[host]
					time.Sleep(time.Second)
					c := resptest.Dial(t, address, "AUTH app any")
					m.setLinksOf(host, simnet.Path{Cut: true}, simnet.Path{Cut: true})
					m.setLink(hostOf(0), routerHost, simnet.Path{Cut: true})
					c.Want(script.Digest("return 1"), "SCRIPT", "LOAD", "return 1")
					c.Want("-ERR...", "SCRIPT", "LOAD", "syntax error")
					time.Sleep(10 * time.Second)

					// The sources are bounded, so the fourth large script does not fit.
					for i := range 4 {
						reply := c.Do("SCRIPT", "LOAD", fmt.Sprint("--", i, strings.Repeat(" ", 1<<20-4)))
						if resptest.Lost(reply) != (i == 3) {
							t.Errorf("loading large script %d returned %q", i, reply)
						}
					}
					admin.Do(meanwhile) // may report that the isolated server has not confirmed it
					m.setLinksOf(host, workingLink, workingLink)
					m.setLink(hostOf(0), routerHost, workingLink)
					time.Sleep(15 * time.Second)
					m.kill(0)
					router.Close(t.Context())
					admin.Want([]any{stored}, "SCRIPT", "EXISTS", script.Digest("return 1"))
				})
			})
		}
	}
}

// A router cannot tell whether the node that confirmed a script has only kept it for later.
func TestScriptLoad_ThroughARouterSurvivesARestartOfTheLastNode(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		m.kill(1)
		m.kill(2)
		time.Sleep(10 * time.Second)
		resptest.Dial(t, routerAddr).Want(script.Digest("return 1"), "SCRIPT", "LOAD", "return 1")
		m.kill(0)
		for i := range 3 {
			if err := m.launch(i); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(15 * time.Second)
		resptest.Dial(t, routerAddr).Want(1, "EVALSHA", script.Digest("return 1"), "0")
	})
}
