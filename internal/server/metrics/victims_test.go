package metrics

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// When one slow command stalls the server, the commands that wait behind it (its victims) are
// logged as slow too, and must not push the cause out of the log. The test logs 12 stalls, each
// consisting of one cause and 200 victims, with the cause logged at a random position among its
// victims. Every cause must survive, even in a log that holds only 16 commands.
func TestSlowLog_KeepsTheCauseOfEveryStallInAnyOrder(t *testing.T) {
	random := rand.New(rand.NewPCG(suite.Seed(t), 0))
	const stalls, victims = 12, 200
	for _, maxEntries := range []int{16, 128, 1000} {
		var log CommandLog
		log.Init(budget.New(func() int64 { return 1 << 30 }))
		for stall := range int64(stalls) {
			// In every other stall, the cause looks like a forwarded request, whose execution time
			// is unknown to this node.
			cause := LoggedCommand{Began: time.Unix(10*stall+1, 0), Ended: time.Unix(10*stall+5, 0), Waited: stall%2 == 0}
			cause.Command = fmt.Sprint("cause", stall)
			position := random.IntN(victims)
			for i := range victims {
				if i == position {
					log.Add(cause, maxEntries, 1<<30)
				}
				// Each victim begins while the cause is running and ends with it. Stalls do not
				// overlap.
				c := LoggedCommand{Began: cause.Began.Add(time.Second + time.Duration(i)), Ended: cause.Ended, Waited: true}
				c.Command = fmt.Sprint("victim", random.IntN(50))
				log.Add(c, maxEntries, 1<<30)
			}
		}
		for stall := range stalls {
			isCause := func(c LoggedCommand) bool { return c.Command == fmt.Sprint("cause", stall) }
			if !slices.ContainsFunc(log.Notable(16), isCause) {
				t.Errorf("with a limit of %d entries, Notable(16) omits the cause of stall %d, "+
					"want it included", maxEntries, stall)
			}
		}
	}
}

// A pipeline's entry normally lists only its first eight keys. A script is the most likely cause of
// a stall, so the script in the last request and its key ("99") must be listed anyway.
func TestSlowLog_NamesAScriptAtTheEndOfALongPipeline(t *testing.T) {
	var log CommandLog
	log.Init(budget.New(func() int64 { return 1 << 30 }))
	// Create one entry, in a log limited to one entry and 1 GiB, and merge 100 requests into it.
	id := log.Add(LoggedCommand{}, 1, 1<<30)
	for i := range 100 {
		var next LoggedCommand
		next.Keys = []wire.SlowKey{{Name: fmt.Sprint(i), Stored: fmt.Append(nil, i)}}
		if i == 99 {
			next.Scripts = []string{"digest"}
		}
		log.Extend(id, &next)
	}
	const want = "[pipeline digest 0 1 2 3 4 5 6 7 99 ... (more keys)]"
	if got := fmt.Sprint(log.Commands()[0].Words()); got != want {
		t.Errorf("Words() = %s, want %s", got, want)
	}
}
