package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestScript_ThatOutlivesTheFirstPeerFollowsTheRulesOfACluster(t *testing.T) {
	for name, test := range map[string]struct {
		before, after string // the commands of the script before and after the peer has joined
		want          string
		proposed      int
	}{
		"a write goes through Raft once":     {"'INCR', '{here}n'", "'MGET', '{here}n', '{here}m'", "*2\r\n$1\r\n1\r\n", 1},
		"another leader's key is redirected": {"'PING'", "'GET', '{there}n'", "-MOVED ", 0},
		"a count needs all partitions":       {"'PING'", "'DBSIZE'", "-CROSSSLOT ", 0},
	} {
		t.Run(name, func(t *testing.T) {
			h, p := clustered(t, harnessOptions{})
			p.lone, h.redisCluster = true, false
			p.work(t, rand.New(rand.NewPCG(1, 2)))
			c := h.connect()
			got := c.input(fmt.Sprintf("EVAL \"redis.call(%s) while os.clock() < 1 do end return redis.call(%s)\" 0\r\n",
				test.before, test.after))
			h.await("the script runs", func() bool { return h.runningScripts() == 1 })
			p.setLone(false)
			p.elsewhere("10.0.0.2:7000", h.engine().partition([]byte("{there}n")).Number)
			h.clock.Advance(2 * time.Second)
			got += c.send("")
			if !strings.HasPrefix(got, test.want) || len(p.entries) != test.proposed {
				t.Errorf("%q and %d proposals, want %q and %d", got, len(p.entries), test.want, test.proposed)
			}
		})
	}
}
