package stream_test

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// XDELEX and XACKDEL must publish the keyspace event "xdel" only if they delete an entry. The first
// two commands delete nothing, because group g has not read the entry yet. An empty string means
// that no event is expected.
func TestXDelEx_PublishesEventOnlyIfItDeletes(t *testing.T) {
	prepare := func(x *commandtest.Executor) {
		x.Line("XADD s 1-1 f v")
		x.Line("XGROUP CREATE s g 0")
	}
	// WantEvents runs each command on a fresh store that prepare has filled, and compares the
	// events that it publishes with the map's value. ACKED deletes an entry only if every group has
	// acknowledged it, and XACKDEL deletes only entries that are pending in the group.
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"XDELEX s ACKED IDS 1 1-1": "",
		"XACKDEL s g IDS 1 1-1":    "",
		"XDELEX s IDS 1 1-1":       "xdel",
	})
}
