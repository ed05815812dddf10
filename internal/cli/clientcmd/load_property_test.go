//go:build integration || long

package clientcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// modelValue is what a key holds. A string is in fields[""], and a set has empty field values.
type modelValue struct {
	kind    string
	fields  map[string]string
	expires bool
}

// modelRecord is one record of a generated file.
type modelRecord struct {
	db  int
	key string
	modelValue
	expired bool
}

// randomText returns text that is not blank, and that tends to break one of the formats.
func randomText(r *rand.Rand) string {
	pieces := []string{"a", "é☃", "007", "1.50", `"`, ",", ";", "\t", "\n", "\r\n", "\r", " ", "'", "=", "-", `\`}
	text := ""
	for r.IntN(3) > 0 {
		text += pieces[r.IntN(len(pieces))]
	}
	return text + pieces[r.IntN(4)]
}

// randomRecords returns records with few distinct keys, as far as the form can express them.
func randomRecords(r *rand.Rand, form string) (records []modelRecord) {
	isTable := form == "csv" || form == "merge"
	for i := range 1 + r.IntN(60) {
		m := modelRecord{key: []string{"1", "12345678901234567890", "é", "=k", `k,"`}[r.IntN(5)]}
		m.kind = []string{"string", "hash", "set"}[r.IntN(3)]
		m.fields = map[string]string{"": randomText(r)}
		switch {
		case form == "lines":
			m.modelValue = modelValue{kind: "string", fields: map[string]string{"": strconv.Itoa(i + 1)}}
		case isTable || m.kind == "hash":
			m.kind = "hash"
			m.fields = map[string]string{"a": randomText(r), "B": randomText(r), "@c": randomText(r)}
			delete(m.fields, []string{"a", "B", "@c", ""}[r.IntN(4)])
		case m.kind == "set":
			m.fields = map[string]string{randomText(r): "", randomText(r): ""}
		}
		if !isTable && form != "lines" {
			m.expires = r.IntN(3) == 0
			m.expired = i > 0 && r.IntN(8) == 0
		}
		if form == "redis-dump" || form == "resp" {
			m.db = r.IntN(2) * 3
		}
		records = append(records, m)
	}
	return records
}

// jsonObject renders a record as dump, redis-dump or RIOT would. Text that is a number becomes one.
func (m modelRecord) jsonObject(form string) string {
	scalar := func(text string) any {
		if json.Valid([]byte(text)) && strings.Trim(text, "0123456789.") == "" {
			return json.Number(text)
		}
		return text
	}
	object := map[string]any{"key": scalar(m.key), "value": scalar(m.fields[""])}
	switch m.kind {
	case "hash":
		fields := map[string]any{"absent": nil}
		for name, value := range m.fields {
			fields[name] = scalar(value)
		}
		object["value"] = fields
	case "set":
		object["value"] = slices.Repeat(slices.Sorted(maps.Keys(m.fields)), 2)
	}
	seconds, at := -1, int64(-1)
	if m.expired {
		seconds, at = -2, time.Now().Add(-time.Hour).UnixMilli()
	} else if m.expires {
		seconds, at = 3600, time.Now().Add(time.Hour).UnixMilli()
	}
	maps.Copy(object, map[string]map[string]any{
		"json":       {"value_type": m.kind, "expire_at_ms": max(at, 0)},
		"redis-dump": {"type": m.kind, "ttl": seconds, "db": m.db},
		"riot":       {"type": strings.ToUpper(m.kind), "ttl": at},
	}[form])
	text, _ := json.Marshal(object)
	return string(text)
}

// commands renders a record as a transaction in the Redis protocol.
func (m modelRecord) commands() (text []byte) {
	add := func(words ...string) { text = resp.AppendCommand(text, words) }
	add("SELECT", strconv.Itoa(m.db))
	add("MULTI")
	add("DEL", m.key)
	for _, name := range slices.Sorted(maps.Keys(m.fields)) {
		add(map[string][]string{
			"string": {"SET", m.key, m.fields[name]},
			"hash":   {"HSET", m.key, name, m.fields[name]},
			"set":    {"SADD", m.key, name},
		}[m.kind]...)
	}
	if m.expired {
		add("EXPIRE", m.key, "-1")
	} else if m.expires {
		add("EXPIRE", m.key, "3600")
	}
	add("EXEC")
	return text
}

// load removes an apostrophe from a cell that matches formulaCell but not negativeCell.
var (
	formulaCell  = regexp.MustCompile(`^'[' ]*[-=\t\r\n]`)
	negativeCell = regexp.MustCompile(`^[' ]+-\d+([.,]\d+)?$`)
)

