package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// This file tests the native protocol's building blocks: status codes, framing, the hello
// handshake, headers and request bodies. It also checks that the tables and byte examples in
// docs/protocol.md match the code.

func TestStatusTable_IsSortedAndComplete(t *testing.T) {
	last := -1
	names := map[string]bool{}
	for _, s := range Statuses() {
		if int(s.Status) <= last {
			t.Errorf("status %s (%d) follows status %d, want ascending order", s.Name, s.Status, last)
		}
		last = int(s.Status)
		if names[s.Name] || s.Name == "" || s.Description == "" || s.RESPCode == "" {
			t.Errorf("status %+v: want a unique name, a description and a RESP code", s)
		}
		names[s.Name] = true
		if s.Status.Info() != s || s.Status.String() != s.Name {
			t.Errorf("Info() for %s = %+v, want %+v", s.Name, s.Status.Info(), s)
		}
	}
}

func TestUnknownStatus_IsTreatedAsAnUnknownOutcome(t *testing.T) {
	s := Status(999)
	if s.Name() != "STATUS_999" || s.Retry() != RetryUnknown || s.RESPCode() != "ERR" {
		t.Fatalf("Status(999).Info() = %+v, want STATUS_999, RetryUnknown and ERR", s.Info())
	}
}

// statusMarkdown returns the status table exactly as it must appear in docs/protocol.md.
func statusMarkdown() string {
	var b strings.Builder
	b.WriteString("| Number | Name | Retry | Meaning |\n| ---: | --- | --- | --- |\n")
	for _, s := range Statuses() {
		fmt.Fprintf(&b, "| %d | `%s` | %s | %s |\n", s.Status, s.Name, s.Retry, s.Description)
	}
	return b.String()
}

// opMarkdown returns the rows of the operation table exactly as they must appear in
// docs/protocol.md.
func opMarkdown() string {
	byWrites := map[bool][]string{}
	for _, op := range Ops() {
		byWrites[op.Writes()] = append(byWrites[op.Writes()], fmt.Sprintf("%d `%s`", op, op))
	}
	return fmt.Sprintf("| reads | %s |\n| may write | %s |\n",
		strings.Join(byWrites[false], ", "), strings.Join(byWrites[true], ", "))
}

func TestDocs_TablesMatchTheCode(t *testing.T) {
	page, err := os.ReadFile("../../../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range []string{statusMarkdown(), opMarkdown()} {
		if !strings.Contains(string(page), table) {
			t.Errorf("docs/protocol.md does not contain this table:\n%s", table)
		}
	}
}

// The byte-by-byte examples in docs/protocol.md must match the test vectors that they illustrate.
func TestDocs_QuoteTheVectors(t *testing.T) {
	page, err := os.ReadFile("../../../docs/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	quotes := quotedBytes(string(page))
	var vectors []vector
	readVectors(t, "vectors.json", &vectors)
	documented := map[string]bool{"client hello without credentials": true, "GET": true, "reply to GET": true,
		"PUT with TTL": true, "reply to PUT": true, "reply to GET: no entry": true}
	for _, v := range vectors {
		if documented[v.Name] && !slices.Contains(quotes, v.Hex) {
			t.Errorf("docs/protocol.md does not show the bytes of vector %q, want %s", v.Name, v.Hex)
		}
	}
}

// quotedBytes returns the hex encoding of each message shown in the page's code blocks. On each
// line, it reads words until it reaches one that is not a hex byte. A line that starts with a label
// such as "request:" begins a new message, and any other line continues the previous message.
func quotedBytes(page string) (messages []string) {
	inCode := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
			messages = append(messages, "")
			continue
		}
		words := strings.Fields(line)
		if !inCode || len(words) == 0 {
			continue
		}
		if strings.HasSuffix(words[0], ":") {
			messages = append(messages, "")
			words = words[1:]
		}
		for _, word := range words {
			if _, err := hex.DecodeString(word); err != nil || len(word) != 2 {
				break
			}
			messages[len(messages)-1] += strings.ToLower(word)
		}
	}
	return messages
}

