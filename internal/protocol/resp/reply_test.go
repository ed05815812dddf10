package resp

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// wholeReplies holds complete replies that cover every RESP2 and RESP3 type that the package
// parses, including nested aggregates.
var wholeReplies = []string{
	"+OK\r\n", "-ERR no\r\n", ":-1\r\n", "$-1\r\n", "*-1\r\n", "*0\r\n", "$0\r\n\r\n",
	"$4\r\na\r\nb\r\n", "_\r\n", "#t\r\n", ",1.5\r\n", "(12\r\n", "=5\r\ntxt:a\r\n", "!3\r\nERR\r\n",
	"%1\r\n+a\r\n~2\r\n:1\r\n_\r\n", ">2\r\n*1\r\n$1\r\na\r\n:2\r\n",
}

func TestCutValue_EndsAfterTheLastElement(t *testing.T) {
	for _, reply := range wholeReplies {
		value, rest, ok := CutValue([]byte(reply + "+next\r\n"))
		if !ok || string(value) != reply || string(rest) != "+next\r\n" {
			t.Errorf("CutValue(%q + next reply) = %q, %q, %v, want the two replies and true", reply, value, rest, ok)
		}
		// Every proper prefix of the reply is incomplete.
		for n := range len(reply) {
			if _, _, ok := CutValue([]byte(reply[:n])); ok {
				t.Errorf("CutValue(%q) succeeded, want the reply to be incomplete", reply[:n])
			}
		}
	}
}

func TestCutReply_DoesNotAllocate(t *testing.T) {
	b := []byte("$5\r\nhello\r\n")
	allocations := testing.AllocsPerRun(10, func() {
		if r, _, _ := CutReply(b); string(r.Bulk) != "hello" {
			t.Errorf(`CutReply returned the bulk string %q, want "hello"`, r.Bulk)
		}
	})
	if allocations > 0 {
		t.Errorf("CutReply made %v allocations per run, want 0", allocations)
	}
}

func TestReplyReader_ClipsLongStrings(t *testing.T) {
	long := strings.Repeat("x", 100_000)
	rr := NewReplyReader(strings.NewReader("*2\r\n$100000\r\n" + long + "\r\n$5\r\nshort\r\n"))
	rr.SetBudget(1000)
	rr.ClipStrings(5, 2)
	v, err := rr.ReadValue()
	if err != nil {
		t.Fatal(err)
	}
	if first := v.Elements[0]; string(first.Bulk) != "xx" || first.N != 100_000 {
		t.Errorf("the long string is %q with length %d, want xx and 100000", first.Bulk, first.N)
	}
	if second := v.Elements[1]; string(second.Bulk) != "short" {
		t.Errorf("the string after it is %q, want short", second.Bulk)
	}
}

// The budget is 1000 bytes, and each element is charged elementBytes on top of its text, so even 28
// one-byte strings exceed it. Twenty nested arrays exceed maxDepth.
func TestReplyReader_RejectsMalformedAndOversizedReplies(t *testing.T) {
	for in, want := range map[string]error{
		"$2000\r\n":                  ErrTooLarge,
		"*100\r\n":                   ErrTooLarge,
		"*-5\r\n":                    ErrMalformed,
		"$-2\r\n":                    ErrMalformed,
		"$1\r\nab\r\n":               ErrMalformed,
		"?x\r\n":                     ErrMalformed,
		"\r\n":                       ErrMalformed,
		strings.Repeat("*1\r\n", 20): ErrMalformed,

		"*28\r\n" + strings.Repeat("$1\r\nx\r\n", 28): ErrTooLarge,
	} {
		rr := NewReplyReader(strings.NewReader(in))
		rr.SetBudget(1000)
		if _, err := rr.ReadValue(); !errors.Is(err, want) {
			t.Errorf("ReadValue(%.20q) returned error %v, want %v", in, err, want)
		}
	}
}

func FuzzReply_StreamAndSliceAgree(f *testing.F) {
	for _, reply := range wholeReplies {
		f.Add([]byte(reply))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		data = data[:min(len(data), 64<<10)] // the longest line that ReplyReader accepts
		value, _, ok := CutValue(data)
		raw, err := NewReplyReader(bytes.NewReader(data)).ReadRaw()
		if ok != (err == nil) || !bytes.Equal(value, raw) {
			t.Errorf("CutValue = %q, %v, but ReadRaw = %q, %v; want them to agree", value, ok, raw, err)
		}
	})
}
