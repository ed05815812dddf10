//go:build integration || long

package embedded

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the endpoints behind the console's Keys page: edits, the permissions that they
// need, exact names and large values. See startConsole for the users.

// post sends a JSON request that must succeed, and decodes the response.
func post[T any](b *browser, path string, request any) (response T) {
	b.t.Helper()
	body, _ := json.Marshal(request)
	if err := json.Unmarshal([]byte(b.want(200, "POST", path, string(body))), &response); err != nil {
		b.t.Fatal(err)
	}
	return response
}

// edit sends one edit with a new ID.
func (b *browser) edit(database int, e console.Edit) console.Outcome {
	b.t.Helper()
	request := console.EditRequest{ID: rand.Text(), Database: database, Edits: []console.Edit{e}}
	return post[[]console.Outcome](b, "/console/edit", request)[0]
}

// wantEdit sends one edit to database 0, and checks its status and a part of its reason.
func (b *browser) wantEdit(e console.Edit, status, reason string) {
	b.t.Helper()
	if got := b.edit(0, e); got.Status != status || !strings.Contains(got.Reason, reason) {
		b.t.Errorf("%s of %s as %s: %+v, want %s with %q", e.Action, e.Key, b.user, got, status, reason)
	}
}

// wantReply runs a command and checks its reply.
func (b *browser) wantReply(line, want string) {
	b.t.Helper()
	if got := b.run(line); got != want {
		b.t.Errorf("%s = %s, want %s", line, got, want)
	}
}

// otherClient connects to the node's client port as an administrator.
func (b *browser) otherClient(database int) *redis.Client {
	return openRedis(b.t, &redis.Options{Addr: b.node.Addr(), Username: "ann", Password: "ann", DB: database})
}

// withRules creates a user with the given ACL rules, and returns a browser for it.
func (b *browser) withRules(name, rules string) *browser {
	b.t.Helper()
	args := []any{"ACL", "SETUSER", name, "on", ">" + name, "+info"}
	for rule := range strings.FieldsSeq(rules) {
		args = append(args, rule)
	}
	if err := b.otherClient(0).Do(b.t.Context(), args...).Err(); err != nil {
		b.t.Fatal(err)
	}
	return b.as(name)
}

func shown(value string) *console.Excerpt {
	return &console.Excerpt{Start: []byte(value), Size: int64(len(value))}
}

func setString(key, old, value string) console.Edit {
	return console.Edit{Action: "set", Key: []byte(key), Type: "string", Shown: shown(old), Value: []byte(value)}
}

func changeField(key, field, old, value string) console.Edit {
	return console.Edit{
		Action: "change", Key: []byte(key), Type: "hash",
		Element: []byte(field), Shown: shown(old), Value: []byte(value),
	}
}

func TestConsoleEdit_InvalidInputChangesNothing(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("SET k old")
	for _, ttl := range []string{"1e3", "0", "-1", "1.5", "+5", "soon", "99999999999999999"} {
		e := setString("k", "old", "new")
		e.TTL = &ttl
		b.wantEdit(e, console.EditRejected, "whole number of seconds")
	}
	b.wantEdit(console.Edit{Action: "set", Key: []byte("k"), Type: "string"}, console.EditRejected, "shown")
	b.wantEdit(console.Edit{Action: "add", Key: []byte("k"), Type: "string"}, console.EditRejected, "cannot add")
	b.wantReply("GET k", `"old"`)
	for _, kind := range []string{"zset", "ReJSON-RL"} {
		e := console.Edit{Action: "create", Key: []byte("new"), Type: kind, Value: []byte("{nan"), TTL: new("5")}
		b.wantEdit(e, console.EditRejected, "")
	}
	b.wantReply("EXISTS new", "(integer) 0")
}

func TestConsoleEdit_RequestThatArrivesTwiceIsExecutedOnce(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("RPUSH queue first")
	add := console.Edit{Action: "add", Key: []byte("queue"), Type: "list", Value: []byte("second")}
	request := console.EditRequest{ID: "click", Edits: []console.Edit{add}}
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if got := post[[]console.Outcome](b, "/console/edit", request); got[0].Status != console.EditDone {
				t.Errorf("the outcome is %+v, want done", got)
			}
		})
	}
	wg.Wait()
	b.wantReply("LLEN queue", "(integer) 2")
	b.wantEdit(add, console.EditDone, "")
	b.wantReply("LLEN queue", "(integer) 3")
}