func TestParseFrame_WaitsForTheCompleteFrame(t *testing.T) {
	whole := AppendReply(nil, 1, OK, 2, []byte("value"))
	for i := range whole {
		frame, n, err := ParseFrame(whole[:i], 1<<20)
		if frame != nil || n != 0 || err != nil {
			t.Fatalf("ParseFrame on %d of %d bytes = %x, %d, %v, want an incomplete frame",
				i, len(whole), frame, n, err)
		}
	}
	// The 4-byte length prefix alone determines the size of the frame.
	if got := FrameSize(whole[:4]); got != uint64(len(whole)) {
		t.Fatalf("FrameSize = %d, want %d", got, len(whole))
	}
	// Bytes of the next frame must be left unconsumed. The returned frame excludes the length
	// prefix.
	frame, n, err := ParseFrame(append(whole, 1, 2, 3), 1<<20)
	if n != len(whole) || err != nil || !bytes.Equal(frame, whole[4:]) {
		t.Fatalf("ParseFrame with trailing bytes = %x, %d, %v, want %x, %d, nil",
			frame, n, err, whole[4:], len(whole))
	}
	// The limit also excludes the prefix, so len(whole)-4 is the smallest limit that admits the
	// frame.
	if _, _, err := ParseFrame(whole, uint32(len(whole)-4)); err != nil {
		t.Fatalf("ParseFrame on a frame at the size limit returned %v, want nil", err)
	}
	if _, _, err := ParseFrame(whole, uint32(len(whole)-5)); err != ErrFrameTooLarge {
		t.Fatalf("ParseFrame on a frame one byte over the limit returned %v, want ErrFrameTooLarge", err)
	}
}

// A client that speaks another protocol must be rejected at the first wrong byte, without waiting
// for a complete hello. "*" starts a RESP command, "P" an HTTP POST, and 0x16 a TLS handshake.
func TestParseHello_RejectsAWrongMagicByteImmediately(t *testing.T) {
	// In the last input, the first magic byte is correct and the second is wrong.
	for _, first := range []string{"*", "P", "\x16", "\xd6X"} {
		if _, _, err := ParseHello([]byte(first)); err != ErrMagic {
			t.Errorf("ParseHello(%q) returned %v, want ErrMagic", first, err)
		}
	}
	// A prefix of a valid hello is incomplete, which is not an error.
	whole := (&ClientHello{MinVersion: 1, MaxVersion: 1}).Append(nil)
	for i := range whole {
		if _, n, err := ParseHello(whole[:i]); n != 0 || err != nil {
			t.Fatalf("ParseHello on the first %d bytes = %d, %v, want 0, nil", i, n, err)
		}
	}
	// Follow the four magic bytes with the largest possible length. It must be rejected before any
	// payload arrives.
	tooLong := append([]byte(nil), whole[:4]...)
	tooLong = append(tooLong, 0xFF, 0xFF, 0xFF, 0xFF)
	if _, _, err := ParseHello(tooLong); err != ErrHelloTooLarge {
		t.Fatal(err)
	}
}

