package json_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/internal/types/json"
)

const ok = "+OK\r\n"

// database runs commands against an in-memory store, without a server, and returns their replies as
// raw RESP2. The tests in this file use it for what the comparisons with recorded Redis replies
// cannot cover: memory use, resource limits, large documents and versioned behavior.
//
// A write records the cluster version under which it was logged, and keeps that version's behavior
// when it is replayed. Tests set db.Version to check both the old and the new behavior.
type database struct {
	*commandtest.Executor
	t testing.TB
}

func newDatabase(t testing.TB) *database { return &database{commandtest.New(t, types.Table(), 2), t} }

func toArgs(args []string) (all [][]byte) {
	for _, arg := range args {
		all = append(all, []byte(arg))
	}
	return all
}

func (db *database) do(args ...string) string { return db.Run(toArgs(args)) }

// want runs the command in args and fails the test unless it returns the given reply.
func (db *database) want(reply string, args ...string) {
	db.t.Helper()
	if got := db.do(args...); got != reply {
		db.t.Fatalf("%.60q = %.200q, want %.200q", args[:min(len(args), 6)], got, reply)
	}
}

// doLimited applies a command with the given limits and returns its reply. Work limits the steps
// that the command takes, such as visits to values. Reply, Growth and Scratch limit the bytes of
// its reply, of the data that it adds, and of its temporary memory. A zero field means no limit.
func (db *database) doLimited(l command.Limits, line string) string {
	var replies []string
	db.ApplyLimited(l, &replies, line)
	return replies[0]
}

func (db *database) visit(key string, f func(e *store.Entry)) {
	db.Data.LockAll()
	defer db.Data.UnlockAll()
	var e store.Entry
	if _, _, found := db.Find([]byte(key), &e); found {
		f(&e)
	}
}

// checkRecords fails the test if the document at key has an inaccurate stored size or a leaked
// record. A document is stored as one record, plus further records for each value that exceeds 2
// KiB.
func (db *database) checkRecords(key string) {
	db.t.Helper()
	var err error
	db.visit(key, func(e *store.Entry) { err = json.CheckRecords(e) })
	if err != nil {
		db.t.Fatal(err)
	}
}

// wantDocument checks that the document at key is consistent and has the given compact text.
func (db *database) wantDocument(key, text string) {
	db.t.Helper()
	db.want(resptest.Bulk(text), "JSON.GET", key)
	db.checkRecords(key)
}

// repeated returns a comma-separated list of items that is roughly the given number of bytes long,
// enclosed in brackets ("[]" or "{}").
func repeated(brackets string, bytes int, item func(i int) string) string {
	var b strings.Builder
	for i := 0; b.Len() < bytes; i++ {
		b.WriteString("," + item(i))
	}
	return brackets[:1] + b.String()[1:] + brackets[1:]
}

// shape describes a family of test documents. document generates one of roughly the given size, and
// path returns the path to a number in the middle of that document.
type shape struct {
	name     string
	document func(bytes int) string
	path     func(bytes int) string
}

func shapes() []shape {
	record := func(i int) string {
		return fmt.Sprintf(`{"id":%06d,"name":"customer-%06d","tags":["new","web"],"price":12.5,"paid":true}`,
			100000+i, i)
	}
	container := func(brackets string, item func(int) string) func(int) string {
		return func(bytes int) string { return repeated(brackets, bytes, item) }
	}
	// middle builds the path to the middle item, given the approximate size of one item.
	middle := func(format string, itemBytes int) func(int) string {
		return func(bytes int) string { return fmt.Sprintf(format, bytes/itemBytes/2) }
	}
	return []shape{
		{"records", container("[]", record), middle("$[%d].id", 86)},
		{"members", container("{}", func(i int) string { return fmt.Sprintf(`"field%d":%d`, i, 100000+i) }),
			middle("$.field%d", 20)},
		{"short-members", container("{}", func(i int) string { return fmt.Sprintf(`"k%d":1`, i) }),
			middle("$.k%d", 11)},
		{"users", container("{}", func(i int) string { return fmt.Sprintf(`"user:%07d":%s`, i, record(i)) }),
			middle(`$["user:%07d"].id`, 101)},
		{"digits", container("[]", func(i int) string { return strconv.Itoa(i % 10) }), middle("$[%d]", 2)},
		{"long-string", func(bytes int) string { return `{"text":"` + strings.Repeat("x", bytes) + `","n":1}` },
			func(int) string { return "$.n" }},
	}
}

