//go:build integration || long

package embedded

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/certs/authority"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the reports that the web console serves over HTTP: command statistics, events,
// errors and the slow log. Most tests check that a report shows each user only what that user may
// see. See startConsole for the users: "ann" is an administrator, "wes" may write, "rea" may read,
// and "shop" may read only the keys shop:*.
//
// A browser is an HTTP client for one node's console, logged in as "ann" unless b.as selects
// another user. b.want(status, method, path, body) sends a request, checks the status code, and
// returns the response body. b.run executes a Redis command through the console. The second
// argument of startConsole determines whether the console allows writes.

// pollUntil polls path until the decoded JSON response satisfies done, and returns that response.
func pollUntil[T any](b *browser, path string, done func(reply T) bool) T {
	b.t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); ; <-tick.C {
		var reply T
		text := b.want(200, "GET", path, "")
		if err := json.Unmarshal([]byte(text), &reply); err != nil {
			b.t.Fatal(err)
		}
		if done(reply) {
			return reply
		}
		if time.Since(begin) > time.Minute {
			b.t.Fatalf("timed out polling %s; last response: %s", path, text)
		}
	}
}

// A node forwards commands to the leaders of their partitions, and the console sends commands of
// its own. The statistics must count neither as client calls.
func TestConsole_NodeReportsCountEachClientCallOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		nodes := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) {
			c.AdminAddr = "127.0.0.1:0"
			c.Partitions = 4
		}).Nodes()
		b := &browser{t: t, node: nodes[0]}
		port := openRedis(t, &redis.Options{Addr: nodes[1].Addr(), PoolSize: 1})
		defer port.Close()
		if err := port.FlushAll(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			if err := port.Set(t.Context(), fmt.Sprint("k", i), "text", 0).Err(); err != nil {
				t.Fatal(err)
			}
		}
		// Listing the keys makes the console send its own commands.
		b.want(200, "POST", "/console/keys", `{}`)
		if port.Incr(t.Context(), "k1").Err() == nil {
			t.Fatal("INCR on a non-numeric value succeeded, want an error")
		}
		// Wait until both nodes have taken a sample after the last command.
		done := time.Now().UnixMilli() + 1
		live := pollUntil(b, "/console/live", func(live console.Live) bool {
			fresh := 0
			for _, r := range live.Reports {
				if len(r.Samples) > 0 && r.Samples[len(r.Samples)-1].At > done {
					fresh++
				}
			}
			return fresh == 2
		})
		// calls maps a command to "calls/errors". The strings are concatenated, so a command that
		// both nodes counted does not match.
		calls := map[string]string{}
		flushes := 0
		connections := int64(0)
		for _, r := range live.Reports {
			for _, c := range r.Commands {
				// Ignore the commands that go-redis sends when it connects.
				if c.Name != "hello" && !strings.HasPrefix(c.Name, "client") {
					calls[c.Name] += fmt.Sprintf("%d/%d", c.Calls, c.Failed)
				}
			}
			for _, e := range r.Events {
				if e.Text == "flushall" && e.Remote != "" {
					flushes++
				}
			}
			last := r.Samples[len(r.Samples)-1]
			connections += last.Connections["resp"] + last.Connections["native"]
			if last.FreeDisk == nil || *last.FreeDisk == 0 {
				t.Errorf("sample %+v reports no free disk space", last)
			}
		}
		if got := fmt.Sprint(calls); got != "map[flushall:1/0 incr:1/1 set:20/0]" || flushes != 1 || connections != 1 {
			t.Errorf("calls/errors = %s, with %d flush events and %d connections; want flushall:1/0 "+
				"incr:1/1 set:20/0, 1 and 1", got, flushes, connections)
		}
	})
}

func TestConsole_OnlyAdministratorsSeeWhoHasSentACommand(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("CONFIG SET slowlog-max-len 7")
	// Each expected value is the event's subject, its user, and whether it has a client address.
	for user, want := range map[string]string{"ann": "slowlog-max-len ann true", "wes": "  false"} {
		live := pollUntil(b.as(user), "/console/live", func(console.Live) bool { return true })
		events := live.Reports[live.Facts.Node.NodeID].Events
		i := slices.IndexFunc(events, func(e metrics.Event) bool { return e.Text == "config|set" })
		if i < 0 || fmt.Sprintf("%s %s %t", events[i].Subject, events[i].User, events[i].Remote != "") != want {
			t.Errorf("%s sees the events %+v, want a config|set event with %q", user, events, want)
		}
	}
}

// slowKeys returns the keys of the slow log entries for the given command, newest first.
func (b *browser) slowKeys(command string) (keys []string) {
	for _, r := range pollUntil(b, "/console/slow", func(wire.SlowRequests) bool { return true }).Requests {
		names := ""
		for _, key := range r.Keys {
			names += key.Name
		}
		if r.Command == command {
			keys = append(keys, names)
		}
	}
	return keys
}