// Both hello decoders must ignore trailing bytes, so that later versions can add fields. They must
// reject a truncated hello, unless it is missing only the server's optional time field.
func TestHello_IgnoresUnknownTrailingFields(t *testing.T) {
	c := ClientHello{MinVersion: 1, MaxVersion: 9, Auth: AuthPassword, Username: "u", Password: "p", ClientName: "n"}
	payload, _, _ := ParseHello(c.Append(nil))
	var got ClientHello
	if err := got.Decode(append(bytes.Clone(payload), "more"...)); err != nil || got != c {
		t.Fatalf("Decode with trailing bytes = %+v, %v, want %+v", got, err, c)
	}
	for i := range payload {
		if err := got.Decode(payload[:i]); err == nil {
			t.Fatalf("ClientHello.Decode accepted %d of %d bytes, want an error", i, len(payload))
		}
	}
	s := ServerHello{Version: 1, Limits: DefaultLimits(), NodeID: "n", ClusterID: "c", ServerVersion: "v", Message: "m", TimeMs: 99}
	payload, _, _ = ParseHello(s.Append(nil))
	var gotServer ServerHello
	if err := gotServer.Decode(append(bytes.Clone(payload), "more"...)); err != nil || gotServer != s {
		t.Fatalf("Decode with trailing bytes = %+v, %v, want %+v", gotServer, err, s)
	}
	for i := range payload {
		if i == len(payload)-8 { // older servers omit the time field
			if err := gotServer.Decode(payload[:i]); err != nil || gotServer.TimeMs != 0 {
				t.Fatalf("Decode of the first %d bytes = %+v, %v, want a hello without a time", i, gotServer, err)
			}
			continue
		}
		if err := gotServer.Decode(payload[:i]); err == nil {
			t.Fatalf("ServerHello.Decode accepted %d of %d bytes, want an error", i, len(payload))
		}
	}
}

// Negotiate returns 0 if the client's range of versions does not include one that the server
// supports.
func TestNegotiate_PicksACommonVersion(t *testing.T) {
	// The server supports only version 1. For example, a client that offers versions 2 to 9 gets 0.
	for _, c := range []struct{ low, high, want uint16 }{{1, 1, 1}, {0, 1, 1}, {1, 9, 1}, {2, 9, 0}, {0, 0, 0}} {
		h := ClientHello{MinVersion: c.low, MaxVersion: c.high}
		if got := h.Negotiate(); got != c.want {
			t.Errorf("Negotiate for versions %d to %d = %d, want %d", c.low, c.high, got, c.want)
		}
	}
}

func TestHello_TruncatesLongStrings(t *testing.T) {
	h := ClientHello{MinVersion: 1, MaxVersion: 1, ClientName: strings.Repeat("x", 5000)}
	payload, _, err := ParseHello(h.Append(nil))
	if err != nil {
		t.Fatal(err)
	}
	var got ClientHello
	if err := got.Decode(payload); err != nil || len(got.ClientName) != maxHelloString {
		t.Fatalf("Decode returned a %d-byte client name and error %v, want %d bytes",
			len(got.ClientName), err, maxHelloString)
	}
}

func TestLimits_AreInclusive(t *testing.T) {
	lim := Limits{MaxFrame: 100, MaxKey: 3, MaxValue: 4, MaxBatch: 2, MaxScan: 5}
	if CheckKey([]byte("abc"), &lim) != nil || CheckKey([]byte("abcd"), &lim) != ErrKeyTooLarge {
		t.Error("CheckKey with MaxKey 3 must accept a 3-byte key and reject a 4-byte key")
	}
	for _, c := range []struct {
		key, value string
		want       error
	}{{"abc", "1234", nil}, {"abcd", "1", ErrKeyTooLarge}, {"abc", "12345", ErrValueTooLarge}, {"", "", nil}} {
		var p PutBody
		if err := p.Decode(0, AppendPut(nil, 0, c.key, c.value, 0, 0), &lim); err != c.want {
			t.Errorf("decoding PUT %q %q returned %v, want %v", c.key, c.value, err, c.want)
		}
	}
	var keys Keys
	// Three keys exceed MaxBatch, which is 2.
	body := AppendSized(AppendSized(AppendSized(BeginBatch(nil), "a"), "b"), "c")
	FinishBatch(body, 0, 3)
	if err := keys.Decode(body, &lim); err != ErrBatchTooLarge {
		t.Error(err)
	}
	// A SCAN limit that is 0 or too large is replaced with MaxScan instead of being rejected.
	for requested, want := range map[uint32]uint32{0: 5, 1: 1, 5: 5, 6: 5, math.MaxUint32: 5} {
		var s ScanBody
		if err := s.Decode(AppendScan(nil, 0, requested, ""), &lim); err != nil || s.Limit != want {
			t.Errorf("decoding SCAN with limit %d gave limit %d and error %v, want %d", requested, s.Limit, err, want)
		}
	}
}

