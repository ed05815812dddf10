package redis

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/redis/hotkeys"
)

// hotKeysHandlers returns the handlers of the HOTKEYS subcommands, which control a profiler that
// finds the most heavily used keys. The code in measure.go feeds the profiler. After every
// subcommand, the per-command hook is switched on or off to match the profiler's state.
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

// startHotKeys executes HOTKEYS START. Only one profile can be collected at a time.
func startHotKeys(s *frontEnd, args [][]byte, now time.Time) {
	o, err := hotkeys.ParseStart(args, s.conn.RedisCluster)
	if err == nil && !s.service.hotKeys.Start(o, now) {
		err = resp.Err("hotkey tracking session already in progress")
	}
	writeOKOr(s.out, err)
}
