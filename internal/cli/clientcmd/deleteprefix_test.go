//go:build integration || long

package clientcmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
)

// The steps run in order against one cluster. Database 0 has 2,500 strings and a hash under the
// prefix, which takes several batches, and database 2 has one key under it.
func TestDeletePrefix_DeletesOnlyThePrefixAndOnlyWithYes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := testEnv{env: map[string]string{"VEGA_ADDR": inprocess.OneServer(t, 3)}}
		fill := []string{"mset", "cache", "kept", "other:cache:1", "kept"}
		for i := range 2500 {
			fill = append(fill, fmt.Sprint("cache:", i), "x")
		}
		w.run(t, fill...).want(t, exitOK, "OK\n", "")
		w.run(t, "delete-prefix", "", "--yes").want(t, exitUsage, "", "~must not be empty")
		for _, step := range []struct {
			args     string
			code     int
			out, err string
		}{
			{args: "hset cache:h f v", out: "1\n"},
			{args: "-n 2 set cache:1 x", out: "OK\n"},
			{args: "delete-prefix cache:", code: exitCondition, err: "~again with --yes",
				out: `~would delete 2,501 keys with the prefix "cache:" in database 0` + "\n  cache:"},
			{args: "delete-prefix cache:* --yes", out: "~deleted 0 keys with the prefix \"cache:*\" in database 0 (a prefix is not"},
			{args: "acl setuser reader on >secret ~* +@read", out: "OK\n"},
			{args: "--user reader -a secret delete-prefix cache: --yes", code: exitDenied, err: "~at least 0 keys"},
			{args: "dbsize", out: "2503\n"},
			{args: "delete-prefix cache: --yes", out: "~deleted 2,501 keys"},
			{args: "mget cache other:cache:1", out: "kept\nkept\n"},
			{args: "dbsize", out: "2\n"},
			{args: "-n 2 --json delete-prefix cache: --yes", out: `~"deleted":1`},
			{args: "-n 2 dbsize", out: "0\n"},
		} {
			w.run(t, strings.Fields(step.args)...).want(t, step.code, step.out, step.err)
		}
	})
}
