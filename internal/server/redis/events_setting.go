package redis

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Settings belong to one process, with one exception. Applications set notify-keyspace-events at
// their start, through whichever port they reach. So the proxy port and the router send this setting
// to all nodes.

const eventsSetting = "notify-keyspace-events"

var errOtherSetting = resp.Errorf("ERR", "only %s can be sent this way", eventsSetting)

func isEventsSetting(p config.Pair) bool {
	return p.Name == eventsSetting || p.Name == "keyspace-events"
}

// setEventsHere executes CONFIG SET notify-keyspace-events for another process.
func setEventsHere(s *Service, w *resp.Writer, _ *command.Spec, args [][]byte) {
	if len(args) != 4 || !resp.EqualFold(args[2], eventsSetting) {
		w.Error(errOtherSetting)
		return
	}
	writeOKOr(w, s.changeSettings([]config.Pair{{Name: eventsSetting, Value: string(args[3])}}))
}

// getEventsHere executes CONFIG GET notify-keyspace-events for another process.
func getEventsHere(s *Service, w *resp.Writer, _ *command.Spec, args [][]byte) {
	if len(args) != 3 || !resp.EqualFold(args[2], eventsSetting) {
		w.Error(errOtherSetting)
		return
	}
	writeConfig(w, args, s.Options.Parameters)
}

// sendEventsSetting answers a CONFIG SET when all nodes that can be reached have the new value.
func sendEventsSetting(s *frontEnd, spec *command.Spec, letters string) {
	srv := s.service
	send := func(ctx context.Context, w *resp.Writer, letters string) {
		args := [][]byte{[]byte("config"), []byte("set"), []byte(eventsSetting), []byte(letters)}
		srv.forwardToAll(ctx, w, spec, args)
	}
	if !s.withinExec {
		s.async(spec, func(ctx context.Context, w *resp.Writer) { send(ctx, w, letters) }, nil)
		return
	}
	// A transaction cannot wait. One goroutine sends the latest value after its reply.
	s.conn.Out.OK()
	if srv.unsentEvents.Swap(&letters) != nil {
		return
	}
	srv.Background.Go(func() {
		for sent := false; !sent; {
			latest := srv.unsentEvents.Load()
			send(srv.Ctx, &resp.Writer{Proto: 2}, *latest)
			sent = srv.unsentEvents.CompareAndSwap(latest, nil)
		}
	})
}

// asksForEventsSetting reports whether a CONFIG GET names this setting and nothing else.
func asksForEventsSetting(args [][]byte) bool {
	return !slices.ContainsFunc(args[2:], func(name []byte) bool { return !resp.EqualFold(name, eventsSetting) })
}
