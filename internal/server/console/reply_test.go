package console

import (
	"bufio"
	"errors"
	"strings"
	"testing"
)

func readReply(text string) (reply, error) {
	r := reader{in: bufio.NewReader(strings.NewReader(text)), budget: maxReplyBytes}
	return r.read(0)
}

func TestReplies_AreShownAsInRedisCLI(t *testing.T) {
	for in, want := range map[string]string{
		"+OK\r\n":                             "OK",
		"-ERR no\r\n":                         "(error) ERR no",
		":42\r\n":                             "(integer) 42",
		"$-1\r\n":                             "(nil)",
		"$3\r\na\"b\r\n":                      `"a\"b"`,
		"$8\r\na:1\r\nb:2\r\n":                "a:1\nb:2",
		"*0\r\n":                              "(empty array)",
		"*2\r\n$1\r\na\r\n*2\r\n:1\r\n:2\r\n": "1) \"a\"\n2) 1) (integer) 1\n   2) (integer) 2",
	} {
		got, err := readReply(in)
		if err != nil || got.String() != want {
			t.Errorf("%q is shown as %q (%v), want %q", in, got.String(), err, want)
		}
	}
}

func TestReplies_AreLimited(t *testing.T) {
	for in, want := range map[string]error{
		"$2000000\r\n":               errLargeReply,
		"*100000\r\n":                errLargeReply,
		"*-5\r\n":                    errReply,
		"$-2\r\n":                    errReply,
		"!x\r\n":                     errReply,
		"\r\n":                       errReply,
		strings.Repeat("*1\r\n", 20): errReply,
		"*30000\r\n" + strings.Repeat("$1\r\nx\r\n", 30000): errLargeReply,
	} {
		if _, err := readReply(in); !errors.Is(err, want) {
			t.Errorf("%.20q: %v, want %v", in, err, want)
		}
	}
}

func FuzzReply(f *testing.F) {
	f.Add([]byte("*2\r\n$1\r\na\r\n:1\r\n"))
	f.Add([]byte("$-1\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := reader{in: bufio.NewReader(strings.NewReader(string(data))), budget: 1 << 12}
		if out, err := r.read(0); err == nil && len(out.String()) > 64<<12 {
			t.Errorf("%d bytes became %d", len(data), len(out.String()))
		}
	})
}
