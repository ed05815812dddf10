package console

import (
	"errors"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// parseReply reads one RESP reply from text, with a size limit of budget bytes.
func parseReply(text string, budget int64) (reply, error) {
	in := resp.NewReplyReader(strings.NewReader(text))
	in.SetBudget(budget)
	return readReply(in)
}

func TestReplies_AreShownAsInRedisCLI(t *testing.T) {
	for in, want := range map[string]string{
		"+OK\r\n":        "OK",
		"-ERR no\r\n":    "(error) ERR no",
		":42\r\n":        "(integer) 42",
		"$-1\r\n":        "(nil)",
		"$3\r\na\"b\r\n": `"a\"b"`,
		// Multi-line text, such as the output of INFO, is not quoted unless that would hide a CR.
		"$7\r\na:1\nb:2\r\n":                  "a:1\nb:2",
		"$4\r\na\r\nb\r\n":                    `"a\r\nb"`,
		"$4\r\na\nb\r\r\n":                    `"a\nb\r"`,
		"*0\r\n":                              "(empty array)",
		"*2\r\n$1\r\na\r\n*2\r\n:1\r\n:2\r\n": "1) \"a\"\n2) 1) (integer) 1\n   2) (integer) 2",
	} {
		got, err := parseReply(in, maxReplyBytes)
		if err != nil || replyText(&got) != want {
			t.Errorf("reply %q is displayed as %q (error: %v), want %q", in, replyText(&got), err, want)
		}
	}
}

func TestReplies_AreLimited(t *testing.T) {
	// The announced length alone must cause the error, before any of the body is read.
	if _, err := parseReply("$2000000\r\n", maxReplyBytes); !errors.Is(err, errLargeReply) {
		t.Errorf("parsing an oversized reply returned %v, want %v", err, errLargeReply)
	}
}

// FuzzReply checks that arbitrary input neither panics nor expands into an unreasonably large text.
func FuzzReply(f *testing.F) {
	f.Add([]byte("*2\r\n$1\r\na\r\n:1\r\n"))
	f.Add([]byte("$-1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		// A reply of at most 4 KiB may grow by a factor of 64 through quoting, numbering and
		// indentation.
		if out, err := parseReply(string(data), 1<<12); err == nil && len(replyText(&out)) > 64<<12 {
			t.Errorf("a reply of %d bytes produced %d bytes of text, want at most 256 KiB",
				len(data), len(replyText(&out)))
		}
	})
}
