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

// configFailed is the format of Redis's error for a rejected CONFIG SET. Its arguments are the
// setting's name and the reason.
const configFailed = "CONFIG SET failed (possibly related to argument '%s') - %s"

// parseSettings parses the arguments of CONFIG SET into name-value pairs, converting the names to
// lower case.
func parseSettings(args [][]byte) (pairs []config.Pair, err *resp.Error) {
	if len(args)%2 != 0 {
		return nil, resp.Err("wrong number of arguments for 'config|set' command")
	}
	// The pairs start after "CONFIG SET".
	for i := 2; i < len(args); i += 2 {
		pairs = append(pairs, config.Pair{Name: strings.ToLower(string(args[i])), Value: string(args[i+1])})
	}
	seen := map[string]bool{}
	for _, p := range pairs {
		if seen[canonicalName(p)] {
			return nil, resp.Errf(configFailed, p.Name, "duplicate parameter")
		}
		seen[canonicalName(p)] = true
	}
	return pairs, nil
}

// canonicalName returns VegaDB's own name for the setting in p, which may be given by its Redis
// alias.
func canonicalName(p config.Pair) string {
	if s := config.Lookup(p.Name); s != nil {
		return s.Name
	}
	return p.Name
}

// checkSettings validates the changes without applying them. It finds only the errors that every
// node would report, regardless of its other settings.
func checkSettings(pairs []config.Pair) *resp.Error {
	scratch := config.Default()
	for _, p := range pairs {
		if s := config.Lookup(p.Name); s != nil && !s.Runtime {
			return settingError(p.Name, config.ErrFixed)
		}
		err := config.SetParameter(&scratch, p.Name, p.Value)
		if err != nil && !errors.Is(err, config.ErrDurable) { // the node may run in memory
			return settingError(p.Name, err)
		}
	}
	return nil
}

// settingError converts the results of config.Live.Set into an error for CONFIG SET.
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

// matchSettings returns a function that reports whether a name matches any of the patterns in a
// CONFIG GET command.
func matchSettings(args [][]byte) func(name string) bool {
	return func(name string) bool {
		return slices.ContainsFunc(args[2:], func(pattern []byte) bool {
			return glob.Match(bytes.ToLower(pattern), []byte(name))
		})
	}
}

// writeSettings writes the reply to CONFIG GET.
func writeSettings(w *resp.Writer, pairs []config.Pair) {
	w.Map(len(pairs))
	for _, p := range pairs {
		w.BulkString(p.Name)
		w.BulkString(p.Value)
	}
}

// isRequirePass reports whether p sets the default user's password.
func isRequirePass(p config.Pair) bool { return p.Name == "requirepass" }

// setsRequirePass reports whether the command is a valid CONFIG SET that includes requirepass.
func setsRequirePass(spec *command.Spec, args [][]byte) bool {
	if spec.Tag != command.TagConfigSet {
		return false
	}
	pairs, _ := parseSettings(args)
	return slices.ContainsFunc(pairs, isRequirePass)
}

// eventsSetting is the name of the one setting that CONFIG SET also stores in the cluster (see
// config_sender.go).
const eventsSetting = "notify-keyspace-events"

// isEventsSetting reports whether p sets eventsSetting, under either of its names.
func isEventsSetting(p config.Pair) bool {
	return p.Name == eventsSetting || p.Name == "keyspace-events"
}
