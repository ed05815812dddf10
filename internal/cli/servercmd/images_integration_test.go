//go:build integration || long

package servercmd

import (
	"strings"
	"testing"
)

// Each variable is tested three times. On its own, it must prevent startup with an error that
// suggests the remedy and does not leak the password. With the remedy applied, the server must
// start silently. With VEGA_IMAGE_IGNORE, it must start with a warning.
func TestOtherImages_VariableBlocksStartupUnlessInEffectOrIgnored(t *testing.T) {
	const tls = "--tls-cert|c|--tls-key|k"
	// variable is the other image's setting, args holds server arguments that do not satisfy it,
	// and remedy holds the additional arguments that do. For example, the second row creates a user
	// but leaves the default user open, so VALKEY_PASSWORD is not in effect until --requirepass is
	// added.
	for _, c := range []struct{ variable, args, remedy string }{
		{"REDIS_PASSWORD=hunter2", "", "--requirepass|hunter2"},
		{"VALKEY_PASSWORD=hunter2", "--user|app|on|>other", "--requirepass|hunter2"},
		{"REDIS_PASSWORD_FILE=/password", "", "--requirepass|hunter2"},
		{"REDIS_PASSWORD_FILE=/unreadable", "", "--requirepass|hunter2"},
		{"ALLOW_EMPTY_PASSWORD=no", "", "--requirepass|hunter2"},
		{"REDIS_ARGS=--save 60 1 --requirepass '--hunter2 x'", "", "--requirepass|--hunter2 x|--save|60|1"},
		{"REDIS_ARGS=--user app on >hunter2", "--requirepass|x", "--user app on >hunter2"},
		{"REDIS_EXTRA_FLAGS=--maxmemory 1gb", "--requirepass|x", "--maxmemory=1024mb"},
		{"REDIS_ARGS=--appendfsync always", "--appendfsync|everysec", "--appendfsync=always"},
		{"REDIS_ARGS=--dir testdata", "", "--dir=./testdata"},
		{"REDIS_DISABLE_COMMANDS=FLUSHDB,FLUSHALL", `--rename-command FLUSHDB ""`, `--rename-command flushall ""`},
		{"REDIS_ACLFILE=/users.acl", "--requirepass|x", "--aclfile|/users.acl"},
		{"KEYDB_ACL_FILE=/users.acl", "--requirepass|x", "--aclfile|/users.acl"},
		{"REDIS_TLS_ENABLED=Yes", "", tls},
		{"REDIS_TLS_AUTH_CLIENTS=yes", tls, "--tls-client-ca|ca"},
		{"REDIS_ALLOW_REMOTE_CONNECTIONS=no", "", "--bind|127.0.0.1"},
		{"REDIS_PORT_NUMBER=7000", "", "--port|7000"},
		{"REDIS_REPLICATION_MODE=slave", "", "--join|a:1|--cluster-secret-file|s|--advertise-addr|b:1"},
		{"REDIS_AOF_ENABLED=yes", `--save ""`, "--appendonly|yes"},
		{"REDIS_RDB_POLICY=900#1 300#10", "", "--save|900 1 300 10"},
		{"REDIS_OVERRIDES_FILE=more.conf", "", "--include|more.conf"},
		{"VALKEY_OVERRIDES_FILE=more.conf", "--include|/etc/redis.conf", "--include|more.conf"},
	} {
		t.Run(c.variable, func(t *testing.T) {
			name, _, _ := strings.Cut(c.variable, "=")
			// The error must mention the remedy's first flag.
			flag := c.remedy[:strings.IndexAny(c.remedy, "|= ")]
			override := "VEGA_IMAGE_IGNORE=" + name

			w := withVariables(c.variable, c.args)
			code := w.launch()
			log := w.err.String()
			explains := strings.Contains(log, flag) && strings.HasSuffix(log, override+"\n")
			if code != 1 || !explains || strings.Contains(log, "hunter2") {
				t.Errorf("got exit code %d, want 1 with %s, %s and no password: %s", code, flag, override, log)
			}
			w = withVariables(c.variable, strings.TrimPrefix(c.args+"|"+c.remedy, "|"))
			if code := w.launch(); code != 0 || strings.Contains(w.err.String(), name) {
				t.Errorf("with the remedy: got exit code %d, want 0 and no warning: %s", code, w.err.String())
			}
			w = withVariables(c.variable+"|"+override, c.args)
			if code := w.launch(); code != 0 || !strings.Contains(w.err.String(), name) {
				t.Errorf("with the override: got exit code %d, want 0 and a warning: %s", code, w.err.String())
			}
		})
	}
}
