//go:build integration || long

package app_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file tests a node that has opened its ports but is still recovering its data from disk. Like
// Redis, it must reply LOADING rather than serve incomplete data. It must do so for Redis commands,
// for VegaDB's native binary protocol and for HTTP.
//
// Three helpers come from permissions_test.go. eachRequest(t, key, f) calls f with a minimal
// request on key for every command. exchange pipelines commands and returns their replies as one
// space-separated string, and flatten renders a single reply in the same way.

// startingNode is a node that is paused in the middle of recovery, just before it reads its last
// partition's snapshot. Calling release lets the recovery continue.
type startingNode struct {
	*app.Node
	t       *testing.T
	ports   map[string]net.Addr
	release func()
}

// startPausedNode stores some keys on a new node, shuts it down, and launches it again with a file
// system that blocks reads of the last partition's snapshot. It returns once the recovery is
// blocked. Key "k" holds the value "precious", which the tests search for in replies to detect
// leaked data.
func startPausedNode(t *testing.T, peerAddr, password string) *startingNode {
	t.Helper()
	cfg := app.Config{Server: config.Default()}
	cfg.DataDir = "data"
	cfg.Partitions = 2
	cfg.LogSegmentBytes = 1 << 20
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = "127.0.0.1:0"
	cfg.RedisClusterAddr = "127.0.0.1:0"
	cfg.UnixSocket = filepath.Join(shortTempDir(t), "s")
	cfg.PeerAddr = peerAddr
	cfg.RequirePass = password
	cfg.ACLPasswordHash = config.HashSHA256
	cfg.Console = config.ConsoleWrite
	disk := vfs.NewMem()
	cfg.Machine = &node.Machine{FS: disk, Network: network.OS()}
	first, err := app.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	server := redis.Server{Address: first.Addr(), Password: password, Timeout: time.Minute}
	for _, args := range [][]string{{"MSET", "k", "precious", "b", "1", "a", "in the last partition"}, {"SAVE"}} {
		if _, err := server.Do(t.Context(), args...); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	paused := make(chan struct{})
	released := make(chan struct{})
	signalPaused := sync.OnceFunc(func() { close(paused) })
	// Snapshot file names begin with the number of their Raft group. The last of the two partitions
	// is group 2, which gives the prefix "p00002".
	lastPartition, _, _ := strings.Cut(snapshot.FileName(2, 0), "-")
	cfg.Machine = &node.Machine{Network: network.OS(), FS: vfs.Inject(disk, func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasPrefix(filepath.Base(op.Name), lastPartition) {
			signalPaused()
			<-released
		}
		return nil
	})}
	n := &startingNode{t: t, release: sync.OnceFunc(func() { close(released) })}
	if n.Node, err = app.Launch(cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.release()
		if err := n.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	select {
	case <-paused:
	case <-n.Ready():
		t.Fatal("the node became ready, want its recovery to be blocked")
	}
	n.ports = map[string]net.Addr{"Unix socket": &net.UnixAddr{Name: cfg.UnixSocket, Net: "unix"}}
	n.ports["client port"], _ = net.ResolveTCPAddr("tcp", n.Addr())
	n.ports["Redis Cluster port"], _ = net.ResolveTCPAddr("tcp", n.RedisClusterAddr())
	return n
}

// shortTempDir is like t.TempDir but returns a path that is short enough for a Unix socket.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (n *startingNode) dial(addr net.Addr) *redis.Conn {
	n.t.Helper()
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial(addr.Network(), addr.String())
	}
	// Address is a placeholder, because the dialer ignores it.
	conn, err := (&redis.Server{Address: "127.0.0.1:1", Timeout: time.Minute, Dialer: dial}).Dial(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	return conn
}

// While a node is recovering, the test sends every command, native operation and HTTP request to
// every port. Requests that need data must fail with LOADING, and no reply may reveal a stored
// value.
func TestLoading_NoPortServesDataDuringRecovery(t *testing.T) {
	for _, peerAddr := range []string{config.PeerNone, "127.0.0.1:0"} {
		for _, password := range []string{"", "secret"} {
			t.Run(fmt.Sprintf("peer address %s, password %q", peerAddr, password), func(t *testing.T) {
				t.Parallel()
				n := startPausedNode(t, peerAddr, password)
				for port, addr := range n.ports {
					n.sendEveryCommand(port, addr)
					n.sendEveryNativeOperation(port, addr)
				}
				n.requestEveryPage()

				// A connection opened during recovery must still work afterward.
				conn := n.dial(n.ports["client port"])
				defer conn.Close()
				n.sendLongInput(conn)
				n.release()
				if err := n.WaitReady(t.Context()); err != nil {
					t.Fatal(err)
				}
				if password != "" {
					exchange(conn, []string{"AUTH", password})
				}
				got := exchange(conn, []string{"MGET", "k", "b"})
				if strings.Join(strings.Fields(got), " ") != "precious 1" {
					t.Errorf("MGET after recovery = %q, want the stored values", got)
				}
			})
		}
	}
}

