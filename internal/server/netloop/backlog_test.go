package netloop

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// A slow reader keeps the initial allowance. A client that reads nothing sees its allowance double
// up to output-limit, and then fails. When buffer memory is scarce, the allowance does not grow at
// all.
func TestOutput_OnlyAPeerThatTakesNothingGetsALargerAllowance(t *testing.T) {
	settings := config.Default()
	settings.OutputLimit = 8 << 20
	settings.BufferLimit = 100 << 20
	o := testOptions(settings)
	var r outputAllowance
	for taken := range int64(100) {
		if _, err := r.check(&o, taken+1); err != nil || r.size() != PauseOutput {
			t.Fatalf("a slow reader has room for %d bytes, %v", r.size(), err)
		}
	}
	waited := time.Duration(0)
	for _, want := range []int{2 << 20, 4 << 20, 8 << 20, 8 << 20} {
		waited += r.nextCheck()
		if _, err := r.check(&o, 100); err != nil || r.size() != want {
			t.Fatalf("after %v of silence: %d bytes, %v; want %d", waited, r.size(), err, want)
		}
	}
	if r.nextCheck() != lastCheckDelay {
		t.Errorf("the last wait is %v", r.nextCheck())
	}
	if why, err := r.check(&o, 100); err == nil || why != FailedOutputLimit {
		t.Errorf("at the limit: %v", err)
	}
	r = outputAllowance{}
	o.Buffers.Add(90 << 20)
	r.check(&o, 0)
	if why, err := r.check(&o, 0); r.size() != PauseOutput || err == nil || why != FailedBufferLimit {
		t.Errorf("when others use most of the total: %d bytes, %v", r.size(), err)
	}
}
