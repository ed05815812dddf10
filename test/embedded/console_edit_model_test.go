//go:build integration || long

package embedded

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/console"
)

// This file checks random console edits against a model. In each round, the user looks at a key,
// another client may change it, and the user then submits an edit that is based on the earlier view.
// Names and values come from small sets, so that they often collide.

const modelDatabase, jsonType = 2, "ReJSON-RL"

var modelTypes = []string{"string", jsonType, "hash", "list", "set", "zset", "stream"}

// modelKey is the content of a key. A string or document has one item. The zero value is a missing key.
type modelKey struct {
	kind   string
	items  []modelItem
	expiry int64 // in Unix milliseconds, or 0
}

type modelItem struct {
	name, value string // a list's items have no names, and a set's have no values
	expiry      int64
}

func (k modelKey) isText() bool { return k.kind == "string" || k.kind == jsonType }

// element returns the name by which the page refers to the item at index i.
func (k modelKey) element(i int) string {
	if k.kind == "list" {
		return strconv.Itoa(i)
	}
	return k.items[i].name
}

// find returns the index of an element, or -1.
func (k modelKey) find(element string) int {
	for i := range k.items {
		if k.element(i) == element {
			return i
		}
	}
	return -1
}

// normalized returns the key in a form that can be compared. New stream IDs are unpredictable, and
// consist of more than one digit before the dash.
func (k modelKey) normalized() string {
	items := slices.Clone(k.items)
	if k.kind == "stream" && len(items) > 0 && len(items[len(items)-1].name) != len("1-0") {
		items[len(items)-1].name = "new"
	}
	if k.kind != "list" {
		slices.SortFunc(items, func(a, b modelItem) int { return cmp.Compare(a.name, b.name) })
	}
	text := fmt.Sprintf("%s expiring at %d:", k.kind, k.expiry)
	for _, item := range items {
		text += fmt.Sprintf(" %q=%q expiring at %d,", item.name, item.value, item.expiry)
	}
	return text
}

type editModel struct {
	t      *testing.T
	random *rand.Rand
	other  *redis.Client
}

func (m *editModel) pick(choices ...string) string { return choices[m.random.IntN(len(choices))] }

func (m *editModel) randomExpiry() int64 { return int64(m.random.IntN(3)) * 4_000_000_000_000 }

func (m *editModel) randomItem(kind string) (item modelItem) {
	item.value = m.pick("", "1", "12", "a\r\nb", "\x00\xff", "$key")
	switch kind {
	case jsonType:
		item.value = m.pick("1", `{"a":[1]}`, `"é"`)
	case "hash":
		item.name = m.pick("", "a", "b\n")
		item.expiry = m.randomExpiry()
	case "set":
		item = modelItem{name: item.value}
	case "zset":
		item = modelItem{name: item.value, value: m.pick("1", "1.5", "-3")}
	case "stream":
		item.name = m.pick("1-0", "2-0", "3-0")
	}
	return item
}

// mutate returns a copy of k with one random change.
func (m *editModel) mutate(k modelKey) modelKey {
	k.items = slices.Clone(k.items)
	item := m.randomItem(k.kind)
	switch i := m.random.IntN(len(k.items)); m.pick("delete", "retype", "expire", "write", "write", "remove") {
	case "delete":
		return modelKey{}
	case "retype":
		return m.randomKey()
	case "expire":
		k.expiry = m.randomExpiry()
	case "remove":
		if k.items = slices.Delete(k.items, i, i+1); len(k.items) == 0 {
			return modelKey{}
		}
	default:
		k = k.with(item)
	}
	return k
}

// with returns k with an item that replaces any other item of that name.
func (k modelKey) with(item modelItem) modelKey {
	if k.kind == "list" {
		k.items = slices.Insert(k.items, 0, item)
		return k
	}
	k.items = append(slices.DeleteFunc(k.items, func(old modelItem) bool { return old.name == item.name }), item)
	slices.SortFunc(k.items, func(a, b modelItem) int { return cmp.Compare(a.name, b.name) })
	return k
}

