package console

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/types"
)

func reviewLine(t *testing.T, line string) Review {
	t.Helper()
	args, err := (&commandRequest{Line: line}).parse()
	if err != nil {
		t.Fatal(err)
	}
	return reviewCommand(types.Table(), line, args)
}

func TestReview_KeepsPasswordsOutOfTheHistory(t *testing.T) {
	for _, line := range []string{
		"AUTH hunter2", `"\x61uth" bob hunter2`, "HELLO 3 AUTH bob hunter2", "acl setuser bob >hunter2",
		"CONFIG SET requirepass hunter2", "CONFIG SET requirepass hunter2 extra",
		"MIGRATE host 1 k 0 10 AUTH2 bob hunter2",
	} {
		if r := reviewLine(t, line); r.Remember || strings.Contains(r.Shown, "hunter2") {
			t.Errorf("the review of %s is %+v, want the password hidden", line, r)
		}
	}
	for line, want := range map[string]bool{
		"AUHT hunter2": false, "ACL SETUSR bob >hunter2": false, "hunter2": false,
		"SET auth 1": true, "GET": true, "CONFIG GET fsync": true, "ACL LIST": true, "BGSAVE": true,
	} {
		if r := reviewLine(t, line); r.Remember != want || r.Shown != line {
			t.Errorf("the review of %s is %+v, want Remember = %v", line, r, want)
		}
	}
}

func TestReview_WarnsRegardlessOfQuoting(t *testing.T) {
	for line, want := range map[string]bool{
		"flushall": true, `"FLUSHALL"`: true, `'flushdb' async`: true, `"\x46LUSHALL"`: true,
		"SHUTDOWN NOSAVE": true, "GET flushall": false,
	} {
		if r := reviewLine(t, line); (r.Warning != "") != want {
			t.Errorf("the review of %s is %+v, want a warning: %v", line, r, want)
		}
	}
}
