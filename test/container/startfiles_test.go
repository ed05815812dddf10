//go:build container

package container

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// This file checks that the VegaDB image is a drop-in replacement for Redis in real deployments. It
// starts the image exactly as a number of public projects start Redis or Valkey, first on a new
// volume and then on a volume that Redis has written.

// startFile describes how a public project starts Redis or Valkey, for example in its compose file
// or Helm chart.
type startFile struct {
	project string
	options string   // flags for docker run
	command []string // arguments after the image name
	script  string   // contents of /start, if the project supplies a script
	health  string   // health check command, if any

	password string // password that applications must send
	user     int    // UID that the server must run as; zero means 999
	inMemory bool   // whether the arguments disable persistence

	// noVolume is true if the project mounts no volume, so that there is no Redis data to take
	// over.
	noVolume   bool
	rootWrites bool     // Redis runs as root because its entry point is bypassed
	redisFlags []string // flags that determine which files Redis leaves in the volume
	// wantErr is a substring of the error expected on a volume that Redis has used. It is empty if
	// the server should start normally.
	wantErr string
}

const (
	password = "open-sesame"
	// withEnv and hardened are flags for docker run. The trailing spaces allow concatenation.
	withEnv  = "--env PASSWORD=" + password + " "
	hardened = "--read-only --cap-drop ALL --security-opt no-new-privileges "
)

var startFiles = []startFile{
	{
		project: "authentik",
		command: strings.Fields("--save 60 1 --loglevel warning"),
		health:  "redis-cli ping | grep PONG",
	},
	{
		project: "searxng",
		options: "--cap-drop ALL --cap-add SETGID --cap-add SETUID --cap-add DAC_OVERRIDE",
		command: strings.Fields("valkey-server --save 30 1 --loglevel warning"),
	},
	{
		project:  "netbox",
		options:  withEnv,
		command:  []string{"sh", "-c", "valkey-server --appendonly yes --requirepass $PASSWORD"},
		health:   `test "$(valkey-cli --pass "$PASSWORD" ping)" = PONG`,
		password: password, rootWrites: true, redisFlags: []string{"--appendonly", "yes"},
	},
	{
		project:  "argo-cd",
		options:  hardened + "--user 999",
		command:  []string{"--save", "", "--appendonly", "no", "--requirepass " + password},
		password: password, inMemory: true, noVolume: true,
	},
	{
		project: "nextcloud",
		options: withEnv + "--read-only --user 999 --entrypoint /start",
		script: `#!/bin/bash
			flags=(--loglevel notice --save 900 1 --save 300 10 --hz 15 --lazyfree-lazy-expire yes)
			exec redis-server "${flags[@]}" --requirepass "$PASSWORD"`,
		health:   "nc -z 127.0.0.1 6379",
		password: password,
	},
	{
		// The Helm chart disables snapshots, so a used volume contains only an append-only file.
		// VegaDB cannot import that format, and must fail instead of starting empty.
		project: "bitnami",
		options: withEnv + hardened + "--user 1001:1001 --tmpfs /tmp --entrypoint /bin/bash",
		command: []string{"-c", "/start"},
		script: `#!/bin/bash
			printf '%s\n' 'appendonly yes' 'save ""' >/tmp/common.conf
			printf '%s\n' 'dir /data' 'rename-command FLUSHALL ""' 'rename-command FLUSHDB ""' >/tmp/primary.conf
			exec redis-server --port 6379 --requirepass "$PASSWORD" --masterauth "$PASSWORD" \
				--include /tmp/common.conf --include /tmp/primary.conf`,
		health:   `test "$(REDISCLI_AUTH=$PASSWORD timeout -s 15 30 redis-cli -h localhost -p 6379 ping)" = PONG`,
		password: password, user: 1001, redisFlags: []string{"--appendonly", "yes", "--save", ""},
		wantErr: "append-only file",
	},
	{
		project:  "a collection of templates",
		command:  []string{"--databases 1", "--save 900 1", "--save 60 10000", "--requirepass " + password},
		health:   "redis-cli --no-auth-warning -a " + password + " --raw incr ping",
		password: password,
	},
	{
		project: "mailcow",
		options: withEnv + "--entrypoint /start",
		script: `#!/bin/sh
			echo "requirepass $PASSWORD" >/generated.conf
			echo 'user reporter on nopass ~report:* -@all +get +hget +ping' >>/generated.conf
			exec redis-server /generated.conf`,
		password: password, rootWrites: true,
	},
	{
		project:    "chatwoot",
		options:    "--env PASSWORD=", // its example configuration leaves the password empty
		command:    []string{"sh", "-c", `redis-server --requirepass "$PASSWORD"`},
		rootWrites: true,
	},
	{
		// The health check does not authenticate. It still passes, because redis-cli exits with 0
		// after an error reply.
		project:  "langfuse",
		command:  []string{"--requirepass", password, "--maxmemory-policy", "noeviction"},
		health:   "redis-cli ping",
		password: password, noVolume: true,
	},
	{project: "mastodon", health: "redis-cli ping"},
	{project: "paperless-ngx"},
	{project: "immich", health: "redis-cli ping || exit 1", noVolume: true},
}

