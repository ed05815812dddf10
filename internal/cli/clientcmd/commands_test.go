//go:build integration || long

package clientcmd

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests run the built-in commands end to end against in-process nodes. The arguments of want
// are the expected exit code, standard output and standard error. A leading "~" means that the
// output must contain the text rather than equal it (see harness_test.go).

// serve starts a node and returns a testEnv that sends its commands to that node.
func serve(t testing.TB, options ...func(*vegadb.Config)) testEnv {
	node := vegadbtest.Start(t, options...)
	return testEnv{env: map[string]string{"VEGA_ADDR": node.Addr()}}
}

// serveTLS is like serve, but uses TLS.
func serveTLS(t testing.TB) testEnv {
	cert, key := selfSigned(t, t.TempDir())
	w := serve(t, func(c *vegadb.Config) { c.TLSCert, c.TLSKey = cert, key })
	w.flags = []string{"--tls-ca", cert}
	return w
}

func TestCommands_PrintPlainTextToAPipe(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testPipeOutput(t, serve(t)) })
	t.Run("TLS", func(t *testing.T) { testPipeOutput(t, serveTLS(t)) })
}

func testPipeOutput(t *testing.T, w testEnv) {
	// The syntax is cas KEY VERSION VALUE, where version 0 requires that the key does not exist. It
	// prints the new version.
	w.run(t, "cas", "greeting", "0", "x").want(t, exitOK, "1\n", "")
	w.run(t, "vega", "version", "greeting").want(t, exitOK, "1\n", "")
	current := strings.TrimSpace(w.run(t, "CAS", "greeting", "1", "y", "--ttl", "3590s").out)
	// The TTL is 3590 seconds so that it still starts with "35" if the test is slow.
	w.run(t, "ttl", "greeting").want(t, exitOK, "~35", "")
	w.run(t, "cas", "greeting", "1", "z").want(t, exitCondition, "", "~greeting: the entry is now at version "+current)
	w.run(t, "cas", "fresh", "7", "z").want(t, exitCondition, "", "~the key does not exist")
	w.run(t, "version").want(t, exitOK, "~vega-client ", "")
}

func TestCommands_PrintJSON(t *testing.T) {
	w := serve(t)
	w.run(t, "--json", "cas", "k", "0", "v").want(t, exitOK, `{"key":"k","version":1}`+"\n", "")
	w.run(t, "--json", "scan").want(t, exitOK, `{"key":"k","value":"v","version":1}`+"\n", "")
	w.run(t, "scan", "--keys-only", "--json").want(t, exitOK, `{"key":"k"}`+"\n", "")
	// Keys and values that are not valid UTF-8 are printed in base64.
	w.run(t, "--json", "cas", "\xff", "0", "\xfe").want(t, exitOK, `~{"key_base64":"/w=="`, "")
	w.run(t, "--json", "scan").want(t, exitOK, `~{"key_base64":"/w==","value_base64":"/g=="`, "")
	w.run(t, "--json", "cas").want(t, exitUsage, "", `~"exit":2,"status":"USAGE"`)
}

func TestCommands_OnATerminalOutputIsReadable(t *testing.T) {
	w := serve(t)
	w.terminal = true
	w.run(t, "cas", "k", "0", "v").want(t, exitOK, "\x1b[32mOK\x1b[0m version 1\n", "")
	w.run(t, "lpop", "k").want(t, exitError, "", "~\x1b[31m(error) WRONGTYPE")
	w.run(t, "--no-color", "get", "nope").want(t, exitOK, "(nil)\n", "")
	w.env["NO_COLOR"] = "1"
	w.run(t, "scan", "--prefix", "k").want(t, exitOK, "k  v\n", "")
}

func TestCommands_ValuesComeFromStandardInputAndFiles(t *testing.T) {
	w := serve(t)
	w.stdin = "from\x00stdin\n"
	w.run(t, "cas", "a", "0", "-").want(t, exitOK, "1\n", "")
	// -x reads the last argument from standard input, which doubles the 11 bytes. Below, -D ""
	// suppresses the newline after the reply.
	w.run(t, "-x", "append", "a").want(t, exitOK, "22\n", "")
	w.run(t, "-D", "", "get", "a").want(t, exitOK, w.stdin+w.stdin, "")
	name := filepath.Join(t.TempDir(), "value")
	writeFile(t, name, "from a file", 0o600)
	w.run(t, "cas", "b", "0", "--file", name).want(t, exitOK, "~\n", "")
	w.run(t, "get", "b").want(t, exitOK, "from a file\n", "")
	w.run(t, "cas", "b", "0", "--file", name+".nope").want(t, exitError, "", "~no such file")
}

