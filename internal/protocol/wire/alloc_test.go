package wire

import "testing"

// This file checks that encoding and decoding common messages of the native (binary) protocol does
// not allocate, and benchmarks the same code paths.
//
// All encoders append to a buffer that the caller supplies. Lengths and counts precede the data
// that they describe, so a Begin function or AppendHeader leaves space for them, and the matching
// Finish function fills them in later. The second argument of a Finish function is the offset at
// which its frame or body starts, and the third, if any, is the number of items. AppendSized
// appends a length-prefixed string. The decoders return slices of their input instead of copies.

// hotPath encodes and decodes the most common messages: GET, PUT and COMMAND requests, and value,
// error, redirect and batch replies. It returns a checksum of the decoded fields, or -1 if decoding
// fails.
func hotPath(buf []byte, lim *Limits) int {
	buf = buf[:0]
	// Encode a GET, and then a PUT with a TTL of 1000 ms that requires version 41.
	get := Request{Op: OpGet, ID: 1}
	start := len(buf)
	buf = append(get.AppendHeader(buf), "greeting"...)
	FinishFrame(buf, start)
	put := Request{Op: OpPut, OpFlags: WriteTTL | WriteIfVersion, ID: 2, Flags: FlagDeadline | FlagDurability | FlagSession}
	start = len(buf)
	buf = AppendPut(put.AppendHeader(buf), put.OpFlags, "greeting", "hello", 1000, 41)
	FinishFrame(buf, start)

	start = len(buf)
	command := Request{Op: OpCommand, OpFlags: CommandReads, ID: 3, Flags: FlagConsistency}
	buf = command.AppendHeader(buf)
	body := len(buf)
	// The third request is the two-argument command "GET greeting", with its reply in RESP3.
	buf = AppendSized(AppendSized(BeginCommand(buf, 3), "GET"), "greeting")
	FinishCommand(buf, body, 2)
	FinishFrame(buf, start)

	// Decode the three requests.
	sum := 0
	rest := buf
	for len(rest) > 0 {
		frame, n, err := ParseFrame(rest, lim.MaxFrame)
		var r Request
		if err != nil || r.Decode(frame) != nil {
			return -1
		}
		var p PutBody
		if r.Op == OpPut && p.Decode(r.OpFlags, r.Body, lim) != nil {
			return -1
		}
		if r.Op == OpCommand {
			var args CommandArgs
			if args.Decode(r.Body) != nil {
				return -1
			}
			for arg, ok, _ := args.Next(); ok; arg, ok, _ = args.Next() {
				sum += len(arg)
			}
		}
		sum += int(r.ID) + len(p.Value)
		rest = rest[n:]
	}

	// Reuse the buffer to encode five replies, and then decode them. The number after buf is the
	// request ID. Reply 1 carries version 42, reply 3 a retry delay of 20 ms, and reply 5 topology
	// epoch 7. Reply 4 is a batch with one item.
	buf = AppendReply(buf[:0], 1, OK, 42, []byte("hello"))
	buf = AppendReply(buf, 2, NotFound, 0, nil)
	buf = AppendErrorReply(buf, 3, Busy, 20, "log queue is full")
	buf = appendNotLeader(buf, 5, "10.0.0.1:8342", 7, "go there")
	start = len(buf)
	buf = BeginReply(buf, 4, OK, 0)
	batch := len(buf)
	buf = AppendItem(BeginBatch(buf), OK, 7, []byte("x"))
	FinishBatch(buf, batch, 1)
	FinishFrame(buf, start)
	rest = buf
	for len(rest) > 0 {
		frame, n, err := ParseFrame(rest, lim.MaxFrame)
		var r Response
		if err != nil || r.Decode(frame) != nil {
			return -1
		}
		sum += int(r.ID) + int(r.Version) + len(r.Leader)
		if r.ID == 4 {
			var items ItemResults
			var item ItemResult
			if items.Decode(r.Body) != nil {
				return -1
			}
			for ok, _ := items.Next(&item); ok; ok, _ = items.Next(&item) {
				sum += len(item.Body)
			}
		}
		rest = rest[n:]
	}
	return sum
}

func TestHotPath_DoesNotAllocate(t *testing.T) {
	lim := DefaultLimits()
	buf := make([]byte, 0, 1024)
	if hotPath(buf, &lim) < 0 {
		t.Fatal("hotPath failed to decode the messages that it encoded")
	}
	if n := testing.AllocsPerRun(100, func() { hotPath(buf, &lim) }); n != 0 {
		t.Fatalf("hotPath made %v allocations per run, want 0", n)
	}
}

func TestDecode_ErrorsDoNotAllocate(t *testing.T) {
	lim := DefaultLimits()
	n := testing.AllocsPerRun(100, func() {
		var p PutBody
		// A PUT cannot have both a relative and an absolute expiry, so Decode must fail.
		err := p.Decode(WriteTTL|WriteExpireAt, nil, &lim)
		if StatusOf(err) != InvalidArgument {
			t.Fatal(err)
		}
	})
	if n != 0 {
		t.Fatalf("rejecting an invalid PUT made %v allocations per run, want 0", n)
	}
}

func BenchmarkGetRequest(b *testing.B) {
	b.ReportAllocs()
	lim := DefaultLimits()
	buf := make([]byte, 0, 1024)
	r := Request{Op: OpGet, ID: 1}
	for b.Loop() {
		buf = append(r.AppendHeader(buf[:0]), "key:000000000001"...)
		FinishFrame(buf, 0)
		frame, _, _ := ParseFrame(buf, lim.MaxFrame)
		var got Request
		if got.Decode(frame) != nil || CheckKey(got.Body, &lim) != nil {
			b.Fatal("failed to decode the GET request")
		}
	}
}

// BenchmarkGetReply encodes and decodes a reply to request 1 that carries version 42 and a 64-byte
// value.
func BenchmarkGetReply(b *testing.B) {
	b.ReportAllocs()
	lim := DefaultLimits()
	buf := make([]byte, 0, 1024)
	value := make([]byte, 64)
	for b.Loop() {
		buf = AppendReply(buf[:0], 1, OK, 42, value)
		frame, _, _ := ParseFrame(buf, lim.MaxFrame)
		var got Response
		if got.Decode(frame) != nil {
			b.Fatal("failed to decode the GET reply")
		}
	}
}

// BenchmarkPutRequest encodes and decodes a plain PUT. The zero arguments mean that it has no
// flags, no expiry and no required version.
func BenchmarkPutRequest(b *testing.B) {
	b.ReportAllocs()
	lim := DefaultLimits()
	buf := make([]byte, 0, 1024)
	value := make([]byte, 64)
	key := []byte("key:000000000001")
	r := Request{Op: OpPut, ID: 1}
	for b.Loop() {
		buf = AppendPut(r.AppendHeader(buf[:0]), 0, key, value, 0, 0)
		FinishFrame(buf, 0)
		frame, _, _ := ParseFrame(buf, lim.MaxFrame)
		var got Request
		var p PutBody
		if got.Decode(frame) != nil || p.Decode(0, got.Body, &lim) != nil {
			b.Fatal("failed to decode the PUT request")
		}
	}
}