// A frame of an unknown kind (here, 9) must decode without an error, whatever its flags, so that
// later versions can add kinds.
func TestUnknownKind_DecodesWithoutError(t *testing.T) {
	r := Response{Kind: 9, Flags: 0xFF, ID: 5, Body: []byte("later")}
	var got Response
	// The bytes are the kind, the flags, a u16 status, a little-endian u32 ID and one byte of body.
	frame := []byte{9, 0xFF, 0, 0, 5, 0, 0, 0, 'l'}
	if err := got.Decode(frame); err != nil || got.Kind != 9 || got.ID != r.ID {
		t.Fatalf("Decode = %+v, %v, want kind 9 and ID %d", got, err, r.ID)
	}
}

// The server needs the ID of an invalid request in order to send the error reply.
func TestDecodeError_KeepsTheRequestID(t *testing.T) {
	// No operation has the code 200.
	r := Request{Op: 200, ID: 77}
	frame, _, _ := ParseFrame(r.Append(nil), 1<<20)
	var got Request
	if err := got.Decode(frame); err != ErrUnknownOp || got.ID != 77 {
		t.Fatalf("Decode returned ID %d and error %v, want 77 and ErrUnknownOp", got.ID, err)
	}
}

func TestStatus_IsDerivedFromTheError(t *testing.T) {
	if StatusOf(nil) != OK || StatusOf(errors.New("x")) != Internal || StatusOf(fmt.Errorf("in batch: %w", ErrKeyTooLarge)) != TooLarge {
		t.Fatal("want StatusOf to map nil to OK, a plain error to Internal, and a wrapped *Error to its status")
	}
}

// An optional header field is encoded only if its flag is set, so the test draws random flags
// first, and then fills in the corresponding fields.
func TestHeaders_RoundTrip(t *testing.T) {
	known := Ops()
	property.Check(t, func(t *rapid.T) {
		op := known[rapid.IntRange(0, len(known)-1).Draw(t, "op")]
		r := Request{Op: op, OpFlags: rapid.Uint8().Draw(t, "opflags") & ops[op].flags,
			ID:    rapid.Uint32().Draw(t, "id"),
			Flags: Flags(rapid.Uint16().Draw(t, "flags")) & knownFlags}
		if r.Flags&FlagDeadline != 0 {
			r.DeadlineMs = rapid.Uint32().Draw(t, "deadline")
		}
		if r.Flags&FlagConsistency != 0 {
			r.Consistency = Consistency(rapid.Uint8Range(0, uint8(Local)).Draw(t, "consistency"))
			r.ConsistencyArg = rapid.Uint64().Draw(t, "arg")
		}
		if r.Flags&FlagDurability != 0 {
			r.Acks = Acks(rapid.Uint8Range(0, uint8(AcksLeader)).Draw(t, "acks"))
			r.Durability = Durability(rapid.Uint8Range(0, uint8(DurabilityNever)).Draw(t, "durability"))
		}
		if r.Flags&FlagEpoch != 0 {
			r.Epoch = rapid.Uint64().Draw(t, "epoch")
		}
		if r.Flags&FlagSession != 0 {
			copy(r.Session[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "session"))
			r.Sequence = rapid.Uint64().Draw(t, "sequence")
			r.Acknowledged = rapid.Uint64().Draw(t, "acknowledged")
		}
		if r.Flags&FlagPublisher != 0 {
			r.Publisher = rapid.Make[Publisher]().Draw(t, "publisher")
		}
		if r.Flags&FlagHandover != 0 {
			r.WaitedMs = rapid.Uint16().Draw(t, "waited")
		}
		if r.Flags&FlagReplyLimit != 0 {
			r.ReplyLimit = rapid.Uint32().Draw(t, "reply limit")
		}
		r.Body = rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "body")
		frame, n, err := ParseFrame(append(r.Append(nil), "next"...), 1<<20)
		if err != nil || n == 0 {
			t.Fatal(err)
		}
		got := Request{}
		if err := got.Decode(frame); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Body, r.Body) {
			t.Fatalf("decoded body = %x, want %x", got.Body, r.Body)
		}
		got.Body = nil
		r.Body = nil
		if !reflect.DeepEqual(got, r) {
			t.Fatalf("decoded request = %+v, want %+v", got, r)
		}
	})
}

