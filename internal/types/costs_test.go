package types_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// oldAndNew returns Executors for cluster versions 4 and 5, each of which has executed lines.
func oldAndNew(t *testing.T, lines ...string) (v4, v5 *commandtest.Executor) {
	v4 = commandtest.New(t, types.Table(), 2)
	v4.Version = clusterversion.V4
	v5 = commandtest.New(t, types.Table(), 2)
	for _, line := range lines {
		v4.Run(words(line))
		v5.Run(words(line))
	}
	return v4, v5
}

// Each command fits in the work limit, along with a second command that enforces it. Entries of
// release 0.4.0 must still be charged for their worst case, and therefore be rejected.
func TestWork_CountsOnlyWhatACommandDoes(t *testing.T) {
	var places strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&places, " 13 52 p%d", i)
	}
	v4, v5 := oldAndNew(t, "SADD set"+numbered(" m", 1000), "ZUNIONSTORE sorted 1 set", "SADD few m1 x",
		"SET bits U", "SETBIT bits 400000 1", "SET bit U", "RPUSH list"+numbered(" ", 100),
		"GEOADD places"+places.String(), "HSET hash"+numbered(" f", 2000), "HPEXPIRE hash 1 FIELDS 1 f0")
	v4.Now += 2
	v5.Now += 2
	few := strings.Repeat(" few", 20)
	for line, work := range map[string]int64{
		"SDIFFSTORE result set" + few:                                 3000,
		"ZDIFF 21 sorted" + few:                                       4000,
		"SDIFFCARD 21 set" + few + " LIMIT 1":                         0, // cheap in both versions
		"SUNIONCARD 8 few few few few few few few set":                2000,
		"SDIFF set set":                                               10,
		"BITPOS bits 1":                                               100,
		"BITOP OR result bits" + strings.Repeat(" bit", 9):            2000,
		"LPOS list " + strings.Repeat("x", 6400):                      200,
		"HRANDFIELD hash 3":                                           100,
		"GEOSEARCH places FROMLONLAT 13 52 BYRADIUS 1 km COUNT 2 ANY": 100,
	} {
		for _, x := range []*commandtest.Executor{v4, v5} {
			var replies []string
			x.ApplyLimited(command.Limits{Work: max(work, 50)}, &replies, line, "SINTERCARD 1 few")
			wantRejected := x == v4 && work != 0
			if rejected := slices.Contains(replies, errorReply(command.ErrWorkLimit)); rejected != wantRejected {
				t.Errorf("%.40s at version %d = %.40q, want rejected = %v", line, x.Version, replies, wantRejected)
			}
		}
	}
}

func TestHRandField_ReturnsOnlyAndAllUnexpiredFields(t *testing.T) {
	_, x := oldAndNew(t, "HSET hash"+numbered(" f", 400), "HPEXPIRE hash 1 FIELDS 100"+numbered(" f", 100))
	x.Now += 2
	seen := map[string]bool{}
	for range 300 {
		fields := map[string]bool{}
		x.Now++ // the time seeds the random choices in an entry
		var replies []string
		x.ApplyLimited(command.Limits{}, &replies, "HRANDFIELD hash 10")
		for _, word := range strings.Fields(replies[0]) {
			if word[0] == 'f' {
				fields[word] = true
				seen[word] = true
			}
		}
		if len(fields) != 10 {
			t.Fatalf("HRANDFIELD returned the fields %v, want 10 distinct ones", fields)
		}
	}
	// The hash has the fields f0, f2 and so on up to f398, of which those below f100 have expired.
	for i := 0; i < 400; i += 2 {
		if field := fmt.Sprint("f", i); seen[field] != (i >= 100) {
			t.Errorf("HRANDFIELD returned %s: %v, want %v", field, seen[field], i >= 100)
		}
	}
}
