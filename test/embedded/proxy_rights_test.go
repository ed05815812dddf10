//go:build integration || long

package embedded

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
)

// Other nodes execute the requests of the client port, and they trust the node that forwards. So that node must check
// users, rights and TLS at both of its ports.
func TestPorts_CheckUsersRightsAndTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, pool := writeCertificate(t, dir, "server")
	var users strings.Builder
	users.WriteString("user default off\n")
	for name, rights := range map[string]string{"root": authtest.Admin, "viewer": authtest.Reader(""), "shop": authtest.Writer("shop:")} {
		hash, err := auth.HashIterations(name, 10_000)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&users, "user %s on %s #%s\n", name, rights, hash)
	}
	cfg := vegadb.DefaultConfig()
	cfg.AdminAddr = ""
	cfg.Partitions = 16
	cfg.LogSegmentBytes = 8 << 20
	cfg.MaxValueBytes = 1 << 20
	cfg.TLSCert = cert
	cfg.TLSKey = key
	cfg.UsersFile = filepath.Join(dir, "users.acl")
	cfg.OnFatal = func(err error) { t.Errorf("vegadb: %v", err) }
	if err := os.WriteFile(cfg.UsersFile, []byte(users.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := vegadb.StartDevCluster(ctx, 3, vegadb.DevConfig{Node: cfg, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Close(context.Background()); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	node := cluster.Nodes()[0]
	dial := func(addr, user string) *plainClient {
		conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: pool})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetDeadline(time.Now().Add(time.Minute))
		c := &plainClient{t, conn, bufio.NewReader(conn)}
		if user != "" {
			if reply, _ := c.ask("AUTH " + user + " " + user); reply != "+OK" {
				t.Fatalf("AUTH %s at %s: %s", user, addr, reply)
			}
		}
		return c
	}

	for port, addr := range map[string]string{"Redis Cluster": node.RedisClusterAddr(), "client": node.Addr()} {
		across := dial(addr, "shop")
		const script = `EVAL "return redis.call('SET', ARGV[1], 1)" 3 shop:1 shop:2 shop:3 `
		for command, want := range map[string]string{
			"MSET shop:1 1 shop:2 2 shop:3 3": "+OK",
			"RENAME shop:1 other":             "-NOPERM",
			script + "shop:4":                 "+OK",
			script + "other":                  "-",
		} {
			if port == "Redis Cluster" && want == "+OK" {
				want = "-CROSSSLOT"
			}
			if reply, _ := across.ask(command); !strings.HasPrefix(reply, want) {
				t.Errorf("%s port: %s: %s, want %s", port, command, reply, want)
			}
		}
		if reply, _ := dial(node.Addr(), "root").ask("EXISTS other"); reply != ":0" {
			t.Errorf("%s port: a key outside of the prefixes was written: %s", port, reply)
		}

		plain := dialPlain(t, addr)
		fmt.Fprint(plain, "PING\r\n")
		if reply, err := plain.in.ReadString('\n'); err == nil && strings.HasPrefix(reply, "+PONG") {
			t.Errorf("%s port: answers without TLS", port)
		}
		for _, refused := range []struct{ user, command, want string }{
			{"", "GET shop:1", "-NOAUTH"}, {"", "AUTH viewer wrong", "-WRONGPASS"},
			{"viewer", "SET shop:1 x", "-NOPERM"}, {"viewer", "FLUSHALL", "-NOPERM"}, {"viewer", "DEL shop:1", "-NOPERM"},
			{"shop", "SET other x", "-NOPERM"}, {"shop", "GET other", "-NOPERM"}, {"shop", "MGET shop:1 other", "-NOPERM"}, {"shop", "FLUSHALL", "-NOPERM"},
		} {
			if reply, _ := dial(addr, refused.user).ask(refused.command); !strings.HasPrefix(reply, refused.want) {
				t.Errorf("%s port, user %q: %s: %s, want %s", port, refused.user, refused.command, reply, refused.want)
			}
		}
	}

	for _, q := range []struct{ user, command, want string }{ // scripts, whose keys only the other node sees
		{"shop", `EVAL "return redis.call('SET', KEYS[1], 'x')" 1 shop:1`, "+OK"},
		{"shop", `EVAL "return redis.call('GET', '{shop:1}')" 1 shop:1`, "-ERR ACL failure in script"},
		{"shop", `EVAL "return redis.call('SET', 'other', 'x')" 0`, "-ERR ACL failure in script"},
		{"viewer", `EVAL "return redis.call('GET', KEYS[1])" 1 shop:1`, "x"},
		{"viewer", `EVAL "return redis.call('SET', KEYS[1], 'y')" 1 shop:1`, "-ERR ACL failure in script"},
		{"viewer", `EVAL "return redis.call('SET', 'other', 'x')" 0`, "-ERR ACL failure in script"},
		{"shop", `VEGA AS rules 3 app - "~* +@all" EVAL "return redis.call('GET', 'other')" 0`, "-ERR ACL failure in script"},
		{"shop", "VEGA EXEC 0 3 SET other x", "-NOPERM"},
	} {
		reply, elements := dial(node.Addr(), q.user).ask(q.command)
		if len(elements) > 0 {
			reply = elements[0]
		}
		if !strings.HasPrefix(reply, q.want) {
			t.Errorf("client port, user %q: %s: %s, want %s", q.user, q.command, reply, q.want)
		}
	}

	root := dial(node.Addr(), "root")
	shop := dial(node.Addr(), "shop")
	viewer := dial(node.Addr(), "viewer")
	for i := range 20 { // in partitions of all nodes
		if reply, _ := root.ask(fmt.Sprint("SET other", i, " x")); reply != "+OK" {
			t.Fatalf("SET by root: %s", reply)
		}
		if reply, _ := shop.ask(fmt.Sprint("SET shop:", i, " x")); reply != "+OK" {
			t.Fatalf("SET by shop: %s", reply)
		}
		if reply, _ := viewer.ask(fmt.Sprint("GET other", i)); reply != "x" {
			t.Errorf("GET by viewer: %s", reply)
		}
	}
	if _, keys := shop.ask("KEYS *"); len(keys) != 20 || slices.ContainsFunc(keys, func(k string) bool { return !strings.HasPrefix(k, "shop:") }) {
		t.Errorf("KEYS by shop: %q", keys)
	}
	for _, step := range []struct{ command, want string }{{"MULTI", "+OK"}, {"SET shop:1 z", "+QUEUED"}} {
		if reply, _ := shop.ask(step.command); reply != step.want {
			t.Errorf("%s by shop: %s", step.command, reply)
		}
	}
	if reply, all := shop.ask("EXEC"); strings.HasPrefix(reply, "-") || len(all) != 1 {
		t.Errorf("EXEC by shop: %s, %q", reply, all)
	}
}
