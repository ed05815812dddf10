//go:build container

package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file checks that the VegaDB image can replace the Redis or Valkey image: it must accept the
// same users, arguments and health checks. The helpers that run containers are in engine_test.go.
//
// run(t, options, command...) starts the image with the given "docker run" options and container
// command, and directory(t, uid) creates a host directory owned by uid. On a container, wantUser
// checks the UID of the server process, and wantFailure expects exit code 1 and the given phrases
// in the log. startFile.check verifies that a server is healthy, requires the given password, and
// keeps a write across a restart.

// However the container is started, the server must not run as root. It runs as the owner of its
// data directory, or as the image's default user (UID 999) if root owns the directory. In the
// table, want is the expected UID.
func TestUser_IsNeverRoot(t *testing.T) {
	for _, test := range []struct {
		name, options string
		owner         int // UID that owns the volume
		command       string
		want          int
	}{
		{name: "a directory created by Docker", want: 999},
		{name: "a directory owned by the host user", owner: 1000, want: 1000},
		{name: "user root", options: "--user root", want: 999},
		{name: "user redis", options: "--user redis", owner: 999, want: 999},
		{name: "user valkey", options: "--user valkey", owner: 999, want: 999},
		{name: "a read-only root file system", options: "--read-only", want: 999},
		{name: "the server as the entry point", options: "--entrypoint /usr/local/bin/redis-server", want: 999},
		{name: "another directory", options: "--volume /var/lib/redis", command: "--dir /var/lib/redis", want: 999},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := run(t, test.options+" --volume "+directory(t, test.owner)+":/data", strings.Fields(test.command)...)
			c.awaitHealthy()
			c.wantUser(test.want)
			must(t, c.client("").Set(t.Context(), "k", "v", 0).Err())
		})
	}
	t.Run("without the capabilities to switch users", func(t *testing.T) {
		run(t, "--cap-drop ALL").wantFailure("does not run as root", "set the user to 999")
	})
	t.Run("a misspelled directory", func(t *testing.T) {
		run(t, "", "--dir", "/dtaa").wantFailure("create the directory")
	})
	t.Run("a router", func(t *testing.T) {
		c := run(t, "", "vega-router", "--cluster", "127.0.0.1:1")
		suite.Eventually(t, "the router is listening",
			func() bool { return c.shell("nc -z 127.0.0.1 8350").code == 0 })
		c.wantUser(999)
	})
}

// The first container runs with the user and arguments of release 0.1.0, and the second with
// today's defaults. Package test/tools checks that the files written by that release remain
// readable.
func TestVolume_FromTheFirstReleaseKeepsItsDataAndOwner(t *testing.T) {
	// Release 0.1.0 ran as UID 65532. The new container must adopt that UID instead of 999.
	volume := " --volume " + directory(t, 65532) + ":/data"
	old := run(t, "--user 65532:65532"+volume,
		strings.Fields("vega-server --addr 0.0.0.0:8342 --data-dir /data --allow-no-auth")...)
	old.awaitHealthy()
	old.wantChecks(check{"vega-client -p 8342 set k old", 0, "OK"})
	old.stop()

	c := run(t, volume)
	c.awaitHealthy()
	c.wantUser(65532)
	wantValue(t, c.client(""), "k", "old")
}

