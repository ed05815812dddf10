package engine_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// In the native protocol, VegaDB's binary alternative to RESP, GET, GETBATCH and SCAN return only
// string values. This file tests how they treat a key of another type, whose internal encoding must
// never reach a client. c.Call(op, flags, body) sends one request and returns its reply, and
// h.Preload(key, size) stores a string of the given size.

// putNonString stores a hash with version 7 directly in the table, bypassing the log. The bytes
// "packed" take the place of its encoded contents.
func putNonString(h *harness.Harness, key string) {
	p := h.Engine.Partition([]byte(key))
	hash := p.Table.Hash([]byte(key))
	stripe := p.Table.Stripe(hash)
	stripe.Lock()
	defer stripe.Unlock()
	stripe.Put(hash, []byte(key), []byte("packed"), store.Meta{Version: 7, Kind: 1})
}

func TestNative_ReadsRejectNonStringValues(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.ConnectNative()
	h.Preload("text", 3)
	putNonString(h, "other")
	if r := c.Call(wire.OpGet, 0, []byte("other")); r.Status != wire.WrongType ||
		strings.Contains(string(r.Body), "packed") {
		t.Errorf("GET of a non-string key returned %+v, want WRONG_TYPE without the value", r)
	}
	if r := c.Call(wire.OpGet, wire.GetNoValue|wire.GetMeta, []byte("other")); r.Status != wire.OK || r.Version != 7 {
		t.Errorf("metadata-only GET of a non-string key returned %+v, want OK with version 7", r)
	}
	var items wire.ItemResults
	if err := items.Decode(c.Call(wire.OpGetBatch, 0, harness.KeysBody("other", "text")).Body); err != nil {
		t.Fatal(err)
	}
	for _, want := range []wire.Status{wire.WrongType, wire.OK} {
		var item wire.ItemResult
		if ok, err := items.Next(&item); !ok || err != nil || item.Status != want {
			t.Errorf("GETBATCH item = %+v with error %v, want status %v", item, err, want)
		}
	}
	// The arguments of AppendScan after the buffer are the cursor, the page size and a key prefix.
	if r := c.Call(wire.OpScan, 0, wire.AppendScan(nil, 0, 100, "")); r.Status != wire.WrongType {
		t.Errorf("SCAN that includes a non-string key returned %+v, want WRONG_TYPE", r)
	}
	if r := c.Call(wire.OpScan, 0, wire.AppendScan(nil, 0, 100, "te")); r.Status != wire.OK {
		t.Errorf("SCAN with a prefix that matches only strings returned %+v, want OK", r)
	}
	if r := c.Call(wire.OpScan, wire.ScanKeysOnly, wire.AppendScan(nil, 0, 100, "")); r.Status != wire.OK ||
		!strings.Contains(string(r.Body), "other") {
		t.Errorf("keys-only SCAN returned %+v, want OK with the non-string key included", r)
	}
	// A scan that is filtered by type returns only the key of that type. There is no list.
	for kind, want := range map[uint8]string{store.KindString: "text", store.KindHash: "other", store.KindList: ""} {
		r := c.Call(wire.OpScan, wire.ScanKeysOnly|wire.ScanOfKind(kind), wire.AppendScan(nil, 0, 100, ""))
		for _, key := range []string{"text", "other"} {
			if strings.Contains(string(r.Body), key) != (key == want) {
				t.Errorf("SCAN for kind %d returned %+v, want only the key %q", kind, r, want)
			}
		}
	}
}

// A WRONG_TYPE error reveals something about a key, so a replica may return it only after a read
// barrier has confirmed that the replica is up to date. p is a fake Raft on which the barrier stays
// pending until p.Grant completes it, either successfully or with the given error.
func TestNative_TypeErrorRequiresAReadBarrier(t *testing.T) {
	h, p := harness.NewWithPeer(t, harness.Options{})
	c := h.ConnectNative()
	key := h.KeyIn(0)
	putNonString(h, key)
	for name, req := range map[string]wire.Request{"GET": {Op: wire.OpGet, Body: []byte(key)},
		"SCAN": {Op: wire.OpScan, Body: wire.AppendScan(nil, 0, 100, "")}} {
		for barrierErr, want := range map[error]wire.Status{nil: wire.WrongType,
			error(&partition.NotLeaderError{Partition: 0, Addr: "10.0.0.2:7000"}): wire.NotLeader} {
			c.TryRequest(req)
			p.Grant(0, barrierErr)
			c.Poll()
			if r := c.One(c.Frames()); r.Status != want {
				t.Errorf("%s with barrier result %v returned %+v, want status %v", name, barrierErr, r, want)
			}
		}
	}
}