func TestCommands_UsageErrorsSendNothingAndPointToHelp(t *testing.T) {
	w := testEnv{env: map[string]string{"VEGA_ADDR": "127.0.0.1:1"}} // unreachable; no request should be sent
	for _, c := range []struct {
		message string
		args    []string
	}{
		{"want s3://BUCKET/PREFIX", []string{"backup", "s3://key:secret@bucket/x"}},
		{"URLs (gs://…) are not supported: specify a local path or s3://",
			[]string{"backup", "verify", "gs://bucket/x"}},
		{"URLs (https://…) are not supported", []string{"load", "https://example.com/dump.rdb"}},
		{"URLs (s3://…) are not supported", []string{"dump", "s3://bucket/x.rdb"}},
		{"the path is empty", []string{"backup", ""}},
		{"other machines (me@nas:…)", []string{"backup", "me@nas:/backups"}},
		{"other machines (10.0.0.7:…)", []string{"dump", "10.0.0.7:x.rdb"}},
		{"--max-value-bytes: ", []string{"survey", "redis://127.0.0.1:1", "--max-value-bytes", "much"}},
		{"is not supported here", []string{"backup", "-"}},
		{"is not supported here", []string{"restore", "-"}},
		{"write --addr before the command", []string{"del", "k", "--addr", "db:1"}},
		{"the database must be a number from 0 to 65535", []string{"-n", "65536", "get", "k"}},
		{"--url: it must begin with", []string{"-u", "http://db", "get", "k"}},
		{"does not match the extension .csv", []string{"dump", "x.csv", "--format", "jsonl"}},
		{"cannot write x.xlsx", []string{"dump", "x.xlsx"}},
		{"backup cannot be limited to database 3", []string{"-n", "3", "backup", "x"}},
		{"use -u for a URL", []string{"--addr", "redis://u:secret@127.0.0.1:1", "ping"}},
		{`unexpected argument "redis://***@db"`, []string{"changes", "a", "redis://u:secret@db"}},
		{"invalid address", []string{"follow", "redis://u:12/secret@db"}},
		{"--prefix does not apply to the resp format", []string{"load", "x", "--format", "resp", "--prefix", "a"}},
		{"no command \"gte\"; did you mean get?", []string{"help", "gte"}},
		{"DUMP in uppercase", []string{"dump", "user:1"}},
		{"DUMP in uppercase", []string{"-n", "2", "dump", "user:1"}},
		{"KEY is missing", []string{"cas"}},
		{`unexpected argument "b"`, []string{"changes", "a", "b"}},
		{"unknown flag: --nope", []string{"--nope", "get", "k"}},
		{"VALUE is missing", []string{"cas", "k", "0"}},
		{"not both", []string{"cas", "k", "0", "v", "--file", "x"}},
		{"VERSION \"x\" is not a number", []string{"cas", "k", "x", "v"}},
		{"is not a time to live", []string{"cas", "k", "0", "v", "--ttl", "soon"}},
		{"--keys-only and --values-only cannot be used together", []string{"scan", "--keys-only", "--values-only"}},
		{"--ttl and --keep-ttl cannot be used together", []string{"cas", "k", "0", "v", "--ttl", "1s", "--keep-ttl"}},
		{"unknown workload", []string{"bench", "--workload", "z"}},
		{"native client pipelines automatically", []string{"bench", "--pipeline", "4"}},
		{"must end in .svg", []string{"bench", "--plot", "x.gif"}},
		{"at least one record", []string{"bench", "--records", "0"}},
		{"unknown format", []string{"load", "x", "--format", "xml"}},
		{"use stop or skip", []string{"load", "x", "--on-error", "explode"}},
		{"FILE is missing", []string{"load"}},
		{"load - --format resp", []string{"--pipe"}},
		{"the lines format cannot store values", []string{"dump", "x.txt"}},
		{"has no port", []string{"--addr", "localhost", "get", "k"}},
		{"needs a password", []string{"--user", "me", "get", "k"}},
		{"must be used together", []string{"--cert", "x", "get", "k"}},
	} {
		r := w.run(t, c.args...)
		r.want(t, exitUsage, "", "~"+c.message)
		if !strings.Contains(r.err, "see: vega-client") || !strings.Contains(r.err, "--help") {
			t.Errorf("%q: error does not refer to --help: %s", c.args, r.err)
		}
	}
}

func TestCommands_UnreachableServerIsReportedWithAHint(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close()
	r := testEnv{}.run(t, "--addr", address, "get", "k")
	r.want(t, exitUnreachable, "", "~cannot reach "+address+": connection refused")
	r.want(t, exitUnreachable, "", "~vega-server")
	const badName = "no..host:8342" // the resolver rejects it without a DNS query
	testEnv{}.run(t, "--addr", badName, "get", "k").want(t, exitUnreachable, "", "~cannot reach "+badName)
	testEnv{}.run(t, "--addr", address, "bench", "--protocol", "resp").want(t, exitUnreachable,
		"", "~connection refused")
}