// sendEveryCommand sends every command to addr, both on its own and inside a transaction, and
// checks that commands that need data fail with LOADING.
func (n *startingNode) sendEveryCommand(port string, addr net.Addr) {
	eachRequest(n.t, "k", func(spec *command.Spec, args []string, _ bool) {
		conn := n.dial(addr)
		defer conn.Close()
		// Only server commands that are flagged as safe during loading may succeed. WATCH is never
		// among them, because it reads the versions of its keys.
		needsData := spec.Kind != command.KindServer || spec.Flags&command.FlagLoading == 0 || spec.Name == "watch"
		reply := exchange(conn, args)
		switch {
		case !needsData && strings.Contains(reply, "precious"):
			n.t.Errorf("%q on the %s revealed stored data: %.200q", args, port, reply)
		case !needsData:
		case spec.Has(command.Setup):
			if !strings.Contains(reply, "closed the connection") {
				n.t.Errorf("%q on the %s = %.200q, want the connection to be closed", args, port, reply)
			}
		case !strings.HasPrefix(reply, "LOADING "):
			n.t.Errorf("%q on the %s = %.200q, want LOADING", args, port, reply)
		// In a transaction, MULTI succeeds, the command is rejected, and EXEC aborts. WATCH is not
		// allowed there at all.
		case spec.Name != "watch":
			reply = exchange(conn, []string{"MULTI"}, args, []string{"EXEC"})
			if !strings.HasPrefix(reply, "OK LOADING ") || !strings.Contains(reply, "EXECABORT") {
				n.t.Errorf("%q in a transaction on the %s = %.200q, want LOADING and EXECABORT", args, port, reply)
			}
		}
	})
}

// sendLongInput sends more input than a ready node would accept from an unauthenticated client, and
// checks that every command fails with LOADING.
func (n *startingNode) sendLongInput(conn *redis.Conn) {
	conn.SendRaw([]byte("MSET" + strings.Repeat(` k "line\n"`, 20) + "\r\n"))
	if err := conn.Flush(); err != nil {
		n.t.Fatal(err)
	}
	if v, err := conn.ReadValue(); !strings.Contains(flatten(v), "LOADING ") {
		n.t.Errorf("long inline command returned %q, %v; want LOADING", flatten(v), err)
	}
	commands := [][]string{
		append([]string{"HSET", "h"}, strings.Fields(strings.Repeat("field value ", 500))...),
		{"SET", "k", strings.Repeat("v", 3<<20)},
	}
	for range 200 {
		commands = append(commands, []string{"GET", "k"})
	}
	if reply := exchange(conn, commands...); strings.Count(reply, "LOADING ") != len(commands) {
		n.t.Errorf("replies to large commands and a long pipeline = %.300q, want LOADING for each", reply)
	}
}

// sendEveryNativeOperation checks that every native operation other than PING and STATS fails with
// LOADING, unless the handshake itself already does.
func (n *startingNode) sendEveryNativeOperation(port string, addr net.Addr) {
	conn, err := net.Dial(addr.Network(), addr.String())
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.Close()
	requests := (&wire.ClientHello{MinVersion: 1, MaxVersion: 1}).Append(nil)
	for _, op := range wire.Ops() {
		// Use the operation as the request ID, so that each reply identifies its operation.
		requests = (&wire.Request{ID: uint32(op), Op: op, Body: []byte("k")}).Append(requests)
	}
	if _, err := conn.Write(requests); err != nil {
		n.t.Fatal(err)
	}
	_ = conn.(interface{ CloseWrite() error }).CloseWrite() // the server may have closed the connection already
	replies, _ := io.ReadAll(conn)
	payload, consumed, _ := wire.ParseHello(replies)
	var hello wire.ServerHello
	if err := hello.Decode(payload); err != nil || (hello.Status != wire.OK && hello.Status != wire.Loading) {
		n.t.Fatalf("handshake on the %s returned status %v, error %v; want OK or LOADING", port, hello.Status, err)
	}
	if hello.Status == wire.Loading {
		return
	}
	for range wire.Ops() {
		replies = replies[consumed:]
		var reply wire.Response
		payload, consumed, _ = wire.ParseFrame(replies, 1<<20)
		if err := reply.Decode(payload); err != nil {
			n.t.Fatalf("cannot decode a native reply from the %s: %v", port, err)
		}
		if op := wire.Op(reply.ID); reply.Status != wire.Loading && op != wire.OpPing && op != wire.OpStats {
			n.t.Errorf("%s on the %s = %v, want LOADING", op, port, reply.Status)
		}
	}
}

