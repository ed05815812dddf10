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
	var r outputAllowance
	for taken := range int64(100) {
		if _, err := r.check(&o, taken+1); err != nil || r.size() != PauseOutput {
			t.Fatalf("slow reader: allowance = %d bytes, error = %v, want PauseOutput and no error", r.size(), err)
		}
	}
	waited := time.Duration(0)
	for _, want := range []int{2 << 20, 4 << 20, 8 << 20, 8 << 20} {
		waited += r.nextCheck()
		if _, err := r.check(&o, 100); err != nil || r.size() != want {
			t.Fatalf("after %v without reading: allowance = %d bytes, error = %v, want %d bytes and no error",
				waited, r.size(), err, want)
		}
	}
	if r.nextCheck() != lastCheckDelay {
		t.Errorf("at output-limit, nextCheck() = %v, want %v", r.nextCheck(), lastCheckDelay)
	}
	if why, err := r.check(&o, 100); err == nil || why != FailedOutputLimit {
		t.Errorf("after the grace period, check() = %v, %v, want FailedOutputLimit and an error", why, err)
	}
	r = outputAllowance{}
	o.Buffers.Add(90 << 20)
	r.check(&o, 0)
	if why, err := r.check(&o, 0); r.size() != PauseOutput || err == nil || why != FailedBufferLimit {
		t.Errorf("with scarce buffers, allowance = %d bytes and check() = %v, %v, want PauseOutput and "+
			"FailedBufferLimit",
			r.size(), why, err)
	}
}