func TestMemory_IsCloseToTheCompactText(t *testing.T) {
	for _, s := range shapes() {
		// Each case stores the given number of keys, each holding a document of about the given
		// size, and bounds the ratio of memory usage to text size.
		for _, size := range []struct {
			bytes, keys int
			maxRatio    float64
		}{{200, 500, 1.3}, {1000, 100, 1.3}, {256 << 10, 1, 2}} {
			db := newDatabase(t)
			text := s.document(size.bytes)
			var used int
			for i := range size.keys {
				key := "doc:" + strconv.Itoa(i)
				db.want(ok, "JSON.SET", key, "$", text)
				n, _ := strconv.Atoi(strings.Trim(db.do("MEMORY", "USAGE", key), ":\r\n"))
				used += n
			}
			ratio := float64(used) / float64(size.keys*len(text))
			t.Logf("%s, %d bytes: %.2f", s.name, len(text), ratio)
			if ratio > size.maxRatio || ratio < 0.5 {
				t.Errorf("%s, %d bytes: memory usage is %.2f times the text size, want 0.5 to %v",
					s.name, len(text), ratio, size.maxRatio)
			}
		}
	}
}

func TestMemory_SmallDocumentUsesAboutAsMuchAsAString(t *testing.T) {
	db := newDatabase(t)
	usage := func(key string) int {
		n, err := strconv.Atoi(strings.Trim(db.do("MEMORY", "USAGE", key), ":\r\n"))
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	maxOverhead := 0
	for _, s := range shapes() {
		for bytes := 1; bytes <= 200; bytes++ {
			text := s.document(bytes)
			db.do("DEL", "doc:100", "str:100")
			db.want(ok, "JSON.SET", "doc:100", "$", text)
			db.want(ok, "SET", "str:100", text)
			maxOverhead = max(maxOverhead, usage("doc:100")-usage("str:100"))
		}
	}
	if maxOverhead > 8 {
		t.Errorf("a document uses up to %d bytes more than the same text as a string, want at most 8", maxOverhead)
	}
}

func TestEdit_SingleValueIsCheapInALargeDocument(t *testing.T) {
	const bytes = 256 << 10
	for _, s := range shapes() {
		db := newDatabase(t)
		db.want(ok, "JSON.SET", "k", "$", s.document(bytes))
		for _, line := range []string{"JSON.SET k %s 12345678", "JSON.NUMINCRBY k %s 1", "JSON.DEL k %s"} {
			line = fmt.Sprintf(line, s.path(bytes))
			if reply := db.doLimited(command.Limits{Work: 500}, line); reply[0] == '-' || reply == ":0\r\n" {
				t.Errorf("%s: %s = %q, want success within 500 steps", s.name, line, reply)
			}
		}
		db.checkRecords("k")
	}
}

// A stored array or object starts with a variable-width head that encodes its length, so resizing a
// nested string must update every enclosing head. The string lengths cross the thresholds at which
// a head becomes wider, and the 2 KiB at which a value moves into records of its own.
func TestSet_ReplacingAScalarKeepsEnclosingContainersIntact(t *testing.T) {
	db := newDatabase(t)
	document := func(v string) string { return `{"a":1,"b":[2,{"c":` + v + `,"d":3},4],"e":"f"}` }
	db.want(ok, "JSON.SET", "k", "$", document("null"))
	// From each starting length, grow the string by 50 bytes and shrink it again, one byte at a
	// time.
	for _, from := range []int{0, 225, 2010} {
		for i := range 100 {
			v := `"` + strings.Repeat("x", from+min(i, 100-i)) + `"`
			db.want(ok, "JSON.SET", "k", "$.b[-2].c", v)
			db.wantDocument("k", document(v))
		}
	}
}

func TestField_IsReadAndChangedWithoutAllocations(t *testing.T) {
	for _, bytes := range []int{1000, 64 << 10} {
		for _, s := range shapes() {
			db := newDatabase(t)
			db.want(ok, "JSON.SET", "k", "$", s.document(bytes))
			path := s.path(bytes)
			run := db.runner([]string{"JSON.GET", "k", path}, []string{"JSON.SET", "k", path, "7"},
				[]string{"JSON.NUMINCRBY", "k", path, "100"})
			if n := testing.AllocsPerRun(20, run); n > 0 {
				t.Errorf("%s, %d bytes: got %v allocations per run, want 0", s.name, bytes, n)
			}
		}
	}
}

// runner returns a function that executes the commands on a single reused command.Call, as a
// connection does.
func (db *database) runner(commands ...[]string) func() {
	var requests [][][]byte
	for _, args := range commands {
		requests = append(requests, toArgs(args))
	}
	call := new(command.Call)
	stripe := db.Data.Stripe(db.Data.Hash(requests[0][1]))
	return func() {
		stripe.Lock()
		defer stripe.Unlock()
		for _, args := range requests {
			db.W.Buf = db.W.Buf[:0]
			db.Index++
			if spec := db.Commands.Lookup(args[0]); spec.Kind == command.KindRead {
				call.Read(spec, args, &db.W, db, db.Now, 1)
			} else {
				call.Write(spec, args, &db.W, db, db.Now, command.MaxValueBytes, db.Index)
			}
		}
	}
}

func BenchmarkField(b *testing.B) {
	for _, s := range shapes() {
		for _, bytes := range []int{1000, 1_000_000} {
			path := s.path(bytes)
			for name, commands := range map[string][][]string{
				"get":       {{"JSON.GET", "k", path}},
				"set-twice": {{"JSON.SET", "k", path, "7"}, {"JSON.SET", "k", path, "1234"}},
			} {
				b.Run(fmt.Sprintf("%s/%d/%s", s.name, bytes, name), func(b *testing.B) {
					db := newDatabase(b)
					db.want(ok, "JSON.SET", "k", "$", s.document(bytes))
					run := db.runner(commands...)
					b.ReportAllocs()
					for b.Loop() {
						run()
					}
				})
			}
		}
	}
}

// wantAllOrNothing runs line on a document with the given text, tripling the limits after each
// rejection.
func wantAllOrNothing(t *testing.T, text, line string, limits func(n int64) command.Limits) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", text)
	db.want(":1\r\n", "COPY", "k", "copy")
	before := commandtest.Fingerprint(db.Data, db.Now)
	for n := int64(1); db.doLimited(limits(n), line)[0] == '-'; n *= 3 {
		if commandtest.Fingerprint(db.Data, db.Now) != before || n > 1<<30 {
			t.Fatalf("%.40s failed with limits %+v, and either modified the data or fails regardless of the limits",
				line, limits(n))
		}
	}
	db.checkRecords("k")
	// The copy must be unaffected. Running the same write on it without limits then gives the
	// expected result.
	db.wantDocument("copy", text)
	db.do(strings.Fields(strings.ReplaceAll(line, " k ", " copy "))...)
	db.want(db.do("JSON.GET", "copy"), "JSON.GET", "k")
}

