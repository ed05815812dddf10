package forward_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/types"
)

func commandsOf(lines ...string) (commands []request.Command) {
	for _, line := range lines {
		args := resp.Args(strings.Fields(line)...)
		spec, _ := types.Table().Resolve(args)
		commands = append(commands, request.Command{Spec: spec, Args: args})
	}
	return commands
}

func drawCall(t *rapid.T, users *auth.Users) *forward.Call {
	c := &forward.Call{Form: forward.Form(rapid.IntRange(0, 3).Draw(t, "form")), Proto: rapid.IntRange(2, 3).Draw(t, "proto")}
	c.Caller = forward.Caller{Database: rapid.IntRange(0, 15).Draw(t, "database"), NoTouch: rapid.Bool().Draw(t, "no touch")}
	c.Options = forward.Options{AsJob: rapid.Bool().Draw(t, "job"), Timeout: time.Second, Key: forward.Key{Sequence: 7},
		After: forward.Predecessor{Sequence: 6, Partition: 3}, Level: wire.Consistency(rapid.IntRange(0, 2).Draw(t, "level"))}
	if rapid.Bool().Draw(t, "restricted") {
		c.Caller.User, _ = users.Delegated("shop", resp.Args("~shop:* -@all +eval"))
		c.Caller.Address = "10.0.0.7:50112"
	}
	if c.Form == forward.Single {
		c.Add(nil, commandsOf("EVAL return 1 a"))
		return c
	}
	c.Add([]request.Check{{Key: []byte("watched"), Version: 5}}[:rapid.IntRange(0, 1).Draw(t, "checks")], nil)
	// Adding commands one at a time moves the body, which the earlier commands must survive.
	lines := []string{"GET a", "SET exec " + strings.Repeat("v", 500), "MSET a 1 b 2", "EVAL return 0"}
	for _, line := range rapid.SliceOfN(rapid.SampledFrom(lines), 1, 20).Draw(t, "commands") {
		c.Add(nil, commandsOf(line))
	}
	return c
}

// describe returns the parts of a request that every format must preserve.
func describe(r *request.Request) string {
	text := fmt.Sprint(r.Form, r.Bundled, r.Checks, r.Options, r.Level, r.Permissions().Delegation())
	if r.OnBehalfOf != nil {
		text += fmt.Sprint(*r.OnBehalfOf)
	}
	for _, cmd := range r.Commands {
		text += fmt.Sprintf(" %s %q", cmd.Spec.Name, cmd.Args)
	}
	return text
}

// The engine must not be able to tell how a call has reached it.
func TestCall_BecomesTheSameRequestLocallyAndRemotely(t *testing.T) {
	users := auth.NewUsers(types.Table(), false)
	decoder := forward.Decoder{Commands: types.Table(), Users: users}
	property.Check(t, func(t *rapid.T) {
		c := drawCall(t, users)
		var header wire.Request
		c.SetHeader(&header)
		var local, remote request.Request
		c.Fill(&local, &header)

		remote.SetFrame(&header)
		proto, err := decoder.Decode(&remote, bytes.Clone(c.Encode()))
		defer decoder.Release()
		if err != nil || proto != c.Proto || describe(&remote) != describe(&local) {
			t.Fatalf("decoded %s with RESP%d, %v; want %s", describe(&remote), proto, err, describe(&local))
		}
		if remote.Database != c.Caller.Database || remote.NoTouch != c.Caller.NoTouch {
			t.Fatalf("decoded database %d and no-touch %v, want %+v", remote.Database, remote.NoTouch, c.Caller)
		}
	})
}

func TestCall_NeedsNoAllocationsOnceItsMemoryIsWarm(t *testing.T) {
	commands := commandsOf("SET a 1", "GET b")
	decoder := forward.Decoder{Commands: types.Table()}
	var c forward.Call
	var r request.Request
	allocations := testing.AllocsPerRun(100, func() {
		c.Form = forward.Bundle
		c.Proto = 2
		c.Add(nil, commands)
		if _, err := decoder.Decode(&r, c.Encode()); err != nil {
			t.Fatal(err)
		}
		decoder.Release()
		c.Reset()
	})
	if allocations != 0 {
		t.Errorf("encoding and decoding a call took %v allocations, want 0", allocations)
	}
}

func FuzzDecode(f *testing.F) {
	c := forward.Call{Form: forward.Transaction, Proto: 2, ReadID: 1, Caller: forward.Caller{User: auth.Everybody()}}
	c.Add([]request.Check{{Key: []byte("a")}}, commandsOf("SET a 1", "GET b"))
	body := c.Encode()
	for n := range len(body) + 1 {
		f.Add(bytes.Clone(body[:n]))
	}
	decoder := forward.Decoder{Commands: types.Table(), Users: auth.NewUsers(types.Table(), false)}
	f.Fuzz(func(t *testing.T, data []byte) {
		var r request.Request
		_, err := decoder.Decode(&r, data)
		defer decoder.Release()
		if isPrefix := len(data) < len(body) && bytes.HasPrefix(body, data); isPrefix && err == nil {
			t.Errorf("Decode accepted a body that was truncated to %d bytes", len(data))
		}
		if items := forward.CountItems(data); items > len(data) {
			t.Errorf("CountItems = %d for a body of %d bytes", items, len(data))
		}
	})
}

// A version check reveals whether a key has changed, so the sender must be allowed to see the key.
func TestDecoder_DeniesAVersionCheckOfAKeyThatTheSenderMayNotSee(t *testing.T) {
	users := auth.NewUsers(types.Table(), false)
	sender, _ := users.Delegated("shop", resp.Args("~shop:* +@all"))
	decoder := forward.Decoder{Commands: types.Table(), Users: users}
	for key, wantDenial := range map[string]bool{"shop:1": false, "payroll": true} {
		c := forward.Call{Form: forward.Transaction, Proto: 2}
		c.Add([]request.Check{{Key: []byte(key), Version: 5}}, commandsOf("GET shop:1"))
		var r request.Request
		r.User = sender
		_, err := decoder.Decode(&r, c.Encode())
		if _, isDenied := err.(*auth.Denial); isDenied != wantDenial {
			t.Errorf("a check of %s returned %v; want a denial: %v", key, err, wantDenial)
		}
	}
}