func TestArguments_ReachTheServer(t *testing.T) {
	t.Run("a configuration file", func(t *testing.T) {
		dir := directory(t, 0)
		must(t, os.WriteFile(filepath.Join(dir, "redis.conf"), []byte("requirepass "+password+"\n"), 0o755))
		c := run(t, "--volume "+dir+":/settings:ro", "/settings/redis.conf")
		startFile{password: password}.check(t, c)
	})
	t.Run("VALKEY_EXTRA_FLAGS", func(t *testing.T) {
		startFile{password: password}.check(t, run(t, "--env VALKEY_EXTRA_FLAGS=--requirepass="+password))
	})
	t.Run("a vega-server subcommand", func(t *testing.T) {
		if got := engine(t, "run", "--rm", "vegadb", "config"); !strings.Contains(got, `addr = "0.0.0.0:6379"`) {
			t.Errorf("config does not show port 6379:\n%s", got)
		}
	})
	t.Run("a replica", func(t *testing.T) {
		// The server must reject this option at startup, with an error that names it.
		run(t, "", "--replicaof", "primary", "6379").wantFailure("replicaof")
	})
	t.Run("a cluster node without a secret", func(t *testing.T) {
		run(t, "", strings.Fields("--peer-addr 0.0.0.0:8344 --advertise-peer-addr a:8344 --advertise-addr a:6379")...).
			wantFailure("cluster-secret-file")
	})
}

// check is a shell command with its expected exit code and a substring of its expected output.
type check struct {
	command string
	code    int
	output  string
}

func (c container) wantChecks(checks ...check) {
	c.t.Helper()
	for _, want := range checks {
		if r := c.shell(want.command); r.code != want.code || !strings.Contains(r.stdout+r.stderr, want.output) {
			c.t.Errorf("%s: got %+v, want exit code %d and output containing %q",
				want.command, r, want.code, want.output)
		}
	}
}

// Health checks written for Redis must give the same results with the image's redis-cli. In
// particular, redis-cli exits with 0 after an error reply, unless it is run with -e.
func TestHealthChecks_BehaveAsWithRedis(t *testing.T) {
	// Each check below gives a command, its expected exit code, and a substring of its output.
	c := run(t, "", "--requirepass", "pw", "--unixsocket", "/tmp/redis.sock", "--user", "probe", "on", ">pw2", "+ping")
	c.awaitHealthy()
	c.wantChecks(
		check{"redis-cli ping", 0, "NOAUTH"},
		check{"redis-cli -e ping", 1, "NOAUTH"},
		check{"redis-cli ping | grep PONG", 1, ""},
		check{"redis-cli -p 1 ping", 1, "Connection refused"},
		check{"redis-cli -a wrong ping", 0, "WRONGPASS"},
		check{"redis-cli -a pw ping | grep PONG", 0, "PONG"},
		check{"REDISCLI_AUTH=pw valkey-cli -h localhost ping", 0, "PONG"},
		check{"redis-cli -h $(hostname) -p 6379 --pass pw ping", 0, "PONG"},
		check{"redis-cli --user probe --pass pw2 ping", 0, "PONG"},
		check{"redis-cli -s /tmp/redis.sock -a pw ping", 0, "PONG"},
		check{"redis-cli -u redis://default:pw@localhost:6379/0 ping", 0, "PONG"},
		check{`test "$(redis-cli --no-auth-warning -a pw -n 2 --raw incr ping 2>&1)" = 1`, 0, ""},
		check{"redis-cli -a pw info persistence | grep loading:0", 0, "loading:0"},
	)
}

func TestHealthChecks_WorkWithTLS(t *testing.T) {
	c := run(t, "", "sh", "-c",
		"vega-server certs /tmp/certs n=localhost && exec redis-server --port 0 --tls-port 6379 "+
			"--tls-cert-file /tmp/certs/n/server.crt --tls-key-file /tmp/certs/n/server.key --tls-auth-clients no")
	c.awaitHealthy()
	c.wantChecks(
		check{"nc -z 127.0.0.1 6379", 0, ""},
		check{"redis-cli --tls --cacert /tmp/certs/ca.crt ping", 0, "PONG"},
		check{"redis-cli --tls --insecure ping", 0, "PONG"},
		check{"vega-client --tls-ca /tmp/certs/ca.crt ping", 0, "PONG"},
	)
	if strings.Contains(c.log(), "connection closed") {
		t.Error(`a health check caused a "connection closed" log message, want none`)
	}
	// A client that does not use TLS must receive a readable error.
	c.wantChecks(check{"redis-cli -e ping", 1, "this port requires TLS"})
}