func TestLimits_RejectShortRequestsWithLargeEffects(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "deep", "$", strings.Repeat("[", 100)+strings.Repeat("]", 100))
	db.want(ok, "JSON.SET", "k", "$", shapes()[4].document(4000))
	db.want(ok, "JSON.SET", "s", "$", `["`+strings.Repeat("a", 1000)+`"]`)
	// Each request below maps to a fragment of the error that it must cause. The last three exceed
	// the maximum nesting depth of 127.
	limits := command.Limits{Work: 100_000, Growth: 10_000, Reply: 100_000, Scratch: 8 << 20}
	for line, want := range map[string]string{
		"JSON.GET deep $..*..*..*..*..nowhere":                                          "work-limit",
		"JSON.GET k $[?$[?$[?@==10]]]":                                                  "work-limit",
		`JSON.GET s $[?@=~"(a?){900}b"]`:                                                "work-limit",
		`JSON.GET s $[?@=~"` + strings.Repeat("a{1000}", 11) + `"]`:                     "expression is too large",
		"JSON.GET deep INDENT " + strings.Repeat("-", 1000):                             "output-limit",
		`JSON.SET k $[*] "twenty-bytes-of-text"`:                                        "memory-limit",
		"JSON.GET k $[?" + strings.Repeat("(", 40):                                      "fewer nested conditions",
		"JSON.GET k $." + strings.Repeat("a", 64<<10):                                   "longer than 64 KiB",
		"JSON.SET k $ " + strings.Repeat("[", 128):                                      "limit exceeded at line 1 column 128",
		"JSON.SET k $[0] " + strings.Repeat("[", 127) + strings.Repeat("]", 127):        "recursion limit",
		"JSON.ARRAPPEND deep $..* " + strings.Repeat("[", 28) + strings.Repeat("]", 28): "recursion limit",
	} {
		if got := db.doLimited(limits, line); !strings.Contains(got, want) {
			t.Errorf("%.50s = %.100q, want an error containing %q", line, got, want)
		}
	}
	db.want(ok, "JSON.SET", "k", "$", strings.Repeat("[", 127)+strings.Repeat("]", 127))
}

