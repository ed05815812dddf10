package netloop

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// A connection's output allowance is the amount of unsent output that may accumulate before the
// server stops processing its requests. The second argument of check is the total number of bytes
// that the client has read, so repeating a value simulates a client that has stopped reading.
//
// A slow reader keeps the initial allowance, PauseOutput. For a client that reads nothing, the
// allowance doubles up to output-limit, and then the connection fails. When buffer memory is
// scarce, the allowance does not grow at all.
func TestOutput_AllowanceGrowsOnlyForAClientThatReadsNothing(t *testing.T) {
	settings := config.Default()
	settings.OutputLimit = 8 << 20
	settings.BufferLimit = 100 << 20
	o := testOptions(settings)
	var allowance outputAllowance
	// The client reads one byte between checks, which is enough to keep the allowance from growing.
	for bytesRead := range int64(100) {
		if _, err := allowance.check(&o, bytesRead+1); err != nil || allowance.size() != PauseOutput {
			t.Fatalf("slow reader: allowance = %d bytes, error = %v, want PauseOutput and no error",
				allowance.size(), err)
		}
	}
	// The client stops at 100 bytes. Three checks double the allowance from 1 MiB to output-limit.
	// The fourth cannot raise it, and starts the grace period instead.
	waited := time.Duration(0)
	for _, want := range []int{2 << 20, 4 << 20, 8 << 20, 8 << 20} {
		waited += allowance.nextCheck()
		if _, err := allowance.check(&o, 100); err != nil || allowance.size() != want {
			t.Fatalf("after %v without reading: allowance = %d bytes, error = %v, want %d bytes and no error",
				waited, allowance.size(), err, want)
		}
	}
	if allowance.nextCheck() != lastCheckDelay {
		t.Errorf("at output-limit, nextCheck() = %v, want %v", allowance.nextCheck(), lastCheckDelay)
	}
	// The client has read nothing during the grace period either, so the connection fails.
	if failure, err := allowance.check(&o, 100); err == nil || failure != FailedOutputLimit {
		t.Errorf("after the grace period, check() = %v, %v, want FailedOutputLimit and an error", failure, err)
	}
	// Start over with 90% of buffer-limit in use, which is above scarcePercent. The first check
	// starts the grace period, and the second one fails.
	allowance = outputAllowance{}
	o.Buffers.Add(90 << 20)
	allowance.check(&o, 0)
	if failure, err := allowance.check(&o, 0); allowance.size() != PauseOutput || err == nil ||
		failure != FailedBufferLimit {
		t.Errorf("with scarce buffers, allowance = %d bytes and check() = %v, %v, want PauseOutput and "+
			"FailedBufferLimit",
			allowance.size(), failure, err)
	}
}
