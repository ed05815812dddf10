//go:build integration || long

package clientcmd

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/testnet"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// onDisk returns an option for a node with the given data directory and cheap password hashes.
func onDisk(dir string) func(*vegadb.Config) {
	return func(c *vegadb.Config) {
		c.InMemory = false
		c.DataDir = dir
		c.Fsync = "never"
		c.ACLPasswordHash = "sha256"
	}
}

// as returns a client environment that logs in to the server at addr.
func as(addr, user, password string) testEnv {
	return testEnv{env: map[string]string{"VEGA_ADDR": addr, "VEGA_USER": user, "VEGA_PASSWORD": password}}
}

// securedCopies returns a backup, an archive and the result of undo --into, all of a server whose
// users and settings were created by commands. The test must run in a bubble.
func securedCopies(t *testing.T, options ...func(*vegadb.Config)) (backup, archive, undone string) {
	dir := t.TempDir()
	backup = filepath.Join(dir, "backup")
	archive = filepath.Join(dir, "archive")
	undone = filepath.Join(dir, "undone")
	source := vegadbtest.Start(t, append(options, onDisk(t.TempDir()))...)
	w := as(source.Addr(), "", "")
	w.run(t, "cluster", "settings", "archive", archive).want(t, exitOK, "~", "")
	w.run(t, "set", "card", "4111").want(t, exitOK, "~", "")
	time.Sleep(3 * time.Second) // the archive must replace its first upload
	w.run(t, "cluster", "settings", "max-moves", "7").want(t, exitOK, "~", "")
	w.run(t, "cluster", "settings", "replicas", "5").want(t, exitOK, "~", "")
	w.run(t, "cluster", "settings", "keyspace-events", "KEA").want(t, exitOK, "~", "")
	w.run(t, "acl", "setuser", "shop", "on", ">shop-secret", "~*", "+@all", "-@admin").want(t, exitOK, "~", "")
	w.run(t, "config", "set", "requirepass", "top-secret").want(t, exitOK, "~", "")
	w = as(source.Addr(), "", "top-secret")
	w.run(t, "backup", backup).want(t, exitOK, "~backed up", "")
	time.Sleep(3 * time.Second)
	w.run(t, "undo", "--to", "1s", "--into", undone).want(t, exitOK, "~1 entry", "")
	vegadbtest.Stop(t, source)
	return backup, archive, undone
}

// startImport starts a node that imports source, and returns it together with its startup log.
func startImport(t *testing.T, source string, options ...func(*vegadb.Config)) (*vegadb.Node, string) {
	path := filepath.Join(t.TempDir(), "log")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	n := vegadbtest.Start(t, append(options, func(c *vegadb.Config) {
		c.Import = source
		c.Logger = slog.New(slog.NewTextHandler(file, nil))
	})...)
	log, _ := os.ReadFile(path)
	return n, string(log)
}

func wantLogged(t *testing.T, log string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(log, part) {
			t.Errorf("the import logged %s\nwant it to contain %q", log, part)
		}
	}
}

// wantSecured checks that the server at addr has the data and the users of securedCopies.
func wantSecured(t *testing.T, addr string) {
	t.Helper()
	as(addr, "", "").run(t, "get", "card").want(t, exitDenied, "", "~")
	as(addr, "shop", "shop-secret").run(t, "get", "card").want(t, exitOK, "4111\n", "")
}

