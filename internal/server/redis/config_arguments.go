package redis

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const configFailed = "CONFIG SET failed (possibly related to argument '%s') - %s"

// parseSettings returns the arguments of CONFIG SET, with the names in lower case.
func parseSettings(args [][]byte) (pairs []config.Pair, err *resp.Error) {
	if len(args)%2 != 0 {
		return nil, resp.Err("wrong number of arguments for 'config|set' command")
	}
	for i := 2; i < len(args); i += 2 {
		pairs = append(pairs, config.Pair{Name: strings.ToLower(string(args[i])), Value: string(args[i+1])})
	}
	seen := map[string]bool{}
	for _, p := range pairs {
		if seen[ownName(p)] {
			return nil, resp.Errf(configFailed, p.Name, "duplicate parameter")
		}
		seen[ownName(p)] = true
	}
	return pairs, nil
}

// ownName returns the same name for both names of a setting.
func ownName(p config.Pair) string {
	if s := config.Lookup(p.Name); s != nil {
		return s.Name
	}
	return p.Name
}

// checkSettings returns the error that each node has for these changes, whatever its other settings are.
func checkSettings(pairs []config.Pair) *resp.Error {
	scratch := config.Default()
	for _, p := range pairs {
		if s := config.Lookup(p.Name); s != nil && !s.Runtime {
			return settingError(p.Name, config.ErrFixed)
		}
		if err := config.SetParameter(&scratch, p.Name, p.Value); err != nil {
			return settingError(p.Name, err)
		}
	}
	return nil
}

// settingError returns the error of CONFIG SET for the results of config.Live.Set.
func settingError(name string, err error) *resp.Error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, config.ErrUnknown):
		return resp.Errf("Unknown option or number of arguments for CONFIG SET - '%s'", name)
	case errors.Is(err, config.ErrFixed):
		return resp.Errf(configFailed, name, "can't set immutable config")
	default:
		return resp.Errf(configFailed, name, err)
	}
}

// matchSettings returns a function that reports whether CONFIG GET asks for a name.
func matchSettings(args [][]byte) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(args[2:], func(pattern []byte) bool {
			return glob.Match(bytes.ToLower(pattern), []byte(name))
		})
	}
}

// writeSettings answers CONFIG GET.
func writeSettings(w *resp.Writer, pairs []config.Pair) {
	w.Map(len(pairs))
	for _, p := range pairs {
		w.BulkString(p.Name)
		w.BulkString(p.Value)
	}
}

// isRequirePass reports whether p sets the password of the user default.
func isRequirePass(p config.Pair) bool { return p.Name == "requirepass" }

// setsRequirePass reports whether a command is a valid CONFIG SET with requirepass.
func setsRequirePass(spec *command.Spec, args [][]byte) bool {
	if spec.Tag != command.TagConfigSet {
		return false
	}
	pairs, _ := parseSettings(args)
	return slices.ContainsFunc(pairs, isRequirePass)
}

// eventsSetting is the name of the setting that is also stored in the cluster.
const eventsSetting = "notify-keyspace-events"

// isEventsSetting reports whether p sets eventsSetting, by either of its names.
func isEventsSetting(p config.Pair) bool {
	return p.Name == eventsSetting || p.Name == "keyspace-events"
}
