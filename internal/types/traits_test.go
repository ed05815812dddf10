package types_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The diff of this file shows each change in how a command is treated. Its ACL categories decide the rights of
// stored users. returns-data decides what a log entry with a function Do means.
const traitsFile = "testdata/traits.txt"

func TestTraits_AreThoseOfTheGoldenFile(t *testing.T) {
	lines := []string{"# command | flags | ACL categories | access, role in a transaction, scope | traits"}
	for id := range types.Table().MaxID() + 1 {
		spec := types.Table().ByID(uint16(id))
		if len(spec.Subs) == 0 || spec.ArityOK(1) {
			lines = append(lines, describe(spec.FullName(), spec))
		}
		if spec.Variant != nil {
			lines = append(lines, describe(spec.Name+" (variant)", spec.Variant))
		}
	}
	slices.Sort(lines)
	if *update {
		if err := os.WriteFile(traitsFile, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(traitsFile)
	if err != nil {
		t.Fatal(err)
	}
	recorded := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range lines {
		if !slices.Contains(recorded, line) {
			t.Errorf("not recorded: %s", line)
		}
	}
	if !slices.Equal(lines, recorded) {
		t.Errorf("%s is out of date: run go test ./internal/types -update, and review its diff", traitsFile)
	}
}

var accessNames = map[command.Access]string{
	command.AccessAdmin: "admin", command.AccessInspect: "inspect", command.AccessLibrary: "library",
	command.AccessWrite: "write", command.AccessRun: "run", command.AccessRead: "read",
}

func describe(name string, s *command.Spec) string {
	traits := traitsOf(s)
	traits["rights-of-"+s.CheckedAs().FullName()] = s.CheckedAs() != s
	maps.DeleteFunc(traits, func(_ string, has bool) bool { return !has })
	line := fmt.Sprintln(name, "|", strings.Join(s.Flags.Names(), " "),
		"|", strings.Join(s.AllCategories(), " "),
		"|", accessNames[s.Access], roleOf(s), s.Scope,
		"|", strings.Join(slices.Sorted(maps.Keys(traits)), " "))
	return strings.Join(strings.Fields(line), " ")
}

// The rest of this file repeats the rules that are private to the front end, the proxy and the engine.

func among(name, names string) bool { return slices.Contains(strings.Fields(names), name) }

func roleOf(s *command.Spec) string {
	if among(s.FullName(), "exec discard multi watch quit reset") {
		return "control"
	}
	return []string{"refused", "on-data", "anywhere", "front-end"}[request.RoleInTransaction(s)]
}

func traitsOf(s *command.Spec) map[string]bool {
	name := s.FullName()
	alone := request.Request{Commands: []request.Command{{Spec: s}}}
	publishes := among(s.Name, "publish spublish")
	subscribes := strings.HasSuffix(s.Name, "subscribe")
	engineWrite := s.Kind == command.KindEngine && s.Flags&command.FlagReadOnly == 0
	onData := s.Kind == command.KindRead || s.Kind == command.KindWrite
	answered := among(name, "ping echo time lastsave wait waitaof info cluster|keyslot select randomkey move command") ||
		(strings.HasPrefix(name, "command|") && s.Name != "help")
	executable := onData || answered || publishes || request.AboutAllKeys(s)
	return map[string]bool{
		"may-write":        s.Flags&command.FlagWrite != 0 || engineWrite || publishes || s.Name == "exec",
		"plain-read":       alone.CannotWrite(),
		"not-in-script":    s.Flags&command.FlagNoScript != 0 || !executable,
		"while-subscribed": subscribes || among(s.Name, "ping quit reset"),
		"subscribes":       subscribes,
		"publishes":        publishes,
		"channels":         s.ChannelsOf(make([][]byte, 3)) != nil,
		"databases":        among(name, "select swapdb move copy"),
		"all-keys":         request.AboutAllKeys(s),
		"ends-transaction": among(s.Name, "exec discard reset quit"),
		"never-paused":     strings.HasPrefix(name, "client|"),
		"unbatched":        strings.HasPrefix(name, "vega|"),
		"envelope":         request.IsEnvelope(s),
		"script":           request.IsScript(s),
		"query":            request.IsQuery(s),
		"definitions":      request.UsesDefinitions(s),
		"returns-data":     s.ReturnsData || (s.Kind == command.KindWrite && strings.HasPrefix(s.Name, "get")),
		"json-reply":       among(name, "json.get json.mget json.arrpop json.numincrby json.nummultby"),
		"text-reply": among(name, "info lolwut client|info client|list cluster|info cluster|nodes "+
			"latency|doctor memory|doctor vega|info"),
		"needs-node": among(name, "save bgsave bgrewriteaof lastsave acl|setuser acl|deluser acl|save acl|load "+
			"cluster|slot-stats sentinel|failover sync shutdown"),
	}
}
