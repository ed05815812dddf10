package protocol

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade ReadFrame, the exercise of step 1, so their failure messages include advice for
// the student. In the inputs, each frame is a four-byte big-endian length followed by the payload.

// TestMain enables hang detection, in case the student's code loops or blocks forever.
func TestMain(m *testing.M) { hang.Main(m) }

func TestReadFrame_FindsTheBoundariesHoweverTheBytesArrive(t *testing.T) {
	const stream = "\x00\x00\x00\x03one" + "\x00\x00\x00\x00" + "\x00\x00\x00\x05three"
	for _, c := range []struct {
		network io.Reader
		advice  string
	}{
		{strings.NewReader(stream), "Read 4 bytes, take them as a big-endian length, and then read that many bytes."},
		{iotest.OneByteReader(strings.NewReader(stream)), "Here each Read returns one byte. Use io.ReadFull."},
		{
			iotest.DataErrReader(strings.NewReader(stream)),
			"A Read may return bytes and io.EOF together. Use io.ReadFull.",
		},
	} {
		for _, want := range []string{"one", "", "three"} {
			if got, err := ReadFrame(c.network); string(got) != want || err != nil {
				t.Fatalf("ReadFrame returned %q, %v; want %q.\n%s", got, err, want, c.advice)
			}
		}
		if _, err := ReadFrame(c.network); !errors.Is(err, io.EOF) {
			t.Fatalf("after the last frame, ReadFrame returned %v; want io.EOF, so that the server can "+
				"detect a clean end", err)
		}
	}
}

func TestReadFrame_ReportsATruncatedFrame(t *testing.T) {
	const frame = "\x00\x00\x00\x03one"
	for length := 1; length < len(frame); length++ {
		if _, err := ReadFrame(strings.NewReader(frame[:length])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("the stream ended after %d of 7 bytes, and ReadFrame returned %v; want "+
				"io.ErrUnexpectedEOF.\nio.ReadFull returns io.EOF if it reads no bytes at all.", length, err)
		}
	}
}

func TestReadFrame_ChecksTheLengthBeforeReadingThePayload(t *testing.T) {
	// The header announces 65,537 bytes, one more than the limit, and no payload follows.
	if _, err := ReadFrame(strings.NewReader("\x00\x01\x00\x01")); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("for a length of MaxFrameBytes+1, ReadFrame returned %v; want ErrTooLarge.\n"+
			"Compare the length with the limit before you allocate or read the payload.", err)
	}
	var stream bytes.Buffer
	if err := WriteFrame(&stream, make([]byte, MaxFrameBytes+1)); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("WriteFrame of MaxFrameBytes+1 bytes returned %v; want ErrTooLarge", err)
	}
	if err := WriteFrame(&stream, make([]byte, MaxFrameBytes)); err != nil {
		t.Fatal(err)
	}
	if payload, err := ReadFrame(&stream); len(payload) != MaxFrameBytes || err != nil {
		t.Fatalf("a frame of exactly MaxFrameBytes is allowed, but ReadFrame returned %d bytes, %v", len(payload), err)
	}
}

func TestReadFrame_AllocatesNothingForAHugeLength(t *testing.T) {
	// The headers announce 16 MiB and 4 GiB. The second would be negative as a signed integer.
	for _, header := range []string{"\x01\x00\x00\x00", "\xff\xff\xff\xff"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := ReadFrame(strings.NewReader(header))
		runtime.ReadMemStats(&after)
		if !errors.Is(err, ErrTooLarge) {
			t.Fatalf("for the header %q, ReadFrame returned %v; want ErrTooLarge.\nThe length is unsigned.",
				header, err)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 1<<20 {
			t.Fatalf("a four-byte header made ReadFrame allocate %d bytes.\n"+
				"Check the length before you allocate.", allocated)
		}
	}
}

func TestReadFrame_ReturnsNetworkErrors(t *testing.T) {
	broken := errors.New("the network is broken")
	// The reader fails before the header, inside the header, and inside the payload.
	for _, start := range []string{"", "\x00\x00", "\x00\x00\x00\x03o"} {
		_, err := ReadFrame(io.MultiReader(strings.NewReader(start), iotest.ErrReader(broken)))
		if !errors.Is(err, broken) {
			t.Fatalf("Read failed after %q, and ReadFrame returned %v.\n"+
				"Return the reader's error. A timeout is not the end of the stream.", start, err)
		}
	}
}

func TestReadFrame_ReturnsBytesThatTheCallerMayKeep(t *testing.T) {
	stream := strings.NewReader("\x00\x00\x00\x03one\x00\x00\x00\x03two")
	first, err := ReadFrame(stream)
	if string(first) != "one" {
		t.Fatalf("ReadFrame returned %q, %v; want \"one\"", first, err)
	}
	ReadFrame(stream)
	if string(first) != "one" {
		t.Fatalf("the second call changed the first payload to %q.\nAllocate a new slice for each frame.", first)
	}
}

func TestRequest_SurvivesItsEncoding(t *testing.T) {
	longest := strings.Repeat("k", MaxFrameBytes-requestHeaderBytes)
	// The fields are the operation, the key and the value. The cases cover empty strings, binary
	// data, and the longest key that fits in a frame.
	for _, want := range []Request{{Get, "", ""}, {Put, "a\x00b", "\n\xff"}, {Delete, longest, ""}} {
		if got, err := DecodeRequest(want.Encode()); got != want || err != nil {
			t.Errorf("%.40v was encoded and then decoded as %.40v, %v; want the same request", want, got, err)
		}
	}
	if err := (Request{Put, longest, "v"}).Check(); !errors.Is(err, ErrTooLarge) {
		t.Errorf("Check of an oversized request returned %v; want ErrTooLarge", err)
	}
}

// For any input, a decoder must return either an error or a message that encodes to exactly that
// input.
func FuzzDecode(f *testing.F) {
	// As requests, the seeds are empty, a truncated header, an invalid operation, a valid Put, and
	// a key length that exceeds the input. The last seed is a reply with an invalid status.
	for _, seed := range []string{"", "\x01", "\x00\x00\x00", "\x02\x00\x01kv", "\x02\x00\x09k", "\x06"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if request, err := DecodeRequest(b); err == nil && !bytes.Equal(request.Encode(), b) {
			t.Errorf("%q was decoded as the request %v, which encodes differently", b, request)
		}
		if reply, err := DecodeReply(b); err == nil && !bytes.Equal(reply.Encode(), b) {
			t.Errorf("%q was decoded as the reply %v, which encodes differently", b, reply)
		}
	})
}
