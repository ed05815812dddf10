//go:build integration || long

package embedded

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/auth/authtest"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests the HTTP API behind the web console: running commands, listing keys, downloading
// backups, and access control. A request must be allowed both by the user's ACL rules and by the
// node's "console" setting, which permits writes, only reads, or only statistics.

// browser sends HTTP requests to a node's web console on behalf of one user.
type browser struct {
	t    *testing.T
	node *vegadb.Node
	user string
	http *http.Client
}

// startConsole starts a node whose "console" setting is access, and returns a browser for the user
// "ann". The node has four users, whose passwords equal their names: "ann" is an administrator,
// "wes" may write, "rea" may read, and "shop" may read the keys shop:* and run SLOWLOG GET.
func startConsole(t *testing.T, access string, options ...func(*vegadb.Config)) *browser {
	t.Helper()
	var users strings.Builder
	users.WriteString("user default off\n")
	for name, role := range map[string]string{"ann": "admin", "wes": "write", "rea": "read", "shop": "read"} {
		hash, err := auth.HashIterations(name, 10_000)
		if err != nil {
			t.Fatal(err)
		}
		rules := map[string]string{"admin": authtest.Admin, "write": authtest.Writer(""), "read": authtest.Reader("")}[role]
		if name == "shop" {
			rules = map[string]string{"admin": authtest.Admin, "write": authtest.Writer("shop:"), "read": authtest.Reader("shop:")}[role] + " +slowlog|get"
		}
		fmt.Fprintf(&users, "user %s on #%s %s\n", name, hash, rules)
	}
	file := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(file, []byte(users.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	node := vegadbtest.Start(t, append([]func(*vegadb.Config){func(c *vegadb.Config) {
		c.AdminAddr = "127.0.0.1:0"
		c.Console = access
		c.UsersFile = file
		c.Partitions = 8
	}}, options...)...)
	b := &browser{t: t, node: node, user: "ann"}
	return b
}

// client returns an HTTP client on the test's network.
func (b *browser) client() *http.Client {
	if b.http == nil {
		b.http = &http.Client{Transport: &http.Transport{DialContext: bubble.Dialer(b.t)}}
		b.t.Cleanup(b.http.CloseIdleConnections)
	}
	return b.http
}

// as returns a copy of b that acts as another user.
func (b *browser) as(user string) *browser {
	other := *b
	other.user = user
	return &other
}

// send sends a request and returns the response's status code and body. headers holds alternating
// names and values.
func (b *browser) send(method, path, body string, headers ...string) (int, string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, "http://"+b.node.AdminAddr()+path, strings.NewReader(body))
	if err != nil {
		b.t.Fatal(err)
	}
	r.SetBasicAuth(b.user, b.user)
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := b.client().Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		b.t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

// run executes a command and returns its reply as text.
func (b *browser) run(line string) string {
	b.t.Helper()
	body, _ := json.Marshal(map[string]string{"line": line})
	code, text := b.send("POST", "/console/command", string(body))
	var reply struct{ Text string }
	if err := json.Unmarshal([]byte(text), &reply); err != nil || code != 200 {
		b.t.Fatalf("running %s returned %d %s, want 200 and JSON", line, code, text)
	}
	return reply.Text
}

// want sends a request, checks that the response has the given status code, and returns its body.
func (b *browser) want(code int, method, path, body string, headers ...string) string {
	b.t.Helper()
	got, text := b.send(method, path, body, headers...)
	if got != code {
		b.t.Errorf("%s %s %s as %s: %d %s, want %d", method, path, body, b.user, got, text, code)
	}
	return text
}

func TestConsole_LocatesAKeyForAnyUser(t *testing.T) {
	b := startConsole(t, config.ConsoleRead, func(c *vegadb.Config) { c.Name = "solo" })
	got := b.as("shop").want(200, "POST", "/console/locate", `{"key":"Y2l0eQ=="}`) // "city" in base64
	if want := `"slot":11479,"partition":5,"leader":"solo"`; !strings.Contains(got, want) {
		t.Errorf("the location of city is %s, want %s", got, want)
	}
}

func TestConsole_PageLoadsItsFilesFromTheNodeOnly(t *testing.T) {
	b := startConsole(t, config.ConsoleRead)
	page := b.want(200, "GET", "/", "")
	for _, bad := range []string{"http://", "https://", "//cdn", "onclick", "style="} {
		if strings.Contains(strings.ReplaceAll(page, "http://www.w3.org/2000/svg", ""), bad) {
			t.Errorf("the page contains %q, want no external or inline resources", bad)
		}
	}
	for _, file := range []string{"theme.css", "style.css", "main.js", "dom.js", "chart.js"} {
		b.want(200, "GET", "/console/page/"+file, "")
	}
	r, _ := http.NewRequest("GET", "http://"+b.node.AdminAddr()+"/", nil)
	r.SetBasicAuth("rea", "rea")
	response, err := b.client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if policy := response.Header.Get("Content-Security-Policy"); !strings.Contains(policy, "default-src 'none'") ||
		strings.Contains(policy, "unsafe") {
		t.Errorf("Content-Security-Policy = %s, want default-src 'none' and nothing unsafe", policy)
	}
}

func TestConsole_CommandsAreLimitedByUserPermissionsAndTheConsoleSetting(t *testing.T) {
	t.Parallel()
	const noPerm, readOnly = "(error) NOPERM", "(error) the console is read-only"
	// Each row gives the "console" setting, the user, the command, and a prefix of the expected
	// reply.
	for _, c := range []struct{ access, user, line, want string }{
		{config.ConsoleWrite, "ann", "SET k v", "OK"},
		{config.ConsoleWrite, "wes", "SET k v", "OK"},
		{config.ConsoleWrite, "rea", "SET k v", noPerm},
		{config.ConsoleWrite, "shop", "GET k", noPerm},
		{config.ConsoleWrite, "shop", "GET shop:k", "(nil)"},
		{config.ConsoleWrite, "wes", "CONFIG GET fsync", noPerm},
		{config.ConsoleRead, "ann", "SET k v", readOnly},
		{config.ConsoleRead, "ann", "EVAL \"return redis.call('SET', 'k', 'v')\" 0", readOnly},
		{config.ConsoleRead, "ann", "EVAL_RO \"return 1\" 0", "(integer) 1"},
		{config.ConsoleRead, "ann", "PUBLISH news x", readOnly},
		{config.ConsoleWrite, "ann", "MULTI", "(error) the console runs each command on a separate connection"},
		{config.ConsoleWrite, "ann", "SELECT 1", "(error) console commands always use database 0"},
		{config.ConsoleWrite, "ann", "SUBSCRIBE news",
			"(error) the console runs each command on a separate connection"},
		{config.ConsoleWrite, "ann", "MONITOR", "(error) the console runs each command on a separate connection"},
		{config.ConsoleRead, "ann", "MONITOR", "(error) the console runs each command on a separate connection"},
		{config.ConsoleRead, "ann", "FLUSHALL", readOnly},
		{config.ConsoleRead, "ann", "SHUTDOWN", readOnly},
		{config.ConsoleRead, "ann", "BGSAVE", readOnly},
		{config.ConsoleRead, "ann", "CONFIG GET fsync", "1) \"fsync\""},
		{config.ConsoleRead, "rea", "CONFIG GET fsync", noPerm},
		{config.ConsoleRead, "rea", "GET k", "(nil)"},
		{config.ConsoleRead, "rea", `GET "k`, "(error) ERR Protocol error: unbalanced quotes"},
		{config.ConsoleRead, "rea", "NONSENSE", "(error) ERR unknown command"},
		// A reply of OK would suggest that the next command runs as another user.
		{config.ConsoleWrite, "ann", "AUTH rea rea", "(error) the console runs each command on a separate connection"},
		{config.ConsoleRead, "rea", "HELLO 3", "(error) the console runs each command on a separate connection"},
		{config.ConsoleWrite, "ann", "CLIENT REPLY OFF", "(error) the console runs each command on a separate"},
		{config.ConsoleRead, "ann", "INFO server", "# Server\nredis_version"},
		{config.ConsoleRead, "ann", `ECHO "a\r\nb"`, `"a\r\nb"`},
		{config.ConsoleRead, "ann", `EVAL_RO "return ARGV[1]" 0 "a\r\nb"`, `"a\r\nb"`},
		// "*3" is the header of a RESP array whose elements never arrive.
		{config.ConsoleRead, "rea", "*3", "(error) the command is incomplete"},
		{config.ConsoleNone, "ann", "GET k", "(error) the console is configured to show statistics only"},
	} {
		t.Run(c.access+" "+c.user+" "+c.line, func(t *testing.T) {
			if got := startConsole(t, c.access).as(c.user).run(c.line); !strings.HasPrefix(got, c.want) {
				t.Errorf("reply = %q, want prefix %q", got, c.want)
			}
		})
	}
}

func TestConsole_OnlyTheClientPortCanAllowWrites(t *testing.T) {
	b := startConsole(t, config.ConsoleRead)
	if got := b.run("CONFIG SET console write"); !strings.Contains(got, "is read-only") {
		t.Fatalf("CONFIG SET console write in a read-only console = %s, want an error", got)
	}
	port := openRedis(t, &redis.Options{Addr: b.node.Addr(), Username: "ann", Password: "ann"})
	defer port.Close()
	if err := port.ConfigSet(t.Context(), "console", "write").Err(); err != nil {
		t.Fatal(err)
	}
	if got := b.run("SET k v"); got != "OK" {
		t.Errorf("SET k v = %s, want OK", got)
	}
}

func TestConsole_RejectsCrossSiteRequests(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	const set = `{"line":"SET k v"}`
	b.want(403, "POST", "/console/command", set, "Sec-Fetch-Site", "cross-site")
	b.want(403, "POST", "/console/command", set, "Sec-Fetch-Site", "same-site")
	b.want(403, "POST", "/console/command", set, "Origin", "http://attacker.example")
	b.want(403, "POST", "/console/backup", "", "Origin", "http://attacker.example")
	b.want(403, "POST", "/console/admin", `{"op":"pause"}`, "Origin", "null")
	// A cross-site HTML form can send text/plain or a GET request, so neither may run a command.
	b.want(415, "POST", "/console/command", set, "Content-Type", "text/plain")
	b.want(405, "GET", "/console/command", "")
	if got := b.run("GET k"); got != "(nil)" {
		t.Errorf("GET k = %s after the rejected requests, want (nil)", got)
	}
	b.want(200, "POST", "/console/command", set, "Origin", "http://"+b.node.AdminAddr(), "Sec-Fetch-Site", "same-origin")
}

func TestConsole_KeysAreFoundByPatternWithTheirExpiryAndSize(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	for i := range 300 {
		b.run(fmt.Sprintf("SET other:%d x", i))
	}
	b.run(`SET shop:1 hello EX 100`)
	b.run(`SET "shop:\x00\xff" "\x00\x01"`)
	b.run(`SET shop*[2] star`)
	find := func(b *browser, pattern, cursor string) (keys []console.Key, next string) {
		t.Helper()
		body, _ := json.Marshal(map[string]string{"pattern": pattern, "cursor": cursor})
		var reply struct {
			Keys   []console.Key
			Cursor string
		}
		if err := json.Unmarshal([]byte(b.want(200, "POST", "/console/keys", string(body))), &reply); err != nil {
			t.Fatal(err)
		}
		return reply.Keys, reply.Cursor
	}
	findAll := func(b *browser, pattern string) map[string]console.Key {
		t.Helper()
		found := map[string]console.Key{}
		cursor := ""
		for cursor != "0" {
			var keys []console.Key
			if keys, cursor = find(b, pattern, cursor); len(keys) > 200 {
				t.Fatalf("a page contains %d keys, want at most 200", len(keys))
			}
			for _, k := range keys {
				found[string(k.Key)] = k
			}
		}
		return found
	}
	shop := findAll(b, "shop:*")
	if k := shop["shop:1"]; len(shop) != 2 || k.Type != "string" || k.Size != 5 || k.TTL <= 0 || k.TTL > 100_000 {
		t.Errorf("the keys shop:* are %+v, want two, and shop:1 as a string of 5 bytes with an expiry", shop)
	}
	if k := shop["shop:\x00\xff"]; k.Name != `"shop:\x00\xff"` || k.TTL != -1 {
		t.Errorf("the binary key is listed as %+v, want a quoted name and no expiry", k)
	}
	// The pattern matches other:10 through other:19.
	if matched := findAll(b, "o*:1?"); len(matched) != 10 {
		t.Errorf("the keys o*:1? are %+v, want ten", matched)
	}
	if allKeys := findAll(b, ""); len(allKeys) != 303 {
		t.Errorf("an empty pattern found %d keys, want 303", len(allKeys))
	}
	if visible := findAll(b.as("shop"), ""); len(visible) != 2 {
		t.Errorf("the user restricted to shop:* sees %+v, want two keys", visible)
	}
}

func TestConsole_LongKeysAreListedInSmallerPages(t *testing.T) {
	const keys, length = 120, 50 << 10
	b := startConsole(t, config.ConsoleWrite)
	b.run(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('SET', string.rep('k', %d) .. i, 'v') end" 0`, keys, length))
	found := 0
	for cursor := ""; cursor != "0"; {
		var reply struct {
			Keys   []console.Key
			Cursor string
		}
		body := b.want(200, "POST", "/console/keys", `{"cursor":"`+cursor+`"}`)
		if err := json.Unmarshal([]byte(body), &reply); err != nil {
			t.Fatal(err)
		}
		if size := len(reply.Keys) * length; size > 4<<20 {
			t.Errorf("a page contains %d bytes of keys, want at most 4 MiB", size)
		}
		found += len(reply.Keys)
		cursor = reply.Cursor
	}
	if found != keys {
		t.Errorf("found %d of %d keys", found, keys)
	}
}

func TestConsole_KeysAreFoundByType(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	for kind, c := range map[string]struct{ write, size string }{
		"hash": {"HSET hash name ann", "1"},
		"list": {"RPUSH list a b c", "3"},
		"set":  {"SADD set m", "1"},
		"zset": {"ZADD zset 2 b 1.5 a", "2"},
		// These are the type names that Redis uses for Bloom filters and JSON documents.
		"MBbloom--": {"BF.MADD MBbloom-- a b", "2"},
		"ReJSON-RL": {"JSON.SET ReJSON-RL $ 1234", "5"},
		"stream":    {"XADD stream 1-1 f v g w", "1"},
	} {
		b.run(c.write)
		want := `"type":"` + kind + `","ttl":-1,"size":` + c.size
		if found := b.want(200, "POST", "/console/keys", `{"type":"`+kind+`"}`); !strings.Contains(found, want) || strings.Count(found, `"name"`) != 1 {
			t.Errorf("search for type %s = %s, want one key with %s", kind, found, want)
		}
	}
}

// pipeline returns the body of a request to /console/pipeline.
func pipeline(database int, lines ...string) string {
	var commands [][][]byte
	for _, line := range lines {
		commands = append(commands, bytes.Fields([]byte(line)))
	}
	body, _ := json.Marshal(map[string]any{"database": database, "commands": commands})
	return string(body)
}

func TestConsole_PipelineReturnsRepliesAsJSON(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run(`RPUSH l a "\x00\xff"`)
	got := b.want(200, "POST", "/console/pipeline", pipeline(0, "LLEN l", "LRANGE l 0 -1", "GET none", "GET l"))
	// Strings are encoded in base64: "YQ==" is "a", and "AP8=" is "\x00\xff".
	if !strings.HasPrefix(got, `{"replies":[2,["YQ==","AP8="],null,{"error":"WRONGTYPE`) {
		t.Errorf("the pipeline returned %s, want an integer, an array, null and a WRONGTYPE error", got)
	}
	b.run("SETRANGE large 250000 x")
	tooMuch := pipeline(0, slices.Repeat([]string{"GET large"}, 20)...)
	if got := b.want(200, "POST", "/console/pipeline", tooMuch); got != `{"large":true}` {
		t.Errorf("the pipeline returned %.200s, want a report that the reply is too large", got)
	}
	// An empty command and an overly long pipeline are both bad requests.
	b.want(400, "POST", "/console/pipeline", pipeline(0, ""))
	b.want(400, "POST", "/console/pipeline", pipeline(0, slices.Repeat([]string{"PING"}, 2001)...))
}

func TestConsole_PipelineOnlyReadsWhatTheUserMay(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.want(403, "POST", "/console/pipeline", pipeline(0, "GET k", "SET k v"))
	b.want(403, "POST", "/console/pipeline", pipeline(0, "GET k"), "Sec-Fetch-Site", "cross-site")
	b.wantReply("GET k", "(nil)")
	got := b.as("shop").want(200, "POST", "/console/pipeline", pipeline(0, "AUTH ann ann", "GET k", "GET shop:1"))
	if !strings.Contains(got, `},{"error":"NOPERM`) || !strings.HasSuffix(got, `},null]}`) {
		t.Errorf("the pipeline returned %s, want errors for AUTH and GET k, and a reply to GET shop:1", got)
	}
	b.wantReply("ACL LOG", "(empty array)")
}

func TestConsole_ShowsKeysOfOtherDatabases(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.want(200, "POST", "/console/command", `{"database":2,"line":"SET user:1 two"}`)
	if found := b.want(200, "POST", "/console/keys", `{"database":2}`); !strings.Contains(found, `"name":"user:1"`) {
		t.Errorf("keys in database 2 = %s, want user:1", found)
	}
	if found := b.want(200, "POST", "/console/keys", `{}`); strings.Contains(found, "user:1") {
		t.Errorf("keys in database 0 = %s, want none", found)
	}
	if value := b.want(200, "POST", "/console/pipeline", pipeline(2, "STRLEN user:1")); value != `{"replies":[3]}` {
		t.Errorf("STRLEN in database 2 = %s, want 3", value)
	}
	// The databases are numbered 0 to 15, so the node rejects this request.
	b.want(502, "POST", "/console/keys", `{"database":16}`)
}

func TestConsole_LiveShowsWhatTheUserMayDo(t *testing.T) {
	t.Parallel()
	b := startConsole(t, config.ConsoleRead)
	var live console.Live
	for user, want := range map[string]console.Permissions{
		"ann": {
			User: "ann", Administrator: true, Statistics: true, Clients: true, History: true, MemoryScan: true,
			Read: true, Backup: true,
		},
		"rea": {User: "rea", Statistics: true, Clients: true, MemoryScan: true, Read: true},
	} {
		if err := json.Unmarshal([]byte(b.as(user).want(200, "GET", "/console/live", "")), &live); err != nil {
			t.Fatal(err)
		}
		if live.Permissions != want || live.State != "ready" || len(live.About) == 0 {
			t.Errorf("the live state is %+v, want a ready node with a description and the user's permissions", live)
		}
	}
}

func TestConsole_ShowsNoStatisticsToAUserWhoMayNotRunInfo(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("ACL SETUSER rea -info")
	rea := b.as("rea")
	var live console.Live
	if err := json.Unmarshal([]byte(rea.want(200, "GET", "/console/live", "")), &live); err != nil {
		t.Fatal(err)
	}
	if live.Permissions.Statistics || len(live.Reports)+len(live.About) > 0 || live.Facts.Node.Partitions > 0 {
		t.Errorf("the live state is %+v, want no statistics", live)
	}
	rea.want(403, "GET", "/console/cluster", "")
	rea.want(403, "GET", "/console/activity", "")
	rea.want(403, "POST", "/console/locate", `{"key":"aw=="}`)
	rea.want(403, "POST", "/console/downloads", `{}`)
	rea.want(200, "POST", "/console/keys", `{}`)
}

func TestConsole_DownloadedBackupIsComplete(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite, func(c *vegadb.Config) { c.InMemory, c.DataDir = false, t.TempDir() })
	b.run("SET k v")
	b.as("wes").want(403, "POST", "/console/backup", "")
	archive := tar.NewReader(bytes.NewReader([]byte(b.want(200, "POST", "/console/backup", ""))))
	last := ""
	files := 0
	for {
		header, err := archive.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		last = header.Name
		files++
	}
	// The backup has one file for each of the eight partitions, followed by the manifest.
	if last != "BACKUP.json" || files != 9 {
		t.Errorf("the backup has %d files and ends with %s, want 9 ending with BACKUP.json", files, last)
	}
}

func TestConsole_RateLimitsEachAddress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := startConsole(t, config.ConsoleRead)
		for range 1300 {
			if code, _ := b.send("GET", "/console/slow", ""); code == 429 {
				return
			}
		}
		t.Error("1300 requests in quick succession were all served, want status 429")
	})
}