func TestImport_BringsUsersAndSettingsUnlessTheNodeHasItsOwn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		backup, archive, undone := securedCopies(t)
		manifest, err := os.ReadFile(filepath.Join(backup, "BACKUP.json"))
		if err != nil || strings.Contains(string(manifest), "-secret") {
			t.Errorf("the manifest is %s with error %v, want it to contain no password", manifest, err)
		}
		for _, source := range []string{backup, archive, undone} {
			dir := t.TempDir()
			n, log := startImport(t, source, onDisk(dir))
			wantSecured(t, n.Addr())
			wantLogged(t, log, `users="default, shop" as_of=`+time.Now().UTC().Format(time.DateOnly),
				"cluster settings replicas 5", "cluster settings min-replicas 1", "cluster settings archive "+archive)
			w := as(n.Addr(), "", "top-secret")
			for key, want := range map[string]string{"max-moves": "7", "replicas": "3", "archive": ""} {
				w.run(t, "cluster", "settings", key).want(t, exitOK, want+"\n", "")
			}
			// The users survive a restart, and a new requirepass applies as it does on any node.
			vegadbtest.Stop(t, n)
			n = vegadbtest.Start(t, onDisk(dir), func(c *vegadb.Config) { c.RequirePass = "new" })
			wantSecured(t, n.Addr())
			as(n.Addr(), "", "new").run(t, "get", "card").want(t, exitOK, "4111\n", "")
		}

		n, log := startImport(t, backup)
		wantSecured(t, n.Addr())
		wantLogged(t, log, "an in-memory server has no cluster settings", "cluster settings max-moves 7")

		n, log = startImport(t, backup, onDisk(t.TempDir()), func(c *vegadb.Config) {
			c.RequirePass = "own"
			c.KeyspaceEvents = "Ex"
		})
		as(n.Addr(), "shop", "shop-secret").run(t, "get", "card").want(t, exitDenied, "", "~")
		as(n.Addr(), "", "own").run(t, "cluster", "settings", "keyspace-events").want(t, exitOK, "\n", "")
		wantLogged(t, log, "this node has its own", `users="default, shop"`, "cluster settings keyspace-events KEA")

		// If the archive has lost its users, the data must not be served without a password.
		if err := os.RemoveAll(filepath.Join(archive, "setup")); err != nil {
			t.Fatal(err)
		}
		testEnv{}.run(t, "backup", "verify", archive).want(t, exitCheck, "", "~setup")
		c := vegadb.DefaultConfig()
		c.Addr = "127.0.0.1:0"
		c.AdminAddr = ""
		c.InMemory = true
		c.Machine = &node.Machine{Network: testnet.Of(t)}
		c.Import = archive
		if _, err := vegadb.Start(c); err == nil || !strings.Contains(err.Error(), "--requirepass") {
			t.Errorf("importing an archive that has lost its users returned %v, want an error with advice", err)
		}
		_, log = startImport(t, archive, func(c *vegadb.Config) { c.RequirePass = "own" })
		wantLogged(t, log, "cannot be read")
	})
}

func TestBackup_ContainsUsersAndSettingsThroughARouter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster, w := serveCluster(t, 3)
		w.run(t, "acl", "setuser", "shop", "on").want(t, exitOK, "~", "")
		w.run(t, "cluster", "settings", "max-moves", "7").want(t, exitOK, "~", "")
		router := as(inprocess.StartRouter(t, cluster.Addrs()).Addr(), "", "")
		dir := filepath.Join(t.TempDir(), "backup")
		router.run(t, "backup", dir).want(t, exitOK, "~backed up", "")
		_, log := startImport(t, dir, onDisk(t.TempDir()))
		wantLogged(t, log, `users="default, shop"`, "setting=max-moves value=7")
		router.run(t, "cluster", "settings", "max-moves", "8").want(t, exitError, "", "~not available through a router")
	})
}

func TestArchive_HasNoUsersBeforeClusterVersion7(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, archive, _ := securedCopies(t, func(c *vegadb.Config) {
			older := func(o *node.Options) { o.Cluster.NewestVersion = clusterversion.V6 }
			c.Machine = &node.Machine{Network: testnet.Of(t), Adjust: older}
		})
		n, log := startImport(t, archive)
		wantLogged(t, log, "users are not imported", "cluster settings are not imported", "without a password")
		as(n.Addr(), "", "").run(t, "restore", archive, "--into-other-cluster", "--overwrite", "--replace-users").
			want(t, exitCondition, "", "~provides no users")
	})
}

func TestRestore_ReplacesUsersOnlyOnRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		backup, archive, _ := securedCopies(t)
		for _, source := range []string{backup, archive} {
			addr := vegadbtest.Start(t, onDisk(t.TempDir())).Addr()
			as(addr, "", "").run(t, "acl", "setuser", "ops", "on", ">ops", "~*", "+@all").want(t, exitOK, "~", "")
			ops := as(addr, "ops", "ops")
			restore := []string{"restore", source, "--into-other-cluster", "--overwrite"}
			ops.run(t, restore...).want(t, exitOK, "", "~Not restored: vega-client cluster settings max-moves 7\n")
			as(addr, "shop", "shop-secret").run(t, "get", "card").want(t, exitDenied, "", "~")

			// The replacement removes the user who requests it, who must still learn that it succeeded.
			ops.run(t, append(restore, "--replace-users")...).want(t, exitOK, "", "~revoked since: default, shop\n")
			wantSecured(t, addr)
			ops.run(t, "get", "card").want(t, exitDenied, "", "~")
		}
	})
}