// start starts the container with the directory volume mounted at /data. If volume is empty, the
// container uses a new volume.
func (f startFile) start(t *testing.T, volume string) container {
	options := f.options
	if volume != "" {
		options += " --volume " + volume + ":/data"
	}
	if f.script != "" {
		script := filepath.Join(t.TempDir(), "start")
		must(t, os.WriteFile(script, []byte(f.script), 0o755))
		options += " --volume " + script + ":/start:ro"
	}
	return run(t, options, f.command...)
}

// check verifies that a running server meets the project's requirements, both before and after a
// restart.
func (f startFile) check(t *testing.T, c container) {
	c.awaitHealthy()
	c.wantUser(cmp.Or(f.user, 999))
	if f.health != "" {
		if r := c.shell(f.health); r.code != 0 {
			t.Errorf("health check %q failed: %+v", f.health, r)
		}
	}
	if f.password != "" {
		if err := c.client("").Get(t.Context(), "new").Err(); err == nil || !strings.Contains(err.Error(), "NOAUTH") {
			t.Errorf("GET without the password returned %v, want NOAUTH", err)
		}
	}
	// A write must survive a restart, unless the project disables persistence.
	must(t, c.client(f.password).Set(t.Context(), "new", "from VegaDB", 0).Err())
	c.stop()
	engine(t, "start", c.id)
	c.awaitHealthy()
	want := "from VegaDB"
	if f.inMemory {
		want = ""
	}
	wantValue(t, c.client(f.password), "new", want)
}

func TestStartFiles_WorkOnANewVolume(t *testing.T) {
	for _, f := range startFiles {
		t.Run(f.project, func(t *testing.T) { f.check(t, f.start(t, "")) })
	}
}

// On a volume that Redis has used, the server must either import the data and keep the original
// dump.rdb, or fail with a clear error. It must never start empty.
func TestStartFiles_KeepRedisDataOrFailToStart(t *testing.T) {
	for _, f := range startFiles {
		if f.noVolume {
			continue
		}
		t.Run(f.project, func(t *testing.T) {
			owner := cmp.Or(f.user, 999)
			if f.rootWrites {
				owner = 0
			}
			volume := usedVolume(t, owner, f.redisFlags...)
			c := f.start(t, volume)
			if f.wantErr != "" {
				c.wantFailure(f.wantErr)
				return
			}
			dump, err := os.ReadFile(filepath.Join(volume, "dump.rdb"))
			must(t, err)
			f.check(t, c)
			wantValue(t, c.client(f.password), "old", "from Redis")
			paths, _ := filepath.Glob(filepath.Join(volume, "dump.rdb*"))
			isOriginal := func(path string) bool {
				after, _ := os.ReadFile(path)
				return string(after) == string(dump)
			}
			if !slices.ContainsFunc(paths, isOriginal) {
				t.Errorf("none of %q is Redis's dump.rdb, want the file or a copy", paths)
			}
		})
	}
}