func TestCommands_UnresponsiveAddressIsReportedOrSkipped(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // never accepts
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	address := silent.Addr().String()
	r := testEnv{}.run(t, "--addr", address, "--timeout", "50ms", "get", "k")
	r.want(t, exitUnreachable, "", "~cannot reach "+address)
	r.want(t, exitUnreachable, "", "~--timeout")
	// With a second address, the client must skip the unresponsive one.
	both := address + "," + vegadbtest.Start(t).Addr()
	testEnv{}.run(t, "--addr", both, "get", "k").want(t, exitOK, "\n", "")
}

func TestScan_ToAPipeKeepsOneEntryPerLine(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "a\tb", "line 1\nline 2").want(t, exitOK, "~\n", "")
	w.run(t, "scan").want(t, exitOK, `a\tb`+"\t"+`line 1\nline 2`+"\n", "")
	w.run(t, "scan", "--keys-only").want(t, exitOK, `a\tb`+"\n", "")
	w.run(t, "scan", "--values-only").want(t, exitOK, `line 1\nline 2`+"\n", "")
	for i := range 30 {
		w.run(t, "set", "many:"+strings.Repeat("x", i), "v")
	}
	if r := w.run(t, "scan", "--prefix", "many:", "--limit", "7", "--keys-only"); strings.Count(r.out, "\n") != 7 {
		t.Errorf("scan --limit 7 printed %q, want 7 lines", r.out)
	}
	if r := w.run(t, "scan", "--prefix", "many:", "--page-size", "4"); strings.Count(r.out, "\n") != 30 {
		t.Errorf("scan --page-size 4 printed %q, want 30 lines", r.out)
	}
}

func TestDumpAndLoad_PreserveAllData(t *testing.T) {
	from := serve(t)
	dir := t.TempDir()
	from.run(t, "set", "text", "größe ☃")
	from.run(t, "set", "bytes\x00\xff", "\xfe\r\n\",\t")
	from.run(t, "set", "short", "lived", "EX", "3590")
	for _, name := range []string{"a.jsonl", "a.jsonl.gz", "a.jsonl.zst", "a.rdb"} {
		file := filepath.Join(dir, name)
		from.run(t, "dump", file).want(t, exitOK, "", "~dumped 3 entries to ")
		to := serve(t)
		to.run(t, "load", file).want(t, exitOK, "", "~loaded 3 records")
		to.run(t, "get", "text").want(t, exitOK, "größe ☃\n", "")
		to.run(t, "get", "bytes\x00\xff").want(t, exitOK, "\xfe\r\n\",\t\n", "")
		to.run(t, "ttl", "short").want(t, exitOK, "~35", "")
	}
	from.run(t, "dump", "-", "--prefix", "te").want(t, exitOK, `{"key":"text","value":"größe ☃","version":1}`+"\n", "~dumped 1 entry ")
	from.run(t, "--json", "dump", filepath.Join(dir, "b.jsonl")).want(t, exitOK, `~"dumped":3`, "")
	from.run(t, "dump", filepath.Join(dir, "no", "such.jsonl")).want(t, exitError, "", "~no such file")
}

func TestLoad_ReportsInvalidLines(t *testing.T) {
	w := serve(t, func(c *vegadb.Config) { c.MaxValueBytes = 1 << 20 })
	w.stdin = jsonLine("a", "1") + "bad\n" + jsonLine("c", "3")
	w.run(t, "load", "-", "--format", "jsonl").want(t, exitError, "", "~-:2: not a JSON object")
	w.run(t, "load", "-", "--format", "jsonl", "--on-error", "skip").want(t, exitOK, "", "~skipped -:2: not a JSON object")
	w.run(t, "get", "c").want(t, exitOK, "3\n", "")
	w.run(t, "--json", "load", "-", "--format", "jsonl", "--on-error", "skip").want(t, exitOK, `~"loaded":2`, "~skipped")
	// Only the first 20 invalid lines are printed, followed by a notice, the summary and the error.
	w.stdin = strings.Repeat("bad\n", 50)
	if r := w.run(t, "load", "-", "--format", "jsonl", "--on-error", "skip"); strings.Count(r.err, "\n") != 23 ||
		!strings.Contains(r.err, "counted but not printed") {
		t.Errorf("load --on-error skip printed %q, want 23 lines", r.err)
	}
	w.stdin = jsonLine("big", strings.Repeat("x", 2<<20)) + jsonLine("small", "1") // the node's limit is 1 MiB
	r := w.run(t, "load", "-", "--format", "jsonl", "--on-error", "skip")
	r.want(t, exitOK, "", "~loaded 1 record ")
	r.want(t, exitOK, "", "~skipped -:1: TOO_LARGE")
	w.run(t, "load", "/no/such/file").want(t, exitError, "", "~no such file")
}

