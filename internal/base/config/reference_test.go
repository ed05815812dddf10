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

This page lists every server setting. The defaults are safe, and most servers only need a few of the first ten.

You can give a setting as a flag ('--memory-limit 2GiB'), as an environment variable ('VEGA_MEMORY_LIMIT=2GiB'), or in a TOML file named by '--config' or 'VEGA_CONFIG' ('memory-limit = "2GiB"').
Flags override variables, and variables override the file. Run 'vega-server config' to see the result. Settings marked *Live* can be [changed without a restart](#values),
and some settings apply to [the whole cluster](#settings-of-the-whole-cluster).
`
	clusterIntroduction = `
## Settings of the whole cluster

These are not flags. 'vega-client cluster settings' lists them, and 'vega-client cluster settings NAME VALUE' changes one on all nodes, permanently.

| setting | values | default | meaning |
| --- | --- | --- | --- |
`
	values = `
## Values

**Sizes** are bytes, or have a unit: 'KiB', 'MiB', 'GiB', 'kb', 'mb' and 'gb' are powers of 1024; 'k', 'm' and 'g' of 1000.
**Durations** look like '500ms' or '1h'; a bare number is seconds. **Booleans** are 'true' or 'false', 'yes' or 'no'.

'CONFIG SET' changes a *live* setting on [all running nodes](redis-compatibility.md#administration), each until its next start. At the Redis Cluster port, it changes only that node.
'CONFIG REWRITE' saves the settings of each node in its '--config' file, if the directory is writable.
Redis names work in 'CONFIG'. The server also takes [Redis flags and a redis.conf](replace-redis.md), which override variables.
`
)

func TestDocumentation_IsWhatTheTableSays(t *testing.T) {
	prose := strings.NewReplacer("'", "`").Replace
	page := prose(introduction) + config.ServerMarkdown() + prose(clusterIntroduction)
	for _, d := range metagroup.Definitions() {
		shown := ""
		if d.Default != "" {
			shown = "`" + d.Default + "`"
		}
		page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", d.Key, allowedValues(d.Key), shown, d.About)
	}
	config.Golden(t, "../../../docs/configuration.md", page+prose(values))
}

// allowedValues describes the values that a cluster setting accepts, by extracting them from the
// error for an invalid value. It returns "text" if the error contains no range or list.
func allowedValues(key string) string {
	_, err := metagroup.ChangeSetting(key, "?")
	for _, phrase := range []string{"is not a number from ", "is not a time from ", "is not one of "} {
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