func TestConsoleEdit_NeedsOnlyThePermissionsOfItsCommands(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("MSET shop:1 old price:1 old")
	b.run("HSET shop:h plain old timed old")
	b.run("HEXPIRE shop:h 500 FIELDS 1 timed")

	clerk := b.withRules("clerk", "~shop:* %R~price:* +type +get +set +hget +hset +hpttl")
	clerk.wantEdit(setString("shop:1", "old", "new"), console.EditDone, "")
	clerk.wantEdit(setString("price:1", "old", "new"), console.EditRejected, "NOPERM")
	withTTL := setString("shop:1", "new", "newer")
	withTTL.TTL = new("5")
	clerk.wantEdit(withTTL, console.EditRejected, "'expire'")
	// HSET would erase a field's TTL.
	clerk.wantEdit(changeField("shop:h", "plain", "old", "new"), console.EditDone, "")
	clerk.wantEdit(changeField("shop:h", "timed", "old", "new"), console.EditConflict, "HSETEX")
	if got := clerk.run(`EVAL "return 1" 0`); !strings.Contains(got, "NOPERM") {
		t.Errorf("EVAL after an edit = %s, want NOPERM", got)
	}
	// The comparison must not reveal a value to a user who may only write it.
	blind := b.withRules("blind", "%W~shop:* +@all")
	blind.wantEdit(setString("shop:1", "guess", "x"), console.EditRejected, "NOPERM")

	for key, want := range map[string]string{"shop:1": "set", "price:1": ""} {
		var allowed []string
		request := map[string]any{"key": []byte(key), "type": "string"}
		for action, obstacle := range post[map[string]string](clerk, "/console/editable", request) {
			if obstacle == "" {
				allowed = append(allowed, action)
			}
		}
		if got := strings.Join(allowed, " "); got != want {
			t.Errorf("the allowed actions on %s are %q, want %q", key, got, want)
		}
	}

	if err := b.otherClient(0).ConfigSet(t.Context(), "console", "read").Err(); err != nil {
		t.Fatal(err)
	}
	b.wantEdit(setString("shop:1", "new", "newer"), console.EditRejected, "read-only")
	b.wantReply("MGET shop:1 price:1", "1) \"new\"\n2) \"old\"")
	b.wantReply("HMGET shop:h plain timed", "1) \"new\"\n2) \"old\"")
}

func TestConsoleEdit_WorksOnAFullNodeWithoutEval(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite, func(c *vegadb.Config) {
		c.DisabledCommands = "eval"
		c.MemoryLimit = 16 << 20
	})
	other := b.otherClient(0)
	other.HSet(t.Context(), "h", "a", "old", "b", "old")
	for i := range 120 {
		noise := make([]byte, 100_000) // does not compress
		rand.Read(noise)
		other.Set(t.Context(), strconv.Itoa(i), noise, 0)
	}
	if err := other.ConfigSet(t.Context(), "maxmemory", "8mb").Err(); err != nil {
		t.Fatal(err)
	}
	e := changeField("h", "a", "old", "new")
	b.wantEdit(e, console.EditRejected, "OOM")
	e.Action = "remove"
	b.wantEdit(e, console.EditDone, "")
	b.wantReply("HKEYS h", `1) "b"`)
	b.wantEdit(console.Edit{Action: "delete", Key: []byte("h"), Type: "hash"}, console.EditDone, "")
	b.wantReply("EXISTS h", "(integer) 0")
}

