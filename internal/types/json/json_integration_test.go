//go:build integration || long

package json_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
)

// Each write is retried with increasing limits until it succeeds. Every rejected attempt must leave
// the data unchanged, and the final result must match the same write without limits.
func TestLimits_RejectedWriteChangesNothing(t *testing.T) {
	large := `{"a":` + shapes()[0].document(6000) + `,"o":` + shapes()[1].document(3000) + `}`
	for _, text := range []string{`{"a":[{"id":1,"name":"x","tags":[1]},{"id":2,"tags":[]}],"o":{}}`, large} {
		for _, line := range []string{
			"JSON.SET k $ " + large, "JSON.SET k $.o " + large, "JSON.SET k $..id " + shapes()[4].document(2100),
			"JSON.MSET other $ 1 k $.a 2 k $.o 3", `JSON.MERGE k $ {"o":{"field1":null,"x":1},"a":0}`,
			"JSON.DEL k $..tags", "JSON.DEL k $.a", "JSON.MSET k $.a[-1].id 1 k $..id 2", "JSON.CLEAR k $.*", "JSON.NUMINCRBY k $..id 1",
			`JSON.STRAPPEND k $..name "more"`, "JSON.ARRAPPEND k $..* 1 2", "JSON.ARRPOP k $..* 0",
			"JSON.SET k $.a[0].id 77", "JSON.ARRPOP k $.a", "JSON.ARRTRIM k $.a 1 20",
		} {
			for _, limits := range []func(n int64) command.Limits{
				func(n int64) command.Limits { return command.Limits{Work: n} },
				func(n int64) command.Limits { return command.Limits{Scratch: 16 * n} },
				func(n int64) command.Limits { return command.Limits{Growth: 16 * n, Reply: 16 * n} },
			} {
				wantAllOrNothing(t, text, line, limits)
			}
		}
	}
}

func TestPath_CannotMultiplyTheMatchesOfASmallDocument(t *testing.T) {
	db := newDatabase(t)
	text := strings.Repeat("[", 127) + strings.Repeat("]", 127)
	db.want(ok, "JSON.SET", "k", "$", text)
	limits := command.Limits{Scratch: 32 << 20}
	for _, name := range []string{"JSON.GET", "JSON.TYPE", "JSON.DEL", "JSON.ARRPOP"} {
		// Both paths match the same values over and over. The second doubles the matches 40 times.
		for _, path := range []string{"$..*..*..*..*..*..*", "$" + strings.Repeat("[0,0]", 40)} {
			if got := db.doLimited(limits, name+" k "+path); !strings.Contains(got, "too often") {
				t.Errorf("%s %.20s = %.100q, want the error for too many matches", name, path, got)
			}
		}
	}
	db.wantDocument("k", text)
	db.want(":1\r\n", "JSON.DEL", "k", "$..*")
}