func (m *editModel) randomKey() modelKey {
	k := modelKey{kind: m.pick(modelTypes...), expiry: m.randomExpiry()}
	for range 1 + m.random.IntN(4) {
		k = k.with(m.randomItem(k.kind))
	}
	return k
}

func (m *editModel) do(args ...any) *redis.Cmd {
	cmd := m.other.Do(m.t.Context(), args...)
	if cmd.Err() != nil {
		m.t.Fatalf("%q failed: %v", args, cmd.Err())
	}
	return cmd
}

// store makes the server's key equal to k.
func (m *editModel) store(key string, k modelKey) {
	m.do("DEL", key)
	for _, item := range k.items {
		m.do(map[string][]any{
			"string": {"SET", key, item.value},
			jsonType: {"JSON.SET", key, "$", item.value},
			"hash":   {"HSET", key, item.name, item.value},
			"list":   {"RPUSH", key, item.value},
			"set":    {"SADD", key, item.name},
			"zset":   {"ZADD", key, item.value, item.name},
			"stream": {"XADD", key, item.name, "field", item.value},
		}[k.kind]...)
		if item.expiry != 0 {
			m.do("HPEXPIREAT", key, item.expiry, "FIELDS", 1, item.name)
		}
	}
	if k.expiry != 0 {
		m.do("PEXPIREAT", key, k.expiry)
	}
}

// load reads a key from the server.
func (m *editModel) load(key string) (k modelKey) {
	ctx := m.t.Context()
	add := func(name, value string, expiry int64) { k.items = append(k.items, modelItem{name, value, expiry}) }
	k.expiry = max(m.do("PEXPIRETIME", key).Val().(int64), 0)
	switch k.kind = m.other.Type(ctx, key).Val(); k.kind {
	case "none":
		return modelKey{}
	case "string":
		add("", m.other.Get(ctx, key).Val(), 0)
	case jsonType:
		add("", m.do("JSON.GET", key).Val().(string), 0)
	case "hash":
		for field, value := range m.other.HGetAll(ctx, key).Val() {
			add(field, value, max(m.other.HPExpireTime(ctx, key, field).Val()[0], 0))
		}
	case "list":
		for _, value := range m.other.LRange(ctx, key, 0, -1).Val() {
			add("", value, 0)
		}
	case "set":
		for _, member := range m.other.SMembers(ctx, key).Val() {
			add(member, "", 0)
		}
	case "zset":
		for _, z := range m.other.ZRangeWithScores(ctx, key, 0, -1).Val() {
			add(z.Member.(string), fmt.Sprint(z.Score), 0)
		}
	case "stream":
		for _, entry := range m.other.XRange(ctx, key, "-", "+").Val() {
			add(entry.ID, entry.Values["field"].(string), 0)
		}
	}
	return k
}

// randomEdit returns an edit that the page could send while it shows view as the key "k".
func (m *editModel) randomEdit(view modelKey) console.Edit {
	actions := []string{"create", "expire", "rename", "delete"}
	switch {
	case view.isText():
		actions = append(actions, "set", "set")
	case view.kind == "set" || view.kind == "stream":
		actions = append(actions, "add", "remove")
	default:
		actions = append(actions, "add", "remove", "change")
	}
	item := m.randomItem(view.kind)
	e := console.Edit{Action: m.pick(actions...), Key: []byte("k"), Type: view.kind, Value: []byte(item.value)}
	i := m.random.IntN(len(view.items))
	e.Shown = shown(view.items[i].value)
	switch {
	case e.Action == "change" || e.Action == "remove":
		e.Element = []byte(view.element(i))
	case e.Action == "rename":
		e.NewKey = []byte(m.pick("free", "free", "taken"))
	case view.kind == "stream":
		e.Element = []byte("field")
	default:
		e.Element = []byte(item.name)
	}
	if e.Action == "expire" || (e.Action == "set" && m.random.IntN(2) == 0) {
		e.TTL = new(m.pick("", "1000"))
		e.ShownExpiry = new(cmp.Or(view.expiry, -1))
	}
	return e
}

