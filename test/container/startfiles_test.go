//go:build container

package container

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// startFile is the way in which a public project starts Redis or Valkey.
type startFile struct {
	project string
	options string   // of podman run
	command []string // the arguments after the name of the container image
	script  string   // the file /start, if the project brings one
	health  string   // the health check; "": none

	password string // that applications need
	user     int    // with which the server must run; 0: 999
	inMemory bool   // the arguments turn persistence off

	noVolume   bool
	rootWrites bool     // Redis runs as root there, because its entry point is bypassed
	redisFlags []string // that decide which files Redis leaves in the volume
	// refusal is in the error for a used volume; "": the volume works.
	refusal string
}

const (
	password = "open-sesame"
	withEnv  = "--env PASSWORD=" + password + " "
	locked   = "--read-only --cap-drop ALL --security-opt no-new-privileges "
)

var startFiles = []startFile{
	{
		project: "authentik",
		command: strings.Fields("--save 60 1 --loglevel warning"),
		health:  "redis-cli ping | grep PONG",
	},
	{
		project: "searxng",
		options: "--cap-drop ALL --cap-add SETGID,SETUID,DAC_OVERRIDE",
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
		options:  locked + "--user 999",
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
		// The chart turns snapshots off, so a used volume has only an append-only file.
		project: "bitnami",
		options: withEnv + locked + "--user 1001:1001 --tmpfs /tmp --entrypoint /bin/bash",
		command: []string{"-c", "/start"},
		script: `#!/bin/bash
			printf '%s\n' 'appendonly yes' 'save ""' >/tmp/common.conf
			printf '%s\n' 'dir /data' 'rename-command FLUSHALL ""' 'rename-command FLUSHDB ""' >/tmp/primary.conf
			exec redis-server --port 6379 --requirepass "$PASSWORD" --masterauth "$PASSWORD" \
				--include /tmp/common.conf --include /tmp/primary.conf`,
		health:   `test "$(REDISCLI_AUTH=$PASSWORD timeout -s 15 30 redis-cli -h localhost -p 6379 ping)" = PONG`,
		password: password, user: 1001, redisFlags: []string{"--appendonly", "yes", "--save", ""},
		refusal: "append-only file",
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
		options:    "--env PASSWORD=", // its example leaves the password empty
		command:    []string{"sh", "-c", `redis-server --requirepass "$PASSWORD"`},
		rootWrites: true,
	},
	{
		// The check has no password. It passes, because redis-cli exits with 0 after an error reply.
		project:  "langfuse",
		command:  []string{"--requirepass", password, "--maxmemory-policy", "noeviction"},
		health:   "redis-cli ping",
		password: password, noVolume: true,
	},
	{project: "mastodon", health: "redis-cli ping"},
	{project: "paperless-ngx"},
	{project: "immich", health: "redis-cli ping || exit 1", noVolume: true},
}

// start starts the container. volume is the directory for /data; "": a new volume.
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

// check does what the project needs of a running server, before and after a restart.
func (f startFile) check(t *testing.T, c container) {
	c.awaitHealthy()
	c.wantUser(cmp.Or(f.user, 999))
	if f.health != "" {
		if r := c.shell(f.health); r.code != 0 {
			t.Errorf("the health check %q has failed: %+v", f.health, r)
		}
	}
	if f.password != "" {
		if err := c.client("").Get(t.Context(), "new").Err(); err == nil || !strings.Contains(err.Error(), "NOAUTH") {
			t.Errorf("GET without the password: %v, want NOAUTH", err)
		}
	}
	must(t, c.client(f.password).Set(t.Context(), "new", "from VegaDB", 0).Err())
	c.stop()
	podman(t, "start", c.id)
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

func TestStartFiles_KeepTheDataOfRedisOrRefuseToStart(t *testing.T) {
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
			if f.refusal != "" {
				c.wantRefusal(f.refusal)
				return
			}
			dump, err := os.ReadFile(filepath.Join(volume, "dump.rdb"))
			must(t, err)
			f.check(t, c)
			wantValue(t, c.client(f.password), "old", "from Redis")
			if now, err := os.ReadFile(filepath.Join(volume, "dump.rdb")); string(now) != string(dump) {
				t.Errorf("dump.rdb has changed (%v), want it left alone", err)
			}
		})
	}
}