func TestSize_StaysWithinWhatRestoreAccepts(t *testing.T) {
	const maxValue = 3000
	db := newDatabase(t)
	write := func(limit int64, args ...string) string {
		db.W.Buf = db.W.Buf[:0]
		db.Data.LockAll()
		defer db.Data.UnlockAll()
		new(command.Call).Write(db.Commands.Find(args[0]), toArgs(args), &db.W, db, db.Now, limit, 1)
		return string(db.W.Buf)
	}
	db.want(ok, "JSON.SET", "k", "$", "[]")
	reply := ""
	// Append until the size limit rejects the write. RESTORE must still accept the resulting
	// document.
	for n := 0; n < maxValue && !strings.Contains(reply, "max-value-bytes"); n++ {
		reply = write(maxValue, "JSON.ARRAPPEND", "k", "$", "1")
	}
	db.visit("k", func(e *store.Entry) {
		v := json.Type().Dump(e)
		if err := command.CheckValue(&v, maxValue); err != nil || v.Longest() < maxValue-10 {
			t.Errorf("full document: size = %d, CheckValue() = %v; want a size just below the limit and no error",
				v.Longest(), err)
		}
	})
	// Shrinking a document must remain possible after the limit is lowered below its size.
	if got := write(maxValue/2, "JSON.DEL", "k", "$[0]"); got != ":1\r\n" {
		t.Errorf("JSON.DEL on a document that exceeds a lowered limit = %q, want 1", got)
	}
}

func TestEvents_AreNamedAfterTheCommands(t *testing.T) {
	prepare := func(x *commandtest.Executor) { x.Line(`JSON.SET k $ '{"a":[1],"b":2}'`) }
	// Each command maps to the events that it must publish for the prepared key. A command that
	// changes nothing publishes none, and "del" follows if the key itself is deleted.
	commandtest.WantEvents(t, types.Table(), prepare, map[string]string{
		"JSON.SET k $.b 2":              "json.set",
		"JSON.SET k $.b 2 NX":           "",
		"JSON.MSET k $.b 3 k $.c 4":     "json.mset",
		"JSON.MSET k $.b 3 other $.c 4": "",
		"JSON.ARRAPPEND k $.* 1":        "json.arrappend",
		"JSON.ARRAPPEND k $.b 1":        "",
		"JSON.FORGET k $.a":             "json.del",
		"JSON.DEL k":                    "json.del del",
		"JSON.DEL k $.*":                "json.del del",
	})
}

