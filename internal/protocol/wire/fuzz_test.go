package wire

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"runtime"
	"testing"
)

// This file fuzzes the native protocol's decoders, which parse untrusted input from the network.
// Every target runs under an allocation limit, so that a forged length or count cannot make a
// decoder allocate a large amount of memory.

// addSeedVectors adds all of the published test vectors, both valid and invalid, to a fuzz target's
// seed corpus.
func addSeedVectors(f *testing.F) {
	var vectors []vector
	readVectors(f, "vectors.json", &vectors)
	for _, v := range vectors {
		data, _ := hex.DecodeString(v.Hex)
		f.Add(data)
	}
	var rejections []rejection
	readVectors(f, "refusals.json", &rejections)
	for _, v := range rejections {
		data, _ := hex.DecodeString(v.Hex)
		f.Add(data)
	}
}

// checkAllocLimit fails the test if fn allocates more than limit bytes. It measures the whole
// process, so other goroutines add a little noise. Fuzzing workers do not affect each other,
// because they run in separate processes.
func checkAllocLimit(t *testing.T, limit uint64, fn func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > limit {
		t.Fatalf("allocated %d bytes, want at most %d", got, limit)
	}
}

// allocSlack is the allowance for memory that the runtime and the fuzzer allocate during a
// measurement.
const allocSlack = 256 << 10

// FuzzParseFrame checks that each of ParseFrame's three possible results (an error, an incomplete
// frame or a complete frame) is consistent with its input.
func FuzzParseFrame(f *testing.F) {
	addSeedVectors(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		checkAllocLimit(t, allocSlack, func() {
			const limit = 1 << 16
			frame, n, err := ParseFrame(data, limit)
			switch {
			case err != nil:
				if n != 0 || frame != nil {
					t.Fatalf("ParseFrame = %x, %d, %v, want no frame with an error", frame, n, err)
				}
			case n == 0:
				// FrameSize returns 0 if even the length prefix is incomplete.
				if want := FrameSize(data); want != 0 && want <= uint64(len(data)) {
					t.Fatalf("ParseFrame reported an incomplete frame, but all %d bytes are present", want)
				}
			default:
				if n != len(frame)+lengthSize || n > len(data) || len(frame) > limit || len(frame) < HeaderSize {
					t.Fatalf("ParseFrame returned a %d-byte frame and consumed %d of %d bytes, want "+
						"consistent sizes within the limits", len(frame), n, len(data))
				}
			}
		})
	})
}

// walkRequest decodes a request frame and its body, including all items and arguments. It returns
// the number of items that it decoded.
func walkRequest(frame []byte, lim *Limits) (decoded int, err error) {
	var r Request
	if err := r.Decode(frame); err != nil {
		return 0, err
	}
	switch r.Op {
	case OpGetBatch:
		var keys Keys
		if err := keys.Decode(r.Body, lim); err != nil {
			return 0, err
		}
		for {
			if _, ok, err := keys.Next(lim); !ok {
				return decoded, err
			}
			decoded++
		}
	case OpWriteBatch:
		var items WriteItems
		if err := items.Decode(r.Body, lim); err != nil {
			return 0, err
		}
		var item WriteItem
		for {
			if ok, err := items.Next(&item); !ok {
				return decoded, err
			}
			if err := walkBody(item.Op, item.OpFlags, item.Body, lim); err != nil {
				return decoded, err
			}
			decoded++
		}
	case OpHistory:
		return 1, new(HistoryBody).Decode(r.Body)
	case OpBackup:
		var b BackupBody
		if err := b.Decode(r.OpFlags, r.Body); err != nil {
			return 0, err
		}
		return 1, nil
	case OpPublish:
		var p PublishBody
		if err := p.Decode(r.Body, lim); err != nil {
			return 0, err
		}
		if again := AppendPublish(nil, p.Channel, p.Message); !bytes.Equal(again, r.Body) {
			return 0, fmt.Errorf("re-encoded PUBLISH body = %x, want %x", again, r.Body)
		}
		return 1, nil
	case OpCommand:
		var args CommandArgs
		if err := args.Decode(r.Body); err != nil {
			return 0, err
		}
		for {
			if _, ok, err := args.Next(); !ok {
				return decoded, err
			}
			decoded++
		}
	}
	return 1, walkBody(r.Op, r.OpFlags, r.Body, lim)
}

// walkBody decodes the body of a request or batch item. For operations that have no decoder of
// their own, it treats the whole body as a key.
func walkBody(op Op, flags uint8, body []byte, lim *Limits) error {
	switch op {
	case OpPut:
		var p PutBody
		return p.Decode(flags, body, lim)
	case OpDelete:
		var d DeleteBody
		return d.Decode(flags, body, lim)
	case OpIncrement:
		var i IncrementBody
		return i.Decode(flags, body, lim)
	case OpExpire:
		var e ExpireBody
		return e.Decode(flags, body, lim)
	case OpScan:
		var s ScanBody
		return s.Decode(body, lim)
	}
	return CheckKey(body, lim)
}