func TestConsole_StatisticsOnlyModeShowsNothingElse(t *testing.T) {
	b := startConsole(t, config.ConsoleNone)
	b.want(200, "GET", "/console/live", "")
	b.want(200, "GET", "/console/cluster", "")
	b.want(200, "GET", "/console/activity", "")
	b.want(403, "POST", "/console/keys", `{}`)
	b.want(403, "POST", "/console/pipeline", pipeline(0, "GET k"))
	b.want(403, "POST", "/console/edit", `{}`)
	b.want(403, "POST", "/console/admin", `{"op":"users"}`)
	b.want(403, "POST", "/console/consequences", `{"op":"pause"}`)
	b.want(403, "POST", "/console/backup", "")
}

func TestConsole_ReportsAStandaloneNode(t *testing.T) {
	b := startConsole(t, config.ConsoleRead)
	if got := b.want(200, "GET", "/console/cluster", ""); !strings.Contains(got, `"alone":true`) {
		t.Errorf("/console/cluster = %s, want a standalone node", got)
	}
	b.as("rea").want(403, "POST", "/console/admin", `{"op":"users"}`)
	b.want(403, "POST", "/console/admin", `{"op":"pause"}`)
	b.want(400, "POST", "/console/admin", `{"op":"pause","nonsense":1}`)
	b.want(200, "GET", "/console/activity", "")
}