func TestPower_AgreesWithTheStandardLibrary(t *testing.T) {
	for _, x := range []float64{0, 1e-300, 0.5, 1, 2, 10, 1e300, -2} {
		for _, y := range []float64{0, 1e-30, 0.1, 0.5, 1, 3, -1.5, -2, 1e18, -1e18, 1e300} {
			got, want := json.Power(x, y), math.Pow(x, y)
			if (got != want && math.IsNaN(got) != math.IsNaN(want)) || math.Abs(got/want-1) > 1e-13 {
				t.Errorf("%v^%v = %v, want %v", x, y, got, want)
			}
		}
	}
}

func TestPattern_WithCountedRepeatsFitsTheWorkLimit(t *testing.T) {
	db := newDatabase(t)
	const address = `"user.name12345@example.com"`
	db.want(ok, "JSON.SET", "k", "$", "["+strings.Repeat(address+",", 20)+"0]")
	limits := command.Limits{Work: 50_000, Reply: 100_000, Scratch: 8 << 20} // 1/1000 of the default
	got := db.doLimited(limits, `JSON.GET k $[?@=~"^[a-z0-9._-]{1,64}@[a-z0-9.-]{1,63}$"]`)
	if strings.Count(got, address) != 20 {
		t.Errorf("JSON.GET = %q, want all 20 addresses", got)
	}
}

func TestPattern_IsRejectedIfTooExpensiveToCompile(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	run := func(line string) string { return x.Run(bytes.Fields([]byte(line))) }
	// Each pattern maps to whether it must be rejected. The cost depends on how far its character
	// classes expand. A named class has many ranges, and with the i flag the parser visits every
	// character in a range. Each pattern is tried as a literal and as a value read from the
	// document.
	for pattern, rejected := range map[string]bool{
		`(?i)[一-龥][가-힣][一-龥][가-힣]|да`: false,
		`^(?i)[а-я]+$`:                       false,
		`^\\pL+$|x`:                          false,
		strings.Repeat("[一-龥]?", 7):          false,
		"(?i)" + strings.Repeat("[一-龥]?", 7): true,
		`(?si:[\\x{30000}-\\x{30001}])`:      true,
		strings.Repeat(`\\p{Greek}`, 70):     true,
	} {
		for _, right := range []string{`"` + pattern + `"`, "$.pattern"} {
			run(`JSON.SET d $ {"texts":["Да"],"pattern":"` + pattern + `"}`)
			before := x.Index
			reply := run("JSON.DEL d $.texts[?@=~" + right + "]")
			if (rejected && !strings.Contains(reply, "too large")) || (!rejected && reply != ":1\r\n") {
				t.Errorf("JSON.DEL with operand %s and pattern %s = %q, want rejected: %v",
					right, pattern, reply, rejected)
			}
			if rejected && right != "$.pattern" && x.Index != before {
				t.Errorf("literal pattern %s reached the log, want it to be rejected earlier", pattern)
			}
		}
	}
}

func TestDel_RemovesTheKeyWhenTheRootBecomesEmpty(t *testing.T) {
	db := newDatabase(t)
	for _, c := range []struct {
		text, path string
		exists     int
	}{
		// Each case holds a document, the path to delete, and the reply to EXISTS afterward. A root
		// that was already empty survives, because nothing is deleted.
		{`{"a":1}`, "$.a", 0}, {`{"a":1}`, ".a", 0}, {`[[1]]`, "$[-1]", 0}, {`{"a":{"a":1},"b":2}`, "$..*", 0},
		{shapes()[0].document(6000), "$.*", 0}, {shapes()[1].document(6000), "$.*", 0},
		{`{"a":` + shapes()[1].document(6000) + `}`, "$.a", 0},
		{`{"a":{"b":1}}`, "$.a.b", 1}, {`[1,2]`, "$[0]", 1}, {`{}`, "$.a", 1}, {`[]`, "$.*", 1}, {`""`, "$.a", 1},
	} {
		db.want(ok, "JSON.SET", "k", "$", c.text)
		db.want(":1\r\n", "EXPIRE", "k", "100")
		db.do("JSON.DEL", "k", c.path)
		db.want(fmt.Sprintf(":%d\r\n", c.exists), "EXISTS", "k")
		// A new document under the same key must not inherit the old expiry.
		if c.exists == 0 {
			db.want(ok, "JSON.SET", "k", "$", "1", "NX")
			db.want(":-1\r\n", "TTL", "k")
		}
	}
}

