package config_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// These templates hold the prose that surrounds the generated tables in docs/configuration.md.
// Every apostrophe is replaced with a backtick, because a raw string cannot contain one.
const (
	introduction = `# Configuration

<!-- Generated: go test ./internal/base/config -update -->

This page lists every server setting. The defaults are safe, and most deployments need only a few of
the ten settings in the first table.

You can specify a setting in three ways, listed here from highest to lowest precedence:

1. As a flag: '--memory-limit 2GiB'
2. As an environment variable: 'VEGA_MEMORY_LIMIT=2GiB'
3. In a TOML file named by '--config' or 'VEGA_CONFIG': 'memory-limit = "2GiB"'

Run 'vega-server config' to print the resulting configuration. Settings marked *Live* can be
[changed without a restart](#changing-settings-at-run-time). A separate group of
[cluster settings](#cluster-settings) applies to all nodes.
`
	clusterIntroduction = `
## Cluster settings

Cluster settings apply to every node and are not available as flags. Run
'vega-client cluster settings' to list them, and 'vega-client cluster settings NAME VALUE' to change
one. Changes persist across restarts.

| Setting | Values | Default | Meaning |
| --- | --- | --- | --- |
`
	values = `
## Values

- **Sizes** are in bytes unless they have a unit. 'KiB', 'MiB', 'GiB', 'kb', 'mb' and 'gb' are
  powers of 1024, while 'k', 'm' and 'g' are powers of 1000.
- **Durations** have a unit, as in '500ms' or '1h'. A number without a unit is in seconds.
- **Booleans** can be written as 'true' and 'false', or as 'yes' and 'no'.
- **Other values** are taken as typed, so 'requirepass = 1.10' keeps its zero, and
  'unix-socket-mode = 0o660' means 660. A line break or another control character is an error.

Settings, users, passwords, secrets and certificates can be saved with LF or CRLF line endings, in
UTF-8 with or without a byte order mark, or in UTF-16 with one. Environment variables are not
converted, so create the value of a Secret with 'printf' instead of 'echo'.

The server also accepts [Redis flags and a redis.conf file](replace-redis.md), which take precedence
over environment variables.

## Changing settings at run time

Use 'CONFIG SET' to change a *Live* setting on
[all running nodes](redis-compatibility.md#administration). Each node keeps the new value until it
restarts. When sent to the Redis Cluster port, the command affects only the node that receives it.
The 'CONFIG' commands accept Redis names as well as VegaDB names.

To make a change permanent, run 'CONFIG REWRITE'. Each node then saves its settings to its
'--config' file, provided that the directory is writable.
`
)

// The test generates docs/configuration.md from the settings tables and compares the result with
// the checked-in page. Run it with -update to rewrite the page.
func TestDocumentation_MatchesSettingsTable(t *testing.T) {
	prose := strings.NewReplacer("'", "`").Replace
	page := prose(introduction) + config.ServerMarkdown() + prose(clusterIntroduction)
	for _, d := range metagroup.Definitions() {
		shown := ""
		if d.Default != "" {
			shown = "`" + d.Default + "`"
		}
		if d.Key == metagroup.SettingAutoSplit { // a new cluster stores "on"; see Node.firstSettings
			shown = "`on`, or `off` with `--partitions`"
		}
		page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", d.Key, allowedValues(d.Key), shown, d.About)
	}
	config.Golden(t, "../../../docs/configuration.md", page+prose(values))
}

// allowedValues describes the values that a cluster setting accepts, by extracting them from the
// error for an invalid value. It returns "text" if the error contains no range or list.
func allowedValues(key string) string {
	_, err := metagroup.ChangeSetting(key, "?")
	for _, phrase := range []string{"is not a number ", "is not a duration ", "is not one of "} {
		if _, allowed, ok := strings.Cut(err.Error(), phrase); ok {
			allowed, _, _ = strings.Cut(allowed, ", such as")
			if list, ok := strings.CutPrefix(allowed, "["); ok {
				return strings.ReplaceAll(strings.TrimSuffix(list, "]"), " ", ", ")
			}
			return allowed
		}
	}
	return "text"
}