func TestReplyHeaders_RoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		r := Response{Flags: ReplyFlags(rapid.Uint8().Draw(t, "flags")), Status: NotLeader, ID: 5,
			Body: rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "body")}
		drawIfSet := func(flag ReplyFlags, n *uint64) {
			if r.Flags&flag != 0 {
				*n = rapid.Uint64().Draw(t, "number")
			}
		}
		drawIfSet(ReplyVersion, &r.Version)
		drawIfSet(ReplyReceipt, &r.Term)
		drawIfSet(ReplyTiming, &r.SyncNs)
		drawIfSet(ReplyEpoch, &r.Epoch)
		drawIfSet(ReplyIndex, &r.Index)
		if r.Flags&ReplyPartitions != 0 {
			r.Partitions = rapid.Uint16().Draw(t, "partitions")
		}
		if r.Flags&ReplyLeader != 0 {
			r.Leader = rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "leader")
		}
		encoded := r.Append(nil)
		frame, n, err := ParseFrame(encoded, 1<<20)
		if err != nil || n != len(encoded) {
			t.Fatalf("ParseFrame consumed %d bytes and returned error %v, want %d bytes", n, err, len(encoded))
		}
		var got Response
		if err := got.Decode(frame); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Body, r.Body) || !bytes.Equal(got.Leader, r.Leader) {
			t.Fatalf("decoded body or leader differs: got %+v, want %+v", got, r)
		}
		got.Body = nil
		r.Body = nil
		got.Leader = nil
		r.Leader = nil
		if !reflect.DeepEqual(got, r) {
			t.Fatalf("decoded reply = %+v, want %+v", got, r)
		}
		// Truncating the frame within its optional fields must cause an error.
		for i := HeaderSize; i < len(frame)-len(r.Body); i++ {
			if i-HeaderSize < r.Flags.optionalSize() && got.Decode(frame[:i]) == nil {
				t.Fatalf("Decode accepted %d of %d bytes, want an error", i, len(frame))
			}
		}
	})
}

func TestNotLeader_CarriesTheLeaderAndEpoch(t *testing.T) {
	for _, c := range []struct {
		leader string
		epoch  uint64
		flags  ReplyFlags
		// An empty leader or a zero epoch is omitted from the reply, along with its flag.
	}{{"h:1", 7, ReplyLeader | ReplyEpoch}, {"h:1", 0, ReplyLeader}, {"", 7, ReplyEpoch}, {"", 0, 0}} {
		encoded := appendNotLeader(nil, 9, c.leader, c.epoch, "text")
		frame, n, _ := ParseFrame(encoded, 1<<20)
		var r Response
		if err := r.Decode(frame); err != nil || n != len(encoded) {
			t.Fatalf("decoding consumed %d bytes and returned error %v, want %d bytes", n, err, len(encoded))
		}
		if r.Status != NotLeader || r.ID != 9 || r.Flags != c.flags || string(r.Leader) != c.leader || r.Epoch != c.epoch || string(r.Body) != "text" {
			t.Errorf("the decoded reply is %+v, want NOT_LEADER with %+v", r, c)
		}
	}
	long := appendNotLeader(nil, 9, strings.Repeat("x", 5000), 0, "")
	var r Response
	if frame, _, _ := ParseFrame(long, 1<<20); r.Decode(frame) != nil || len(r.Leader) != maxHelloString {
		t.Errorf("decoded leader address has %d bytes, want it truncated to %d", len(r.Leader), maxHelloString)
	}
}

