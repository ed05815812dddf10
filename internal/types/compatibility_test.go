package types_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/types"
)

// redisCommand is one line of testdata/redis.txt, a hand-maintained list of Redis's commands and
// their status in VegaDB. The tests in this file check that both the command table and
// docs/redis-compatibility.md agree with that list.
type redisCommand struct {
	name      string
	supported bool   // whether VegaDB supports the command
	note      string // how it differs, or why it is missing
}

// redisCommands parses testdata/redis.txt. A line has the form "name" for a command that works as
// in Redis, "name ~ note" for one that differs, or "name ! note" for one that is missing. A
// subcommand is named "command|subcommand".
func redisCommands(t *testing.T) (all []redisCommand) {
	data, err := os.ReadFile("testdata/redis.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '[' { // a comment or a group heading
			continue
		}
		name, note, missing := strings.Cut(line, " ! ")
		if !missing {
			name, note, _ = strings.Cut(line, " ~ ")
		}
		all = append(all, redisCommand{name: name, supported: !missing, note: note})
	}
	return all
}

func TestCompatibility_ListOfRedisCommandsAgreesWithTheTable(t *testing.T) {
	all := redisCommands(t)
	// Guard against a truncated file or a parsing bug, which would let the loop below pass
	// trivially.
	if len(all) < 380 {
		t.Fatalf("testdata/redis.txt lists %d commands, want at least 380", len(all))
	}
	for _, c := range all {
		name, _, isSub := strings.Cut(c.name, "|")
		if inTable := types.Table().Find(c.name) != nil; inTable != c.supported {
			t.Errorf("%s: in the command table = %v, but testdata/redis.txt says %v", c.name, inTable, c.supported)
		}
		// A Redis command that VegaDB omits must fail with an error that says so, so that users do
		// not suspect a typo.
		_, err := types.Table().Resolve([][]byte{[]byte(name)})
		if !isSub && !c.supported && !strings.Contains(err.Error(), "VegaDB does not have") {
			t.Errorf("%s is unsupported, but its error does not say so; add it to the list of unsupported "+
				"commands in command/errors.go", c.name)
		}
	}
}

// The markers delimit the part of docs/redis-compatibility.md that is generated from
// testdata/redis.txt.
const (
	compatibilityPath = "../../docs/redis-compatibility.md"
	commandsBegin     = "<!-- commands:begin, written by go test ./internal/types -update -->\n"
	commandsEnd       = "<!-- commands:end -->\n"
)

func TestCompatibility_DocumentedDifferencesAreUpToDate(t *testing.T) {
	page, err := os.ReadFile(compatibilityPath)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, foundBegin := bytes.Cut(page, []byte(commandsBegin))
	old, after, foundEnd := bytes.Cut(rest, []byte(commandsEnd))
	if !foundBegin || !foundEnd {
		t.Fatalf("%s does not contain the commands:begin and commands:end markers", compatibilityPath)
	}
	table := compatibilityTables(redisCommands(t))
	if *update {
		page := slices.Concat(before, []byte(commandsBegin), []byte(table), []byte(commandsEnd), after)
		if err := os.WriteFile(compatibilityPath, page, 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(old) != table {
		t.Errorf("%s is out of date with testdata/redis.txt; run go test ./internal/types -update", compatibilityPath)
	}
}

// compatibilityTables returns two Markdown tables, one for the commands that differ from Redis and
// one for the unsupported commands.
func compatibilityTables(all []redisCommand) string {
	var differing, missing []redisCommand
	for _, c := range all {
		if !c.supported {
			missing = append(missing, c)
		} else if c.note != "" {
			differing = append(differing, c)
		}
	}
	return fmt.Sprintf("Of the %d commands and subcommands of Redis 8.8 (without modules and arrays), "+
		"%d work as in Redis, %d differ, and %d are missing.\n\n"+
		"| Command | Difference |\n| --- | --- |\n%s\n| Missing | Why |\n| --- | --- |\n%s",
		len(all), len(all)-len(differing)-len(missing), len(differing), len(missing),
		rowsByNote(differing), rowsByNote(missing))
}

// rowsByNote returns Markdown table rows for the commands. Commands with the same note share a row.
func rowsByNote(commands []redisCommand) string {
	var notes []string
	names := map[string][]string{}
	for _, c := range commands {
		if names[c.note] == nil {
			notes = append(notes, c.note)
		}
		names[c.note] = append(names[c.note], "`"+strings.ToUpper(strings.ReplaceAll(c.name, "|", " "))+"`")
	}
	var rows strings.Builder
	for _, note := range notes {
		fmt.Fprintf(&rows, "| %s | %s |\n", strings.Join(names[note], " "), note)
	}
	return rows.String()
}
