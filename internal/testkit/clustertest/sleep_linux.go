package clustertest

import (
	"context"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// sleepPrecisely waits for d, which must be positive, or until ctx is done. Go's own timers can
// fire a millisecond late on Linux, which would double a typical network delay, so it prefers a
// kernel timer.
func sleepPrecisely(ctx context.Context, d time.Duration) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err == nil {
		timer := os.NewFile(uintptr(fd), "timer")
		defer timer.Close()
		err = unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		if err == nil {
			defer context.AfterFunc(ctx, func() { timer.Close() })()
			_, err = timer.Read(make([]byte, 8)) // blocks until the timer expires
		}
	}
	if err != nil {
		timeutil.Sleep(ctx, d)
	}
}