// A topology may end before its node states, terms or first slots, which then take their default
// values. It must not end in the middle of one of these sections.
func TestTopology_MissingExtensionsUseDefaults(t *testing.T) {
	full := Topology{Epoch: 3, Nodes: []TopologyNode{{ID: "a", State: StateDown}, {ID: "b"}},
		Partitions: []TopologyPartition{{Leader: 1, Replicas: []uint16{0, 1}, Term: 9}}, Firsts: []uint16{5}}
	encoded := full.Append(nil)
	// The map is keyed by the number of bytes removed from the end. The first slots occupy 2 bytes,
	// the terms 8 and the node states 2, so the section boundaries are at 2, 10 and 12.
	for removed, want := range map[int]bool{0: true, 1: false, 2: true, 3: false, 10: true, 11: false, 12: true} {
		var got Topology
		err := got.Decode(encoded[:len(encoded)-removed])
		if (err == nil) != want {
			t.Errorf("Decode without the last %d bytes returned %v, want success: %v", removed, err, want)
		}
		if removed == 12 && (got.Nodes[0].State != StateActive || got.Partitions[0].Term != 0 || got.Firsts != nil) {
			t.Errorf("the truncated topology decodes to %+v, want defaults for the missing fields", got)
		}
	}
	var got Topology
	if err := got.Decode(append(encoded, "more"...)); err != nil || !reflect.DeepEqual(got, full) {
		t.Errorf("Decode with trailing bytes = %+v, %v, want %+v", got, err, full)
	}
}

func TestCommands_MarkedAsReadsAreNotWrites(t *testing.T) {
	for _, c := range []struct {
		r    Request
		want bool
	}{{Request{Op: OpCommand}, true}, {Request{Op: OpCommand, OpFlags: CommandReads}, false},
		{Request{Op: OpPut, OpFlags: WriteIfAbsent}, true}, {Request{Op: OpGet, OpFlags: GetMeta}, false}} {
		if c.r.Writes() != c.want {
			t.Errorf("Writes() for %v with flags %d = %v, want %v", c.r.Op, c.r.OpFlags, c.r.Writes(), c.want)
		}
	}
}

func TestWriteBodies_RoundTrip(t *testing.T) {
	lim := DefaultLimits()
	property.Check(t, func(t *rapid.T) {
		key := rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, "key")
		value := rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "value")
		flags := rapid.SampledFrom([]uint8{0, WriteTTL, WriteExpireAt, WriteKeepTTL, WriteIfVersion,
			WriteIfVersion | WriteTTL, WriteIfAbsent | WriteExpireAt, WriteReturnOld | WriteIfPresent}).Draw(t, "flags")
		var want PutBody
		want.Key = key
		want.Value = value
		if flags&(WriteTTL|WriteExpireAt) != 0 {
			want.Expiry = rapid.Uint64Range(1, maxTTL).Draw(t, "expiry")
		}
		if flags&WriteIfVersion != 0 {
			want.IfVersion = rapid.Uint64().Draw(t, "version")
		}
		encoded := AppendPut(nil, flags, string(key), value, want.Expiry, want.IfVersion)
		var got PutBody
		if err := got.Decode(flags, encoded, &lim); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Key, key) || !bytes.Equal(got.Value, value) || got.Expiry != want.Expiry || got.IfVersion != want.IfVersion {
			t.Fatalf("decoded PUT body = %+v, want %+v", got, want)
		}
		// Truncating the body anywhere before the value must cause an error.
		fixed := len(encoded) - len(value)
		for i := range fixed {
			if err := got.Decode(flags, encoded[:i], &lim); err == nil {
				t.Fatalf("Decode accepted %d of the %d bytes that precede the value, want an error", i, fixed)
			}
		}
	})
}

