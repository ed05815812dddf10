//go:build integration || long

package server

import (
	"strings"
	"testing"
)

func TestSentinel_AnswersForASingleNode(t *testing.T) {
	c := newHarness(t, harnessOptions{}).connect() // at 127.0.0.1:4000
	for request, want := range map[string]string{
		"SENTINEL get-master-addr-by-name mymaster": "*2\r\n$9\r\n127.0.0.1\r\n$4\r\n4000\r\n",
		"SENTINEL get-master-addr-by-name other":    "*-1\r\n",
		"SENTINEL MASTER other":                     "-ERR No such master with that name\r\n",
		"SENTINEL SENTINELS other":                  "-ERR No such master with that name\r\n",
		"SENTINEL SENTINELS mymaster":               "*0\r\n",
		"SENTINEL REPLICAS mymaster":                "*0\r\n",
		"SENTINEL CKQUORUM mymaster":                "+OK 1 usable Sentinels. Quorum and failover authorization can be reached\r\n",
		"SENTINEL FAILOVER mymaster":                "-NOGOODSLAVE No suitable replica to promote\r\n",
		"SENTINEL nothing":                          "-ERR unknown subcommand 'nothing'. Try SENTINEL HELP.\r\n",
	} {
		if got := c.send(request + "\r\n"); got != want {
			t.Errorf("%s: %q, want %q", request, got, want)
		}
	}
	if got := c.send("CONFIG SET sentinel-names \"\"\r\nSENTINEL MASTERS\r\n"); !strings.HasPrefix(got, "+OK\r\n-ERR unknown command") {
		t.Errorf("without names: %q", got)
	}
}
