package server

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func TestJob_ThatAStoppingNodeRefusesCanBeRepeated(t *testing.T) {
	j := &job{w: new(resp.Writer), done: func() {}}
	if refuse([]*job{j}, errShutdown); wire.StatusOf(j.err) != wire.ShuttingDown {
		t.Errorf("a native client gets %q as the script's own reply, and the error %v", j.w.Buf, j.err)
	}
}