func TestLoad_AppliesPrefixTTLAndIfAbsent(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "w:apple", "kept")
	// In the lines format, each line is a key and its value is the line number.
	w.stdin = "apple\nbanana\n"
	w.run(t, "load", "-", "--format", "lines", "--prefix", "w:", "--ttl", "3590s", "--if-absent").want(t, exitOK, "", "~1 left out: the keys exist")
	w.run(t, "get", "w:apple").want(t, exitOK, "kept\n", "")
	w.run(t, "get", "w:banana").want(t, exitOK, "2\n", "")
	w.run(t, "ttl", "w:banana").want(t, exitOK, "~35", "")
}

func TestBench_ReportsAndVerifies(t *testing.T) {
	w := serve(t)
	plot := filepath.Join(t.TempDir(), "latency.svg")
	for _, args := range [][]string{
		{"--workload", "a", "--plot", plot}, {"--workload", "d", "--protocol", "resp", "--pipeline", "4"},
		{"--workload", "e", "--warmup", "50ms"}, {"--workload", "f", "--batch", "10"}, {"--workload", "e", "--protocol", "resp"},
	} {
		args = append([]string{"bench", "--records", "300", "--count", "2000", "--callers", "4", "--verify", "--seed", "7"}, args...)
		r := w.run(t, args...)
		r.want(t, exitOK, "~verified: no acknowledged write was lost", "~seed 7")
		r.want(t, exitOK, "~run     2,000 requests in ", "~")
		if strings.Contains(r.out, "errors:") {
			t.Errorf("bench %q printed %s, want no errors", args, r.out)
		}
	}
	if text, err := os.ReadFile(plot); err != nil || !bytes.HasPrefix(text, []byte("<svg")) {
		t.Errorf("reading the plot returned %v and %.40q, want SVG", err, text)
	}
	w.run(t, "dbsize").want(t, exitOK, "0\n", "")
	// With --keep, the records remain. A later run with the same prefix and seed leaves them alone.
	w.run(t, "bench", "--records", "300", "--count", "10", "--prefix", "mine/", "--keep").want(t, exitOK, "~run ", "~prefix mine/")
	r := w.run(t, "--json", "bench", "--records", "300", "--count", "500", "--prefix", "mine/")
	w.run(t, "dbsize").want(t, exitOK, "300\n", "")
	var report struct {
		Settings struct {
			Seed     uint64 `json:"seed"`
			Protocol string `json:"protocol"`
		} `json:"settings"`
		Run struct {
			Ops int64 `json:"ops"`
		} `json:"run"`
	}
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || report.Run.Ops != 500 || report.Settings.Seed != 42 || report.Settings.Protocol != "native" {
		t.Errorf("decoding bench --json returned %v and %+v from %.200s, want 500 operations with seed 42",
			err, report, r.out)
	}
}

func TestScan_ShowsTheElementsOfCollections(t *testing.T) {
	w := serve(t)
	w.run(t, "xadd", "events", "1-1", "sensor", "a")
	w.run(t, "hset", "user", "name", "Ada")
	w.run(t, "scan", "--pattern", "*r").want(t, exitOK, "user\t"+`hash {"name":"Ada"}`+"\n", "")
	w.run(t, "scan", "--prefix", "events", "--values-only").want(t, exitOK, `stream {"1-1":{"sensor":"a"}}`+"\n", "")
}

func TestSurvey_FailsIfSomethingIsMissing(t *testing.T) {
	w := serve(t)
	w.run(t, "set", "k", strings.Repeat("v", 2000))
	w.run(t, "survey", w.env["VEGA_ADDR"]).want(t, exitOK, "~with 1 key", "")
	w.run(t, "survey", w.env["VEGA_ADDR"], "--max-value-bytes", "1KiB").want(t, exitCondition, "~missing: ", "")
}

// A server decides by the origin whether a file in the place of its dump.rdb has been restored.
func TestDump_RecordsTheOriginOfAnRDBFile(t *testing.T) {
	w := serve(t)
	for _, flag := range []string{"--live=false", "--live"} {
		r, err := rdb.NewReader(strings.NewReader(w.run(t, "dump", "-", "--format", "rdb", flag).out), rdb.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if r.Next(); r.Header().Origin.Cluster == "" || r.Header().Origin.UnixMs == 0 {
			t.Errorf("dump %s has the origin %+v, want the cluster and the time", flag, r.Header().Origin)
		}
	}
}