// renderFile writes records in the given form, with a random layout, encoding and compression.
func renderFile(t *testing.T, r *rand.Rand, form string, records []modelRecord) string {
	ending := []string{"\n", "\r\n", "\r"}[r.IntN(3)]
	separator := []string{",", ";", "\t"}[r.IntN(3)]
	var lines []string
	for i, m := range records {
		switch form {
		case "lines":
			lines = append(lines, m.key)
		case "resp":
			ending = ""
			lines = append(lines, string(m.commands()))
		case "csv", "merge":
			if i == 0 {
				lines = []string{"Catalog", "", strings.Join([]string{"a", `"KEY"`, "B", "@c"}, separator)}
			}
			cells := []string{m.fields["a"], m.key, m.fields["B"], m.fields["@c"]}
			for j, cell := range cells {
				if formulaCell.MatchString(cell) && !negativeCell.MatchString(cell) {
					cell = "'" + cell
				}
				switch {
				case strings.ContainsAny(cell, separator+"\"\r\n"):
					cell = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
				case j == 1:
					cell += strings.Repeat(" ", r.IntN(3))
				}
				cells[j] = cell
			}
			lines = append(lines, strings.Join(cells, separator), strings.Repeat(separator, r.IntN(4)))
		default:
			lines = append(lines, m.jsonObject(form))
		}
	}
	if json.Valid([]byte(lines[0])) && form != "lines" {
		if r.IntN(2) == 0 {
			lines = []string{"[" + strings.Join(lines, ",") + "]"}
		}
		for i, line := range lines[:r.IntN(len(lines)+1)] {
			var indented bytes.Buffer
			_ = json.Indent(&indented, []byte(line), "", "  ")
			lines[i] = strings.ReplaceAll(indented.String(), "\n", ending)
		}
	}
	text := strings.Join(lines, ending) + strings.Repeat(ending, r.IntN(2))
	switch r.IntN(5) {
	case 0:
		return "\uFEFF" + text
	case 1:
		text, _ = unicode.UTF16(unicode.Endianness(r.IntN(2) == 0), unicode.UseBOM).NewEncoder().String(text)
	case 2:
		return gzipped(t, text)
	}
	return text
}

// serverContents reads databases 0 and 3 with ordinary commands.
func serverContents(t *rapid.T, conn *redis.Conn) map[string]modelValue {
	do := func(args ...string) resp.Value {
		reply, err := conn.Do(args...)
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return reply
	}
	contents := map[string]modelValue{}
	for _, db := range []string{"0", "3"} {
		do("SELECT", db)
		for _, name := range do("KEYS", "*").Elements {
			key := string(name.Bulk)
			v := modelValue{string(do("TYPE", key).Bulk), map[string]string{}, do("TTL", key).N > 3000}
			switch v.kind {
			case "string":
				v.fields[""] = string(do("GET", key).Bulk)
			case "hash":
				for pair := range slices.Chunk(do("HGETALL", key).Elements, 2) {
					v.fields[string(pair[0].Bulk)] = string(pair[1].Bulk)
				}
			case "set":
				for _, member := range do("SMEMBERS", key).Elements {
					v.fields[string(member.Bulk)] = ""
				}
			}
			contents[db+":"+key] = v
		}
	}
	return contents
}

// The test loads random records in every format and form, and compares the server with a model in
// which the last record of a key wins. It then dumps the data, loads the dump and compares again.
func TestLoadAndDump_MatchAModel(t *testing.T) {
	w := serve(t, func(c *vegadb.Config) { c.Fsync = "never" })
	conn, err := (&redis.Server{Address: w.env["VEGA_ADDR"]}).Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	dir := t.TempDir()
	property.Check(t, func(rt *rapid.T) {
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), rapid.Uint64().Draw(rt, "stream")))
		form := []string{"json", "redis-dump", "riot", "csv", "merge", "lines", "resp"}[r.IntN(7)]
		records := randomRecords(r, form)
		model := map[string]modelValue{}
		for _, m := range records {
			key := fmt.Sprintf("%d:%s", m.db, m.key)
			if old, found := model[key]; found && form == "merge" {
				maps.Copy(old.fields, m.fields)
			} else if model[key] = (modelValue{m.kind, maps.Clone(m.fields), m.expires}); m.expired {
				delete(model, key)
			}
		}
		mustRun := func(args ...string) {
			if got := w.run(t, args...); got.code != exitOK {
				rt.Fatalf("%q exited with %d: %s", args, got.code, got.err)
			}
		}
		loadAndCompare := func(args ...string) {
			mustRun("flushall")
			mustRun(append([]string{"load"}, args...)...)
			if got, want := fmt.Sprintf("%#v", serverContents(rt, conn)), fmt.Sprintf("%#v", model); got != want {
				rt.Fatalf("after load %q of the form %s, the server has\n%s\nwant\n%s", args, form, got, want)
			}
		}
		batch := "--batch=" + strconv.Itoa(1+r.IntN(4))
		args := map[string][]string{
			"csv": {"--key-column=key", batch}, "merge": {"--format=csv", "--merge", batch},
			"lines": {"--format=lines", batch}, "resp": {"--format=resp"},
			"json": {batch}, "redis-dump": {batch}, "riot": {"--key-column=key", batch},
		}[form]
		loadAndCompare(append(args, writeTempFile(t, dir, "input", renderFile(t, r, form, records)))...)

		name := []string{"d.jsonl", "d.json.gz", "d.rdb.zst"}[r.IntN(3)]
		if form == "csv" || form == "merge" {
			name = []string{"d.csv", "d.tsv.gz"}[r.IntN(2)]
		}
		mustRun("dump", filepath.Join(dir, name))
		loadAndCompare(filepath.Join(dir, name))
	})
}
