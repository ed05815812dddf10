//go:build integration || long

package clientcmd

import (
	"encoding/json"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gdamore/tcell/v2"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

func takeTop(t *testing.T, w testEnv, flags ...string) (s topSample) {
	t.Helper()
	r := w.run(t, append(flags, "--json", "top")...)
	if err := json.Unmarshal([]byte(r.out), &s); err != nil || r.code != exitOK {
		t.Fatalf("top exited with %d: %s%s", r.code, r.out, r.err)
	}
	return s
}

// The same requests arrive through every node, whether or not it leads, and through a router.
func TestTop_CountsEachRequestOnceForItsRealClient(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, w := serveCluster(t, 3)
		w.run(t, "cluster", "status", "--wait", "--within", "1m").want(t, exitOK, "~is healthy", "")
		router := inprocess.StartRouter(t, c.Addrs())
		w.run(t, "acl", "setuser", "lister", "on", ">secret", "~mine:*", "+client|list").want(t, exitOK, "~OK", "")
		w.run(t, "acl", "setuser", "watcher", "on", ">secret", "~*", "+info").want(t, exitOK, "~OK", "")
		w.run(t, "acl", "setuser", "app", "on", ">secret", "~*", "+get").want(t, exitOK, "~OK", "")
		addrs := append(c.Addrs(), router.Addr())
		for len(takeTop(t, w).Servers) < len(addrs) && t.Context().Err() == nil {
			time.Sleep(time.Second)
		}

		const rounds = 10 // few enough to finish while the servers are still measuring
		for _, addr := range addrs {
			conn := resptest.Dial(t, addr)
			conn.Words("CLIENT SETNAME shop")
			for range rounds {
				for _, line := range []string{
					"SET mine:1 x", "GET other", "MULTI", "INCR count", "EXEC", "LPOP mine:1",
					"EVAL return(redis.call([[STRLEN]],KEYS[1])) 1 other",
				} {
					conn.Words(line)
				}
			}
			if addr == addrs[0] {
				conn.Close() // its requests must still count
			}
		}
		time.Sleep(time.Second)
		s := takeTop(t, w, "--addr", router.Addr())
		// The servers' periods differ only by the simulated network's delays.
		count := func(rate float64) int { return int(math.Round(rate * s.Servers[0].Seconds / rounds)) }
		got := map[string]int{}
		for _, command := range s.Commands {
			if n := count(command.Calls); n > 0 {
				got[command.Name] = n
			}
		}
		want := map[string]int{"set": 4, "get": 4, "multi": 4, "incr": 4, "exec": 4, "lpop": 4, "eval": 4}
		if !maps.Equal(got, want) {
			t.Errorf("calls per round = %v, want %v", got, want)
		}
		shop := s.Clients[0]
		if shop.Name != "shop" || shop.User != "default" || shop.Connections != 3 || len(shop.Servers) != 4 ||
			count(shop.Calls) != 28 || count(shop.Errors) != 4 {
			t.Errorf("the busiest client is %+v, want shop with 28 calls and 4 errors per round", shop)
		}
		if len(s.Clients) != 2 || s.Verdict != "healthy" {
			t.Errorf("got %s and clients %+v, want a healthy cluster with shop and top itself", s.Verdict, s.Clients)
		}

		conn := resptest.Dial(t, router.Addr())
		for range 400 { // keys are only sampled
			conn.Words("GET mine:1")
			conn.Words("GET other")
		}
		for _, addr := range []string{addrs[1], router.Addr()} {
			w := testEnv{env: map[string]string{"VEGA_ADDR": addr, "VEGA_PASSWORD": "secret"}}
			isForeign := func(k wire.TopKey) bool { return k.Name != "mine:1" }
			if s := takeTop(t, w, "--user", "lister"); len(s.Clients) == 0 || len(s.Keys) != 1 || isForeign(s.Keys[0]) {
				t.Errorf("at %s, lister sees clients %v and keys %v, want some and only mine:1", addr, s.Clients, s.Keys)
			}
			s := takeTop(t, w, "--user", "watcher")
			if len(s.Clients) > 0 || s.ClientsHidden == "" || !slices.ContainsFunc(s.Keys, isForeign) {
				t.Errorf("at %s, watcher sees clients %v and keys %v, want none and all", addr, s.Clients, s.Keys)
			}
			if want := "only an administrator may see it"; s.HealthError != want {
				t.Errorf("at %s, watcher is told %q about the health, want %q", addr, s.HealthError, want)
			}
			w.run(t, "--user", "app", "top").want(t, exitDenied, "", "~INFO or CLIENT LIST")
		}

		if err := c.Stop(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		w.run(t, "--addr", addrs[0], "top").want(t, exitOK, "~! the load of node3 is unknown", "")
	})
}

func TestTop_LiveViewRefreshesFitsAndQuits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, w := serveCluster(t, 1)
		w.terminal = true
		screen := tcell.NewSimulationScreen("UTF-8") // 80 columns and 25 lines
		env := w.newEnv(io.Discard, io.Discard, []string{"top"})
		env.Dial = bubble.Dialer(t)
		env.OpenScreen = func() (tcell.Screen, error) { return screen, screen.Init() }
		exited := make(chan int, 1)
		go func() { exited <- Run(t.Context(), env) }()
		shows := func(parts ...string) {
			t.Helper()
			time.Sleep(15 * time.Second)
			synctest.Wait()
			var text strings.Builder
			cells, _, _ := screen.GetContents()
			for _, cell := range cells {
				text.WriteString(string(cell.Runes))
			}
			for _, part := range parts {
				if !strings.Contains(text.String(), part) {
					t.Fatalf("the screen lacks %q:\n%s", part, text.String())
				}
			}
		}
		shows("health: healthy", "vega-client", "writes/s", "q: quit")
		for i := range 40 {
			resptest.Dial(t, c.Addrs()[0]).Words("CLIENT SETNAME " + strings.Repeat("w", 1+3*i))
		}
		shows("41 connections", " more", "writes/s")
		screen.InjectKey(tcell.KeyRune, 's', 0)
		shows("by bytes")
		if err := c.Stop(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		shows("out of date")
		screen.InjectKey(tcell.KeyRune, 'q', 0)
		if code := <-exited; code != exitOK {
			t.Errorf("top exited with %d, want 0", code)
		}
	})
}
