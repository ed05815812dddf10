package console

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/types"
)

func TestActivity_SlowCommandsNeedTheRightToSlowLog(t *testing.T) {
	users := auth.NewUsers(types.Table(), false)
	for rules, want := range map[string]int{"~* +@all -slowlog": 0, "~* +info +slowlog|get": 1} {
		user, err := users.Delegated("u", [][]byte{[]byte(rules)})
		if err != nil {
			t.Fatal(err)
		}
		report := Report{Slow: []LoggedCommand{{Key: []byte("k")}}}
		report.restrict(user, true)
		if len(report.Slow) != want {
			t.Errorf("%s: %d slow commands, want %d", rules, len(report.Slow), want)
		}
	}
}