// When commands span partitions, the console suggests a hash tag for their keys. The suggestion
// reveals key names, so it must be hidden from a user who may read only some keys.
func TestConsole_ShowsCrossPartitionKeysOnlyToUnrestrictedUsers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		secret := filepath.Join(t.TempDir(), "secret")
		member := func(join string) func(*vegadb.Config) {
			return func(c *vegadb.Config) {
				c.InMemory = false
				c.DataDir = t.TempDir()
				c.Fsync = "never"
				c.PeerAddr = "127.0.0.1:0"
				c.ClusterSecretFile = secret
				c.Join = join
			}
		}
		b := startConsole(t, config.ConsoleWrite, member(""))
		startConsole(t, config.ConsoleWrite, member(b.node.PeerAddr()))
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(time.Minute); ; <-tick.C {
			reply := b.run("MSET salary:ann 1 salary:bob 2 salary:eve 3")
			if strings.Contains(b.as("rea").want(200, "GET", "/console/cluster", ""), "{salary}:*") {
				break
			}
			if time.Now().After(end) {
				t.Fatalf("the console did not suggest a hash tag; the last MSET returned %s", reply)
			}
		}
		for _, path := range []string{"/console/cluster", "/metrics"} {
			if text := b.as("shop").want(200, "GET", path, ""); strings.Contains(text, "salary") || !strings.Contains(text, "MSET") {
				t.Errorf("%s for a user restricted to some keys = %s, want MSET without its key names", path, text)
			}
		}
	})
}
