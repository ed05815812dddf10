package timeutil

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestThrottle_AllowsOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var throttle Throttle
		for second := range 200 {
			if got, want := throttle.Allow(time.Minute), second%60 == 0; got != want {
				t.Errorf("after %d s, Allow = %v, want %v", second, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}