// KeyOf and KeyOfItem extract a request's key without fully decoding it. They must return the same
// key as the decoders, and KeyOf must not panic on a truncated body.
func TestKeyOf_AgreesWithTheBodyDecoders(t *testing.T) {
	lim := DefaultLimits()
	property.Check(t, func(t *rapid.T) {
		op := rapid.SampledFrom([]Op{OpGet, OpPersist, OpPut, OpDelete, OpIncrement, OpExpire}).Draw(t, "op")
		flags := rapid.Uint8().Draw(t, "flags") & ops[op].flags
		b := vectorBody{Key: rapid.String().Draw(t, "key"), Value: rapid.String().Draw(t, "value"),
			Expiry: 5, IfVersion: 6, Delta: 7}
		body := b.encode(op, flags, nil)
		decoded, err := decodeBody(op, flags, body, &lim)
		key := KeyOf(op, flags, body)
		if err == nil && string(key) != decoded.Key {
			t.Fatalf("KeyOf(%v, flags %d) = %q, want %q", op, flags, key, decoded.Key)
		}
		item := BeginWriteItem(nil, op, flags)
		item = append(item, body...)
		FinishWriteItem(item, 0)
		if got := KeyOfItem(item); string(got) != string(key) {
			t.Fatalf("KeyOfItem = %q, want %q", got, key)
		}
		for i := range body {
			KeyOf(op, flags, body[:i])
		}
	})
	if KeyOf(OpScan, 0, []byte("x")) != nil || KeyOfItem([]byte{1, 2}) != nil {
		t.Error("got a key for a SCAN or a truncated item, want nil")
	}
}

func TestTopology_DatabasesFollowExplicitFirstSlots(t *testing.T) {
	for _, standby := range []bool{false, true} {
		sent := Topology{Partitions: slices.Repeat([]TopologyPartition{{Leader: NoLeader}}, 3), Standby: standby, Databases: 4096}
		var got Topology
		err := got.Decode(sent.Append(nil))
		if err != nil || got.Databases != 4096 || got.Standby != standby || !slices.Equal(got.Firsts, []uint16{0, 5462, 10923}) {
			t.Errorf("Decode = %+v, %v, want %+v with evenly divided slots", got, err, sent)
		}
	}
}

func TestTopology_SickNodesFollowTheNumberOfDatabases(t *testing.T) {
	sent := Topology{Nodes: []TopologyNode{{ID: "a", State: StateDown, Runs: true}, {ID: "b", Sick: true}},
		Partitions: []TopologyPartition{{Replicas: []uint16{0}}}}
	var got Topology
	err := got.Decode(sent.Append(nil))
	if err != nil || !slices.Equal(got.Nodes, sent.Nodes) || got.Databases != 16 || got.Standby {
		t.Errorf("Decode = %+v, %v, want %+v with 16 databases", got, err, sent)
	}
}

func TestTopology_StandbyFlagRoundTripsWithAndWithoutFirstSlots(t *testing.T) {
	for _, firsts := range [][]uint16{nil, {1}} {
		want := Topology{Nodes: []TopologyNode{{ID: "a"}}, Partitions: []TopologyPartition{{Replicas: []uint16{0}}},
			Firsts: firsts, Standby: true}
		var got Topology
		if err := got.Decode(want.Append(nil)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("Decode = %+v, %v, want %+v", got, err, want)
		}
	}
}

// appendNotLeader appends a reply that redirects the client to the partition's leader. leader is
// the leader's address, or empty if it is unknown. epoch is the server's topology epoch, and is
// omitted if it is 0.
func appendNotLeader(dst []byte, id uint32, leader string, epoch uint64, text string) []byte {
	r := Response{ID: id, Status: NotLeader, Epoch: epoch, Leader: []byte(leader), Body: []byte(text)}
	if epoch != 0 {
		r.Flags |= ReplyEpoch
	}
	if leader != "" {
		r.Flags |= ReplyLeader
	}
	return r.Append(dst)
}