// requestEveryPage checks that no admin or console endpoint reveals data, and that /readyz does not
// report success.
func (n *startingNode) requestEveryPage() {
	for _, request := range []string{
		"GET /healthz", "GET /readyz", "GET /metrics", "GET /api/v1/stats", "GET /console/cluster",
		"GET /console/activity",
		"POST /console/keys", "POST /console/command", "POST /console/admin", "POST /console/backup",
	} {
		method, path, _ := strings.Cut(request, " ")
		r, _ := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.AdminAddr()+path,
			strings.NewReader(`{"line":"GET k"}`))
		r.Header.Set("Content-Type", "application/json")
		r.Close = true
		reply, err := http.DefaultClient.Do(r)
		if err != nil {
			n.t.Fatal(err)
		}
		body, _ := io.ReadAll(reply.Body)
		reply.Body.Close()
		if strings.Contains(string(body), `"precious`) || (path == "/readyz" && reply.StatusCode == http.StatusOK) {
			n.t.Errorf("%s during recovery = %d %.200q, want no stored data and a node that is not ready",
				request, reply.StatusCode, body)
		}
	}
}

// absentSeed is a network on which every connection attempt fails until reachable is set. It then leads
// to the admin port, which is not a valid seed.
type absentSeed struct {
	network.Network
	adminAddr string
	listeners int
	reachable atomic.Bool
}

func (s *absentSeed) Listen(address string, keepAlive net.KeepAliveConfig) (net.Listener, error) {
	ln, err := s.Network.Listen(address, keepAlive)
	s.listeners++
	if s.listeners == 2 && err == nil { // the first listener only probes the client port
		s.adminAddr = ln.Addr().String()
	}
	return ln, err
}

func (s *absentSeed) Dial(ctx context.Context, _ string, keepAlive net.KeepAliveConfig) (net.Conn, error) {
	if !s.reachable.Load() {
		return nil, io.ErrClosedPipe
	}
	return s.Network.Dial(ctx, s.adminAddr, keepAlive)
}

// A new node may wait for its seeds indefinitely, before it has a data directory or any users. A
// supervisor must be able to tell it from a process that hangs.
func TestLaunch_AnswersHealthChecksWhileItWaitsForItsSeeds(t *testing.T) {
	t.Parallel()
	cfg := app.Config{Server: config.Default()}
	cfg.Addr = "127.0.0.1:0"
	cfg.PeerAddr = "127.0.0.1:0"
	cfg.DataDir = t.TempDir()
	cfg.ClusterSecretFile = filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(cfg.ClusterSecretFile, []byte(strings.Repeat("ab", 32)), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.AdminAddr = "127.0.0.1:0"
	cfg.Join = "127.0.0.1:1" // see absentSeed
	seed := &absentSeed{Network: network.OS()}
	cfg.Machine = &node.Machine{Network: seed}
	client := &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) string {
		reply, err := client.Get("http://" + seed.adminAddr + path)
		if err != nil {
			return err.Error()
		}
		defer reply.Body.Close()
		body, _ := io.ReadAll(reply.Body)
		return fmt.Sprint(reply.StatusCode, " ", strings.TrimSpace(string(body)))
	}
	cfg.OnWaitForCluster = sync.OnceFunc(func() {
		const joining = "503 joining the cluster"
		for path, want := range map[string]string{"/healthz": "200 ok", "/readyz": joining, "/metrics": joining} {
			if got := get(path); got != want {
				t.Errorf("GET %s = %s, want %s", path, got, want)
			}
		}
		// End the wait.
		seed.reachable.Store(true)
	})
	if _, err := app.Launch(cfg); err == nil || !strings.Contains(err.Error(), "cannot join a cluster") {
		t.Fatalf("Launch() = %v, want a failure to join", err)
	}
	if got := get("/healthz"); got == "200 ok" {
		t.Error("the admin port is still open after Launch has failed")
	}
}