func TestMSet_ResolvesAllPathsBeforeItWrites(t *testing.T) {
	const text = `{"o":{"l":[7,8]},"n":1}`
	// Each case maps path-value pairs, all for key k, to the resulting document or error. Paths
	// refer to the original document. For example, in the first case $.o.l[0] is skipped because
	// the preceding pair removed it.
	for triples, want := range map[string]string{
		`$.o {} $.o.l[0] 9 $.n 2`:      `{"o":{},"n":2}`,
		`$.o {} $.o.l 9`:               `{"o":{},"n":1}`,
		`$.o 0 $.o.new 9`:              `{"o":0,"n":1}`,
		`$ {} $..l 9`:                  `{}`,
		`$.new {} $.new.a 9`:           `{"o":{"l":[7,8]},"n":1,"new":{}}`,
		`$.new 2 $.new 3`:              `{"o":{"l":[7,8]},"n":1,"new":2}`,
		`$.n 2 $.n 3`:                  `{"o":{"l":[7,8]},"n":3}`,
		`$.o.l [1,2,3] $.o.l[-1] 9`:    `{"o":{"l":[1,9,3]},"n":1}`,
		`$.o.l[0] 8 $.o.l[?(@==8)] 0`:  `{"o":{"l":[8,0]},"n":1}`,
		`$.o.l [1,2,3] $.o.l[2] 9`:     "-ERR array index out of range\r\n",
		`$.o {"new":1} $..new 9 $.n 2`: "-ERR wrong static path\r\n",
	} {
		db := newDatabase(t)
		db.want(ok, "JSON.SET", "k", "$", text)
		args := []string{"JSON.MSET"}
		reply := ok
		for pair := range slices.Chunk(strings.Fields(triples), 2) {
			args = append(args, "k", pair[0], pair[1])
		}
		if want[0] == '-' {
			reply = want
			want = text
		}
		db.want(reply, args...)
		db.wantDocument("k", want)
	}
	// The key does not exist yet when the second path is resolved.
	newDatabase(t).want("-ERR new objects must be created at the root\r\n", "JSON.MSET", "k", "$", "{}", "k", "$.a", "1")
}

func TestArithmetic_RejectsIntegerOverflowSinceVersion2(t *testing.T) {
	db := newDatabase(t)
	// Each case holds the initial number, the command, its operand, and the result at cluster
	// version 1.
	for _, c := range [][4]string{
		{"9223372036854775807", "JSON.NUMINCRBY", "1", "9223372036854775808"},
		{"9223372036854775808", "JSON.NUMINCRBY", "1", "9.223372036854776e18"},
		{"18446744073709551615", "JSON.NUMINCRBY", "1", "1.8446744073709552e19"},
		{"-9223372036854775808", "JSON.NUMINCRBY", "-1", "-9.223372036854776e18"},
		{"9223372036854775807", "JSON.NUMMULTBY", "2", "18446744073709551614"},
		{"9223372036854775807", "JSON.NUMMULTBY", "4", "3.6893488147419103e19"},
		{"2", "JSON.NUMPOWBY", "63", "9223372036854775808"},
		{"2", "JSON.NUMPOWBY", "64", "1.8446744073709552e19"},
	} {
		db.want(ok, "JSON.SET", "k", "$", c[0])
		// A number beyond the int64 range is treated as a float, so it cannot overflow.
		if _, err := strconv.ParseInt(c[0], 10, 64); err == nil {
			db.Version = clusterversion.V2
			db.want("-ERR numeric overflow\r\n", c[1], "k", ".", c[2])
			db.wantDocument("k", c[0])
		}
		db.Version = clusterversion.V1
		db.want(resptest.Bulk(c[3]), c[1], "k", ".", c[2])
		db.wantDocument("k", c[3])
	}
}

