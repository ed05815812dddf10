package commandline

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

func TestQueuedWriter_DropsAndCountsMessagesWhileBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		collector, stderr := io.Pipe()
		p := Process{Stderr: &queuedWriter{out: stderr}}
		logger, _ := NewLogger(p.Stderr, &config.Server{LogLevel: "info"})
		const sent = 3000
		start := time.Now()
		for range sent {
			logger.Info("message", "padding", strings.Repeat("x", 1000))
		}
		if waited := time.Since(start); waited != writeWait {
			t.Errorf("logging to a blocked writer took %v, want %v", waited, writeWait)
		}
		go func() {
			p.Flush()
			stderr.Close()
		}()
		text, _ := io.ReadAll(collector)
		dropped := sent - strings.Count(string(text), "msg=message")
		if want := fmt.Sprintf("count=%d\n", dropped); !strings.HasSuffix(string(text), want) {
			t.Errorf("the log ends with %q, want %q", text[max(0, len(text)-100):], want)
		}
	})
}