// Another client keeps incrementing two fields of a hash, one of which the console increments too.
// The console runs on each node in turn, so at least one of them is not the leader.
func TestConsoleEdit_LosesNoConcurrentWriteInACluster(t *testing.T) {
	t.Parallel()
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
	first := startConsole(t, config.ConsoleWrite, member(""))
	second := startConsole(t, config.ConsoleWrite, member(first.node.PeerAddr()))
	first.withRules("clerk", "~h* db=2 +@read +@write +select")
	suite.EventuallySucceeds(t, func() error {
		return openRedis(t, &redis.Options{Addr: second.node.Addr(), Username: "clerk", Password: "clerk"}).
			Info(t.Context(), "server").Err()
	})
	other := first.otherClient(2)
	other.HSet(t.Context(), "h", "quiet", 0, "shared", 0)

	var increments atomic.Int64
	var stop atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; !stop.Load(); i++ {
			field := []string{"shared", "busy", "busy", "busy"}[i%4]
			if err := other.HIncrBy(t.Context(), "h", field, 1).Err(); err != nil {
				t.Errorf("HINCRBY failed: %v", err)
			} else if field == "shared" {
				increments.Add(1)
			}
		}
	})
	for i := range 20 {
		clerk := []*browser{first, second}[i%2].as("clerk")
		if got := clerk.edit(2, changeField("h", "quiet", strconv.Itoa(i), strconv.Itoa(i+1))); got.Status != "done" {
			t.Errorf("editing a field that nobody else writes: %+v, want done", got)
		}
		old, _ := other.HGet(t.Context(), "h", "shared").Int()
		switch got := clerk.edit(2, changeField("h", "shared", strconv.Itoa(old), strconv.Itoa(old+1))); got.Status {
		case console.EditDone:
			increments.Add(1)
		case console.EditConflict:
		default:
			t.Errorf("editing the shared field: %+v, want done or a conflict", got)
		}
	}
	stop.Store(true)
	writer.Wait()

	// With eight partitions, some of these renames cross from one to another.
	key := "h"
	for i := range 6 {
		rename := console.Edit{Action: "rename", Key: []byte(key), Type: "hash", NewKey: fmt.Append(nil, "h", i)}
		if got := []*browser{first, second}[i%2].as("clerk").edit(2, rename); got.Status != console.EditDone {
			t.Fatalf("renaming %s: %+v, want done", key, got)
		}
		key = string(rename.NewKey)
	}
	if got, err := other.HGet(t.Context(), key, "shared").Int64(); got != increments.Load() {
		t.Errorf("the shared field is %d (error: %v), want %d", got, err, increments.Load())
	}
}

func TestConsole_LargeValueIsClippedAndCanBeRemoved(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.otherClient(0).HSet(t.Context(), "h", "photo", strings.Repeat("x", 5_000_000))
	request := json.RawMessage(pipeline(0, "HGET h photo"))
	excerpt := post[struct{ Replies []console.Excerpt }](b, "/console/pipeline", request).Replies[0]
	if excerpt.Size != 5_000_000 || string(excerpt.Start) != strings.Repeat("x", 16<<10) {
		t.Fatalf("the excerpt has %d of %d bytes, want 16 KiB of 5000000", len(excerpt.Start), excerpt.Size)
	}
	remove := console.Edit{Action: "remove", Key: []byte("h"), Type: "hash", Element: []byte("photo")}
	remove.Shown = &console.Excerpt{Start: excerpt.Start, Size: excerpt.Size - 1}
	b.wantEdit(remove, console.EditConflict, "has changed")
	remove.Shown = &excerpt
	b.wantEdit(remove, console.EditDone, "")
	b.wantReply("EXISTS h", "(integer) 0")
}

func TestConsole_SearchListsTheEmptyName(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run(`SET "" v`)
	// The page would decode null as the name of another key.
	if got := b.want(200, "POST", "/console/keys", "{}"); !strings.Contains(got, `"key":""`) {
		t.Errorf("the search returned %s, want a key with an empty name", got)
	}
}

func TestConsole_ExactNameIsFoundWithoutScanning(t *testing.T) {
	b := startConsole(t, config.ConsoleWrite)
	b.run("MSET cart[1] v cart1 v")
	type reply struct {
		Exact, Keys []console.Key
		NoScan      string
	}
	request := map[string]any{"pattern": "nothing*", "names": [][]byte{[]byte("cart[1]"), []byte("missing")}}
	got := post[reply](b, "/console/keys", request)
	if len(got.Exact) != 1 || got.Exact[0].Name != "cart[1]" || !got.Exact[0].Deletable {
		t.Errorf("the search returned %+v, want the deletable key cart[1]", got)
	}
	got = post[reply](b.withRules("looker", "~* +type"), "/console/keys", request)
	if len(got.Exact) != 1 || got.Exact[0].Deletable || got.Exact[0].KnowsTTL || got.NoScan == "" {
		t.Errorf("a user with only TYPE found %+v, want the key alone, and a note about SCAN", got)
	}
	got = post[reply](b.withRules("lister", "~* +scan"), "/console/keys", map[string]any{})
	if len(got.Keys) != 2 || got.Keys[0].Type != "" {
		t.Errorf("a user with only SCAN found %+v, want two keys of unknown type", got)
	}
}