func TestFilter_OrdersBooleansButNotContainersSinceVersion2(t *testing.T) {
	db := newDatabase(t)
	const document = `[false,true,[1],{"a":1},null]`
	// Each case deletes the elements that match the filter, and lists what remains at each cluster
	// version.
	for _, c := range []struct{ filter, inVersion1, inVersion2 string }{
		{"@<true", document, `[true,[1],{"a":1},null]`},
		{"@>false", document, `[false,[1],{"a":1},null]`},
		{"@>=false", `[true,[1],{"a":1},null]`, `[[1],{"a":1},null]`},
		{"@<=false", `[true,[1],{"a":1},null]`, `[true,[1],{"a":1},null]`},
		{"@<false", document, document},
		{"@<=$[2]", `[false,true,{"a":1},null]`, document},
		{"@>=$[3]", `[false,true,[1],null]`, document},
		{"@==$[2]", `[false,true,{"a":1},null]`, `[false,true,{"a":1},null]`},
	} {
		remaining := map[clusterversion.Version]string{clusterversion.V1: c.inVersion1, clusterversion.V2: c.inVersion2}
		for version, want := range remaining {
			db.Version = version
			db.want(ok, "JSON.SET", "k", "$", document)
			db.do("JSON.DEL", "k", "$[?("+c.filter+")]")
			db.wantDocument("k", want)
		}
	}
}

func TestSet_NXRequiresASingularPathSinceVersion2(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", `{"a":1}`)
	db.Version = clusterversion.V2
	db.want("-ERR wrong static path\r\n", "JSON.SET", "k", "$.*", "2", "NX")
	db.Version = clusterversion.V1
	db.want("$-1\r\n", "JSON.SET", "k", "$.*", "2", "NX")
	db.wantDocument("k", `{"a":1}`)
}

func TestMerge_AcceptsFormatOptionSinceVersion2(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.MERGE", "k", "$", `{"a":1}`, "FORMAT", "json")
	db.want("-ERR syntax error\r\n", "JSON.MERGE", "k", "$", `{"a":2}`, "NX")
	db.want("-ERR wrong number of arguments for 'json.merge' command\r\n", "JSON.MERGE", "k", "$", "3", "FORMAT")
	db.Version = clusterversion.V1
	db.want("-ERR syntax error\r\n", "JSON.MERGE", "k", "$", `{"a":4}`, "FORMAT", "json")
	db.wantDocument("k", `{"a":1}`)
}

func TestFilter_FirstDotIsOptional(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", `{"n":2,"l":[{"f":1},{"f":2,"g":{"h":3}}]}`)
	for _, filter := range []string{"@f==2", "@f > 1", "@g.h", "@f==$n", "@*==2"} {
		db.want(resptest.Bulk("[2]"), "JSON.GET", "k", "$.l[?("+filter+")].f")
	}
}

func TestFormat_ErrorNamesTheUnsupportedOption(t *testing.T) {
	db := newDatabase(t)
	db.want(ok, "JSON.SET", "k", "$", `{"format":[1,2]}`)
	for _, name := range []string{"JSON.GET", "JSON.ARRPOP"} {
		for _, format := range []string{"EXPAND", "STRINGS"} {
			if got := db.do(name, "k", "FORMAT", format, "$.format"); !strings.HasPrefix(got, "-ERR FORMAT is not") {
				t.Errorf("%s with FORMAT %s = %q, want an error that names the FORMAT option", name, format, got)
			}
		}
	}
	// On its own, the word "format" is a path rather than an option.
	db.want(resptest.Bulk("2"), "JSON.ARRPOP", "k", "format")
}
