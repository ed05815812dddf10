package redis

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
)

// hotKeysHandlers returns the handlers of the HOTKEYS subcommands. They control the profiler, which
// is fed by the code in measure.go.
func hotKeysHandlers() map[string]handler {
	handlers := map[string]handler{}
	for name, execute := range map[string]func(s *frontEnd, args [][]byte, now time.Time){
		"start": startHotKeys,
		"stop": func(s *frontEnd, _ [][]byte, now time.Time) {
			if s.service.hotKeys.Stop(now) {
				s.out.OK()
			} else {
				s.out.Null()
			}
		},
		"reset": func(s *frontEnd, _ [][]byte, now time.Time) {
			if s.service.hotKeys.Reset(now) {
				s.out.OK()
			} else {
				s.out.Errf("hotkey tracking session in progress, stop tracking first")
			}
		},
		"get": func(s *frontEnd, _ [][]byte, now time.Time) {
			if profile, ok := s.service.hotKeys.Profile(now); ok {
				hotkeys.WriteProfile(s.out, &profile)
			} else {
				s.out.Null()
			}
		},
	} {
		handlers["hotkeys|"+name] = func(s *frontEnd, cmd call) {
			execute(s, cmd.args[2:], s.shared.Clock())
			s.service.Hooks.followProfiler(&s.service.hotKeys)
		}
	}
	return handlers
}

func startHotKeys(s *frontEnd, args [][]byte, now time.Time) {
	o, err := hotkeys.ParseStart(args, s.conn.RedisCluster)
	if err == nil && !s.service.hotKeys.Start(o, now) {
		err = resp.Err("hotkey tracking session already in progress")
	}
	writeOKOr(s.out, err)
}