func TestConsole_SlowLogShowsOnlyKeysThatTheUserMayRead(t *testing.T) {
	t.Parallel()
	b := startConsole(t, config.ConsoleWrite)
	port := openRedis(t, &redis.Options{Addr: b.node.Addr(), Username: "ann", Password: "ann", ReadTimeout: -1})
	defer port.Close()
	const script = "for i = 1, tonumber(ARGV[1]) do end"
	long := "shop:" + strings.Repeat("x", 200)
	// For each set of keys, lengthen the script's loop until it appears in the slow log.
	steps := 1 << 20
	for i, keys := range [][]string{{long}, {"secret"}, nil} {
		for ; len(b.slowKeys("eval")) == i; steps += steps / 4 {
			if err := port.Eval(t.Context(), script, keys, steps).Err(); err != redis.Nil {
				t.Fatal(err)
			}
		}
	}
	b.run(fmt.Sprintf("EVAL %q 1 own %d", script, steps))
	// Each list has the newest entry first: the keyless script, the one on "secret", and the one on
	// the long key. "shop" sees no name for "secret", and "rea" may not read the slow log at all.
	truncated := long[:128] + "…"
	for user, want := range map[string][]string{
		"ann": {"", "secret", truncated}, "shop": {"", "", truncated}, "rea": nil,
	} {
		if keys := b.as(user).slowKeys("eval"); !slices.Equal(keys, want) {
			t.Errorf("%s sees %q, want %q", user, keys, want)
		}
	}
}

func TestConsole_SlowLogShowsKeysOfCommandsThatReplyImmediately(t *testing.T) {
	b := startConsole(t, config.ConsoleRead, func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = t.TempDir()
		c.SlowAfter = 0
	})
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{b.node.Addr()}, Username: "ann", Password: "ann"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, key := range []string{"a", "b"} {
		if _, err := db.Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := db.Get(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(b.slowKeys("native.PUT"), b.slowKeys("native.GET")); got != "[b a] [a]" {
		t.Errorf("keys of the slow PUTs and GETs = %s, want [b a] [a]", got)
	}
}

func TestConsole_RequiresAClientCertificateIfTheClientPortDoes(t *testing.T) {
	dir := t.TempDir()
	ca, err := authority.Open(dir, time.Now())
	if err == nil {
		err = errors.Join(ca.Node("db", []string{"127.0.0.1"}), ca.Client("rea"))
	}
	if err != nil {
		t.Fatal(err)
	}
	b := startConsole(t, config.ConsoleRead, func(c *vegadb.Config) {
		c.TLSCert = filepath.Join(dir, "db", "server.crt")
		c.TLSKey = filepath.Join(dir, "db", "server.key")
		c.TLSClientCA = filepath.Join(dir, "db", "clients-ca.crt")
		c.AdminTLS = true
	})
	pem, err := os.ReadFile(filepath.Join(dir, "db", "clients-ca.crt"))
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(pem) {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "clients", "rea.crt"), filepath.Join(dir, "clients", "rea.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		prefix, path string
		certificates []tls.Certificate
		want         int
	}{
		{"https://rea:rea@", "/console/live", []tls.Certificate{pair}, 200},
		{"https://", "/console/live", []tls.Certificate{pair}, 401},
		{"https://rea:rea@", "/console/live", nil, 403},
		{"https://rea:rea@", "/metrics", nil, 200},
		{"http://rea:rea@", "/console/live", nil, 400},
	} {
		config := &tls.Config{RootCAs: roots, Certificates: test.certificates}
		secure := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		response, err := secure.Get(test.prefix + b.node.AdminAddr() + test.path)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != test.want {
			t.Errorf("GET %s…%s with %d certificates: status %d, want %d",
				test.prefix, test.path, len(test.certificates), response.StatusCode, test.want)
		}
	}
}

func TestConsole_ShowsErrorMessagesOnlyToAdministrators(t *testing.T) {
	t.Parallel()
	b := startConsole(t, config.ConsoleRead)
	port := openRedis(t, &redis.Options{Addr: b.node.Addr(), Username: "ann", Password: "ann"})
	defer port.Close()
	ctx := t.Context()
	// Cause errors in a script, in a transaction, and through the native protocol.
	port.Set(ctx, "k", "text", 0)
	port.Eval(ctx, "redis.pcall('LPOP', KEYS[1]) return redis.error_reply('ERR secret')", []string{"k"})
	port.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.HGet(ctx, "k", "f").Err() })
	db := inprocess.Open(t, client.Options{Addresses: []string{b.node.Addr()}, Username: "ann", Password: "ann"})
	db.Increment(ctx, "k", 1)
	db.DoRaw(ctx, resp.Args("SCARD", "k"), true, 2)

	live := b.want(http.StatusOK, "GET", "/console/live", "")
	for _, want := range []string{
		`"eval","text":"ERR secret`, `"lpop","text":"WRONGTYPE Op`, `"hget","text":"WRONGTYPE Op`,
		`"scard","text":"WRONGTYPE Op`, `"text":"NOT_INTEGER`,
	} {
		if !strings.Contains(live, want) {
			t.Errorf("the administrator's report does not contain %s", want)
		}
	}
	live = b.as("shop").want(http.StatusOK, "GET", "/console/live", "")
	if strings.Contains(live, "ERR secret") || !strings.Contains(live, `"eval","text":"ERR"`) {
		t.Errorf("a restricted user's report is %s, want error codes without messages", live)
	}
	if got, want := b.run("SET k v"), "vega-client --addr "+b.node.Addr()+" config set console write"; !strings.Contains(got, want) {
		t.Errorf("SET in a read-only console returned %q, want the advice %q", got, want)
	}
}