// predict returns the key after an edit, and whether the edit succeeds. It leaves out a new TTL.
func predict(k modelKey, e console.Edit) (modelKey, bool) {
	k.items = slices.Clone(k.items)
	if e.Action == "create" && k.kind == "" {
		k.kind = e.Type
	} else if e.Action == "create" || k.kind != e.Type || (e.TTL != nil && *e.ShownExpiry != cmp.Or(k.expiry, -1)) {
		return k, false
	}
	i := k.find(string(e.Element))
	ignoresValue := k.kind == "set" || k.kind == "stream"
	isAsShown := i >= 0 && (ignoresValue || k.items[i].value == string(e.Shown.Start))
	switch e.Action {
	case "create", "add":
		item := modelItem{name: string(e.Element), value: string(e.Value)}
		k.items = append(k.items, item)
		return k, i < 0
	case "set", "change":
		if isAsShown {
			k.items[i].value = string(e.Value)
		}
		return k, isAsShown
	case "remove":
		if !isAsShown {
			return k, false
		}
		if k.items = slices.Delete(k.items, i, i+1); len(k.items) == 0 && k.kind != "stream" {
			k = modelKey{}
		}
	case "delete":
		return modelKey{}, isAsShown || !k.isText()
	case "rename":
		return k, string(e.NewKey) == "free"
	}
	return k, true
}

func TestConsoleEdit_AgreesWithAModel(t *testing.T) {
	const seed, rounds = 1, 900 // within the console's rate limit
	b := startConsole(t, config.ConsoleWrite)
	clerk := b.withRules("clerk", "~* +@read +@write +select")
	m := &editModel{t: t, random: rand.New(rand.NewPCG(seed, 0)), other: b.otherClient(modelDatabase)}
	m.do("SET", "taken", "v")
	covered := map[string]bool{}
	for round := range rounds {
		view := m.randomKey()
		current := view
		if m.random.IntN(3) > 0 {
			current = m.mutate(view)
		}
		e := m.randomEdit(view)
		if e.Action == "create" && m.random.IntN(2) == 0 {
			current = modelKey{}
		}
		m.store("k", current)

		want, succeeds := predict(current, e)
		wantStatus := console.EditDone
		if !succeeds {
			want = current
			wantStatus = console.EditConflict
		}
		before := time.Now()
		outcome := clerk.edit(modelDatabase, e)
		got := m.load("k")
		switch {
		case succeeds && e.Action == "rename" && got.kind == "":
			got = m.load("free")
			m.do("DEL", "free")
		case succeeds && e.TTL != nil && *e.TTL == "":
			want.expiry = 0
		case succeeds && e.TTL != nil:
			// Accept any expiry between these two times.
			earliest := before.Add(999 * time.Second).UnixMilli()
			latest := time.Now().Add(1001 * time.Second).UnixMilli()
			want.expiry = min(max(got.expiry, earliest), latest)
		}
		if outcome.Status != wantStatus || got.normalized() != want.normalized() {
			t.Fatalf("seed %d, round %d: %s of element %q to %q\nshown:  %s\nstored: %s\ngot %+v: %s\nwant %s: %s",
				seed, round, e.Action, e.Element, e.Value, view.normalized(), current.normalized(),
				outcome, got.normalized(), wantStatus, want.normalized())
		}
		covered[e.Type+" "+e.Action+" "+wantStatus] = true
	}
	// There are 43 combinations of a type and an action, and each can succeed or conflict.
	if len(covered) < 80 {
		t.Errorf("the test covered %d combinations of type, action and outcome, want at least 80", len(covered))
	}
}