// FuzzRequest checks that decoding an arbitrary request does not panic or allocate excessively,
// that errors carry a specific status, and that valid requests round-trip.
func FuzzRequest(f *testing.F) {
	addSeedVectors(f)
	lim := DefaultLimits()
	f.Fuzz(func(t *testing.T, data []byte) {
		checkAllocLimit(t, allocSlack, func() {
			frame, n, err := ParseFrame(data, lim.MaxFrame)
			if err != nil || n == 0 {
				return
			}
			decoded, err := walkRequest(frame, &lim)
			if decoded > len(data) {
				t.Fatalf("decoded %d items from %d bytes, want at most one item per byte", decoded, len(data))
			}
			if err != nil {
				if s := StatusOf(err); s == OK || s == Internal {
					t.Fatalf("decoding failed with status %v (%v), want a specific error status", s, err)
				}
				return
			}
			// A request that decodes successfully must re-encode to the same bytes.
			var r Request
			r.Decode(frame)
			if key := KeyOf(r.Op, r.OpFlags, r.Body); len(key) > len(r.Body) {
				t.Fatalf("KeyOf returned a %d-byte key, want no more than the %d-byte body", len(key), len(r.Body))
			}
			if again := r.Append(nil); string(again) != string(data[:n]) {
				t.Fatalf("re-encoded request = %x, want %x", again, data[:n])
			}
		})
	})
}

// FuzzResponse checks that valid replies round-trip, and that none of the reply body decoders
// panics or allocates excessively on arbitrary input.
func FuzzResponse(f *testing.F) {
	addSeedVectors(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		checkAllocLimit(t, allocSlack, func() {
			frame, n, err := ParseFrame(data, 1<<20)
			if err != nil || n == 0 {
				return
			}
			var r Response
			if r.Decode(frame) != nil {
				return
			}
			// Two kinds of frame cannot be re-encoded exactly. Decode may discard the body of a
			// frame that is not a reply, and it ignores the padding byte of a receipt, which Append
			// always writes as 0.
			if again := r.Append(nil); r.Kind == KindReply && r.Flags&ReplyReceipt == 0 && string(again) != string(data[:n]) {
				t.Fatalf("re-encoded reply = %x, want %x", again, data[:n])
			}
			// A reply does not identify its operation, so try the body with each decoder in turn.
			var piece BackupPiece
			if piece.Decode(r.Body) == nil && string(append(piece.AppendHeader(nil), piece.Data...)) != string(r.Body) {
				t.Fatalf("BackupPiece %+v does not re-encode to the original body %x", piece, r.Body)
			}
			var items ItemResults
			if items.Decode(r.Body) == nil {
				var item ItemResult
				for ok, _ := items.Next(&item); ok; ok, _ = items.Next(&item) {
				}
			}
			for _, flags := range []uint8{0, ScanKeysOnly} {
				var page ScanPage
				if page.Decode(flags, r.Body) == nil {
					var e ScanEntry
					for ok, _ := page.Next(&e); ok; ok, _ = page.Next(&e) {
					}
				}
			}
			var meta EntryMeta
			meta.Decode(r.Body)
			DecodeInt(r.Body)
			DecodeOld(r.Body)
		})
	})
}

// FuzzTopology checks that every topology that decodes successfully round-trips.
func FuzzTopology(f *testing.F) {
	topology := Topology{Epoch: 1, ClusterID: "c", Nodes: []TopologyNode{{ID: "n", Address: "a:1"}},
		Partitions: []TopologyPartition{{Leader: 0, Replicas: []uint16{0}}, {Leader: NoLeader}}}
	f.Add(topology.Append(nil))
	// The second seed sets fields in the optional sections at the end of a topology.
	topology.Nodes[0].State = StateDraining
	topology.Partitions[0].Term = 7
	f.Add(topology.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		// Decoding expands the input. A node needs 56 bytes of memory for as few as 6 bytes on the
		// wire, and a partition needs 40 bytes for as few as 3.
		checkAllocLimit(t, allocSlack+uint64(len(data))*16, func() {
			var got Topology
			if got.Decode(data) != nil {
				return
			}
			var again Topology
			if err := again.Decode(got.Append(nil)); err != nil || !reflect.DeepEqual(again, got) {
				t.Fatalf("Topology round trip = %+v, %v, want %+v", again, err, got)
			}
		})
	})
}

// FuzzHello checks the messages that open a connection. It tries to decode each payload as both a
// client hello and a server hello, and checks that it round-trips if it is valid.
func FuzzHello(f *testing.F) {
	addSeedVectors(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		checkAllocLimit(t, allocSlack, func() {
			payload, n, err := ParseHello(data)
			if err != nil || n == 0 {
				return
			}
			if n > HelloPreamble+MaxHello {
				t.Fatalf("ParseHello consumed %d bytes, want at most %d", n, HelloPreamble+MaxHello)
			}
			var c ClientHello
			if c.Decode(payload) == nil {
				var again ClientHello
				p, _, err := ParseHello(c.Append(nil))
				if err != nil || again.Decode(p) != nil || again != c {
					t.Fatalf("ClientHello round trip = %+v, %v, want %+v", again, err, c)
				}
			}
			var s ServerHello
			if s.Decode(payload) == nil {
				var again ServerHello
				p, _, err := ParseHello(s.Append(nil))
				if err != nil || again.Decode(p) != nil || again != s {
					t.Fatalf("ServerHello round trip = %+v, %v, want %+v", again, err, s)
				}
			}
		})
	})
}
