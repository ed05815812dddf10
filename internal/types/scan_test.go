package types_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests run commands on an in-process executor, x. Line executes one command and returns its
// raw RESP reply, which resptest.Strings flattens into a list. ApplyLimited executes several
// commands as one log entry, with shared limits on reply bytes and work steps. x.Version is the
// cluster version, the feature level that all nodes have agreed on.
//
// newFilledExecutor provides the keys "set" and "sorted", with 500 members of about 200 bytes each,
// and "hash", with one field.

// A scan whose COUNT would exceed the reply limit or the work limit must return a shorter page
// instead of failing. It must also leave enough of the limit for the next command in the same log
// entry (HLEN here), and the pages together must contain each member exactly once.
func TestScan_ShortensPagesAtALimitWithoutSkippingMembers(t *testing.T) {
	x := newFilledExecutor(t)
	for _, limits := range []command.Limits{{Reply: 8000}, {Work: 1000}} {
		for _, scan := range []string{"SSCAN set %s COUNT 1000000", "ZSCAN sorted %s COUNT 1000000 NOSCORES"} {
			var members []string
			pages := 0
			for cursor := "0"; pages == 0 || cursor != "0"; pages++ {
				var replies []string
				x.ApplyLimited(limits, &replies, fmt.Sprintf(scan, cursor), "HLEN hash")
				// The scan must return a pair (cursor and members), and HLEN must return 1.
				resptest.Check(t, replies[0]+replies[1], []any{resptest.Any, resptest.Any}, 1)
				page := resptest.Strings(replies[0])
				cursor = page[0]
				members = append(members, page[1:]...)
				if _, err := strconv.ParseInt(cursor, 10, 32); err != nil {
					t.Fatalf("%s: cursor does not fit in an int32: %v", scan, err)
				}
			}
			slices.Sort(members)
			if len(members) != 500 || len(slices.Compact(members)) != 500 || pages < 2 {
				t.Errorf("%s with %+v returned %d members in %d pages, want each of the 500 members once, "+
					"in several pages",
					scan, limits, len(members), pages)
			}
		}
	}
}

// Cursors have 48 bits at cluster version 3 and fit in an int32 from version 4 on. A scan that was
// started before the upgrade must still complete after it.
func TestScan_ResumesFromAVersion3Cursor(t *testing.T) {
	x := newFilledExecutor(t)
	x.Version = clusterversion.V3
	first := resptest.Strings(x.Line("SSCAN set 0 COUNT 100"))
	// first[0] is the cursor. A 32-bit number has at most 10 digits, and a 48-bit one up to 15.
	if len(first[0]) < 13 {
		t.Errorf("SSCAN at version 3 returned cursor %s, want a 48-bit cursor", first[0])
	}
	x.Version = clusterversion.V4
	rest := resptest.Strings(x.Line("SSCAN set " + first[0] + " COUNT 1000"))
	got := slices.Concat(first[1:], rest[1:])
	if want := resptest.Strings(x.Line("SMEMBERS set")); !slices.Equal(got, want) {
		t.Errorf("the two pages contain %d members, want the same %d members as SMEMBERS", len(got), len(want))
	}
}

// Redis returns the members of a set of up to 512 integers in ascending order. VegaDB does the same
// from cluster version 4 on.
func TestSet_ReturnsIntegerMembersInAscendingOrder(t *testing.T) {
	var ascending []string
	for i := range 512 {
		// Use negative numbers and numbers of different lengths, so that numeric order differs from
		// string order.
		ascending = append(ascending, strconv.Itoa(7*i-1000))
	}
	descending := slices.Clone(ascending)
	slices.Reverse(descending)
	for _, line := range []string{
		// Each command returns the whole set: the key "none" does not exist, and 600 exceeds the
		// size of the set.
		"SMEMBERS s", "SINTER s s", "SUNION none s", "SDIFF s none", "SSCAN s 0", "SRANDMEMBER s 600", "SPOP s 600",
		"SORT s BY nosort DESC",
	} {
		for _, version := range []clusterversion.Version{clusterversion.V3, clusterversion.V4} {
			wantSorted := version == clusterversion.V4
			x := commandtest.New(t, types.Table(), 2)
			x.Version = version
			x.Line("SADD s " + strings.Join(descending, " "))
			got := resptest.Strings(x.Line(line))
			// The first element of an SSCAN reply is the cursor.
			if line == "SSCAN s 0" {
				got = got[1:]
			}
			if slices.Equal(got, ascending) != wantSorted {
				t.Errorf("%s at version %d = %.40s…, want ascending order: %v",
					line, version, fmt.Sprint(got), wantSorted)
			}
		}
	}
}
