//go:build integration || long

package embedded

import (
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
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// Each node has two ports. The client port (Addr) serves all keys like a single Redis server, and
// the Redis Cluster port follows the rules of Redis Cluster. VEGA EXEC runs commands as a
// transaction. A client must not gain permissions by sending it.
//
// c.Want(reply, command) sends a command and checks its reply. In the expected reply, "+" marks a
// status, "-" an error, and a trailing "..." a prefix. writeCertificate creates a self-signed
// certificate and returns its files and a pool that trusts it.

// Requests to the client port may be executed by other nodes, which trust the node that forwards
// them. The forwarding node must therefore enforce authentication, permissions and TLS on both of
// its ports.
func TestPorts_EnforceAuthenticationPermissionsAndTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, pool := writeCertificate(t, dir, "server")
	// root may do anything, viewer may read all keys, and shop may use only the keys that start
	// with "shop:". Each user's password is the same as its name.
	var users strings.Builder
	users.WriteString("user default off\n")
	for name, rules := range map[string]string{
		"root": authtest.Admin, "viewer": authtest.Reader(""), "shop": authtest.Writer("shop:"),
	} {
		hash, err := auth.HashIterations(name, 10_000)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&users, "user %s on %s #%s\n", name, rules, hash)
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
			t.Errorf("closing the cluster failed: %v", err)
		}
	})
	node := cluster.Nodes()[0]
	// dial connects over TLS and logs in as user, unless user is empty.
	dial := func(addr, user string) *resptest.Client {
		conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: pool})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		c := resptest.New(t, conn)
		if user != "" {
			c.Want("+OK", "AUTH "+user+" "+user)
		}
		return c
	}

	for port, addr := range map[string]string{"Redis Cluster": node.RedisClusterAddr(), "client": node.Addr()} {
		// The keys of these commands are in different slots, so the Redis Cluster port rejects even
		// the permitted ones.
		shopConn := dial(addr, "shop")
		// The script declares three permitted keys, but writes the key that is appended as its
		// argument.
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
			if reply := shopConn.Do(command); !strings.HasPrefix(reply, want) {
				t.Errorf("%s port: %s = %s, want %s", port, command, reply, want)
			}
		}
		dial(node.Addr(), "root").Want(0, "EXISTS other")

		if resptest.Match(resptest.Dial(t, addr).Do("PING"), "+PONG") {
			t.Errorf("%s port: PING succeeded without TLS, want an error", port)
		}
		for _, tc := range []struct{ user, command, want string }{
			{"", "GET shop:1", "-NOAUTH"}, {"", "AUTH viewer wrong", "-WRONGPASS"},
			{"viewer", "SET shop:1 x", "-NOPERM"}, {"viewer", "FLUSHALL", "-NOPERM"}, {"viewer", "DEL shop:1", "-NOPERM"},
			{"shop", "SET other x", "-NOPERM"}, {"shop", "GET other", "-NOPERM"}, {"shop", "MGET shop:1 other", "-NOPERM"}, {"shop", "FLUSHALL", "-NOPERM"},
		} {
			if reply := dial(addr, tc.user).Do(tc.command); !strings.HasPrefix(reply, tc.want) {
				t.Errorf("%s port, user %q: %s = %s, want %s",
					port, tc.user, tc.command, reply, tc.want)
			}
		}
	}

	// For scripts, only the executing node sees which keys are accessed.
	for _, q := range []struct{ user, command, want string }{
		{"shop", `EVAL "return redis.call('SET', KEYS[1], 'x')" 1 shop:1`, "+OK"},
		// "{shop:1}" is in the same slot as the declared key, but does not start with "shop:".
		{"shop", `EVAL "return redis.call('GET', '{shop:1}')" 1 shop:1`, "-ERR ACL failure in script"},
		{"shop", `EVAL "return redis.call('SET', 'other', 'x')" 0`, "-ERR ACL failure in script"},
		{"viewer", `EVAL "return redis.call('GET', KEYS[1])" 1 shop:1`, "x"},
		{"viewer", `EVAL "return redis.call('SET', KEYS[1], 'y')" 1 shop:1`, "-ERR ACL failure in script"},
		{"viewer", `EVAL "return redis.call('SET', 'other', 'x')" 0`, "-ERR ACL failure in script"},
		{"shop", "VEGA EXEC 0 3 SET other x", "-NOPERM"},
	} {
		reply := dial(node.Addr(), q.user).Do(q.command)
		// VEGA EXEC may wrap its reply in an array.
		if elements := resptest.Elements(reply); len(elements) > 0 {
			reply = elements[0]
		}
		if !resptest.Match(reply, q.want+"...") {
			t.Errorf("client port, user %q: %s = %s, want %s", q.user, q.command, reply, q.want)
		}
	}

	root := dial(node.Addr(), "root")
	shop := dial(node.Addr(), "shop")
	viewer := dial(node.Addr(), "viewer")
	for i := range 20 { // covers partitions on all nodes
		root.Want("+OK", fmt.Sprint("SET other", i, " x"))
		shop.Want("+OK", fmt.Sprint("SET shop:", i, " x"))
		viewer.Want("x", fmt.Sprint("GET other", i))
	}
	// KEYS must list only the 20 keys that the user may access.
	shop.Want(slices.Repeat([]any{"shop:..."}, 20), "KEYS *")
	shop.Want("+OK", "MULTI")
	shop.Want("+QUEUED", "SET shop:1 z")
	shop.Want([]any{"+OK"}, "EXEC")
}
