package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/hang"
)

// These tests grade codec.go, the exercise of step 10, so their failure messages include advice for
// the student.

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

// command returns the RESP encoding of a command.
func command(words ...string) string {
	text := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	return text
}

// read calls ReadCommand, and turns a panic into an error.
func read(r io.Reader) (words []string, err error) {
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("a crash (%v)", failure)
		}
	}()
	return ReadCommand(bufio.NewReader(r)) // NewReader returns r itself if r is a *bufio.Reader.
}

func TestReadCommand_FindsEachCommandHoweverTheBytesArrive(t *testing.T) {
	cases := []struct {
		words  []string
		advice string
	}{
		{
			[]string{"GET", "sky"},
			"An array starts with * and the number of words. Each word starts with $ and its length.",
		},
		{[]string{"SET", "", " a b "}, "A word may be empty, and may contain spaces."},
		{[]string{"SET", "k", "\r\none\r\n$3\r\n\x00\xff\r\n"}, "A word may contain arbitrary bytes. Use " +
			"its length to read it."},
		{nil, "An empty array is a command with no words."},
		{slices.Repeat([]string{"w"}, MaxWords), "A command of exactly MaxWords words is allowed."},
		{
			[]string{strings.Repeat("x", MaxWordBytes)},
			"A word may be MaxWordBytes long, which is more than a single Read returns.",
		},
	}
	stream := ""
	for _, c := range cases {
		stream += command(c.words...)
	}
	// Read all the commands from one stream, first with large reads and then with one byte per
	// read.
	for _, network := range []io.Reader{strings.NewReader(stream), iotest.OneByteReader(strings.NewReader(stream))} {
		r := bufio.NewReader(network)
		for _, c := range cases {
			if got, err := read(r); err != nil || !slices.Equal(got, c.words) {
				t.Fatalf("for %.60q, ReadCommand returned %.30q, %v.\n%s\nThe bytes may arrive one at a time.",
					command(c.words...), got, err, c.advice)
			}
		}
		if _, err := read(r); !errors.Is(err, io.EOF) {
			t.Fatalf("after the last command, ReadCommand returned %v; want io.EOF", err)
		}
	}
}

func TestReadCommand_ReportsATruncatedCommand(t *testing.T) {
	whole := command("GET", "sky")
	for length := 1; length < len(whole); length++ {
		if _, err := read(strings.NewReader(whole[:length])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("the stream ended after %q, and ReadCommand returned %v; want io.ErrUnexpectedEOF",
				whole[:length], err)
		}
	}
}

func TestReadCommand_RejectsInvalidInput(t *testing.T) {
	// Each row holds an invalid input and the rule that it breaks, which is shown to the student.
	for _, c := range []struct{ input, rule string }{
		{"$1\r\n$1\r\na\r\n", "A command starts with *."},
		{"\r\n", "A command starts with *."},
		{"*1\r\n:1\r\na\r\n", "A word starts with $."},
		{"*one\r\n", "A length is a decimal number."},
		{"*1\r\n$\r\n\r\n", "A length is a decimal number."},
		{"*1\n$1\na\r\n", `A line ends with \r\n.`},
		{"*1\r\n$1\r\nabc\r\n", "A word's bytes must be followed by \\r\\n."},
		{"*-1\r\n", "A length is not negative."},
		{"*1\r\n$-1\r\n", "A length is not negative."},
		{fmt.Sprintf("*%d\r\n", MaxWords+1), "Check MaxWords before you read the words."},
		{fmt.Sprintf("*1\r\n$%d\r\n", MaxWordBytes+1), "Check MaxWordBytes before you read the word."},
		// This length is the largest int64, so allocating a buffer for it would panic.
		{"*1\r\n$9223372036854775807\r\n", "Check MaxWordBytes before you allocate."},
		{"*" + strings.Repeat("1", 1<<20), "Give up on a line that never ends. ReadString would collect all of it."},
	} {
		if got, err := read(strings.NewReader(c.input)); !errors.Is(err, ErrProtocol) {
			t.Errorf("for %.40q, ReadCommand returned %q, %v; want ErrProtocol.\n%s", c.input, got, err, c.rule)
			return
		}
	}
}

func TestEncode_WritesEachKindOfReply(t *testing.T) {
	for _, c := range []struct {
		reply      Reply
		want, rule string
	}{
		{Reply{Kind: Simple, Text: "OK"}, "+OK\r\n", "A simple string starts with +."},
		{Reply{Kind: Error, Text: "ERR no"}, "-ERR no\r\n", "An error starts with -."},
		{Reply{Kind: Integer, Number: -12}, ":-12\r\n", "An integer starts with a colon."},
		{
			Reply{Kind: Bulk, Text: "é\r\n"}, "$4\r\né\r\n\r\n",
			"A bulk string starts with its length in bytes, and its contents are sent unchanged.",
		},
		{Reply{Kind: Bulk}, "$0\r\n\r\n", "An empty value is still a value."},
		{Reply{Kind: Null}, "$-1\r\n", "A missing value is encoded as length -1, with no second line."},
		{Reply{Kind: Error, Text: "a\r\n+OK"}, "-a  +OK\r\n", "A line break would end the error early: use spaces."},
		{Reply{Kind: Simple, Text: "a\nb"}, "+a b\r\n", "A line break would end the string early: use a space."},
	} {
		if got := Encode(c.reply); string(got) != c.want {
			t.Fatalf("Encode returned %q; want %q.\n%s", got, c.want, c.rule)
		}
	}
}

// The pipeline ends with an incomplete command. The server must send the replies to the earlier
// commands without waiting for the rest of it.
func TestServeConn_FlushesRepliesBeforeTheNextCommandIsComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := net.Pipe()
		defer client.Close()
		go func() {
			defer server.Close()
			serveConn(server, table.New())
		}()
		client.SetDeadline(time.Now().Add(time.Minute))
		// The empty command gets no reply. The second DEL and the GET after it find no key (":0"
		// and "$-1"). The final "*1\r\n" starts a command whose word has not arrived yet.
		pipeline := command("ping") + command("SET", "sky", "blue") + command("GET", "sky") + command() +
			command("DEL", "sky") + command("DEL", "sky") + command("GET", "sky") + command("GET") + "*1\r\n"
		want := "+PONG\r\n+OK\r\n$4\r\nblue\r\n:1\r\n:0\r\n$-1\r\n" +
			"-ERR unknown command 'GET', or wrong number of arguments\r\n"
		go client.Write([]byte(pipeline))
		got := make([]byte, len(want))
		if n, err := io.ReadFull(client, got); string(got) != want {
			t.Fatalf("the client got %q, %v; want %q.\nMake the other tests pass first.", got[:n], err, want)
		}
		// Continue the incomplete command with invalid input. The server must report the error and
		// close the connection.
		go client.Write([]byte("?\r\n"))
		if rest, err := io.ReadAll(client); err != nil || !strings.HasPrefix(string(rest), "-ERR ") {
			t.Fatalf("after invalid input, the client got %q, %v; want an error reply, followed by the "+
				"end of the stream", rest, err)
		}
	})
}

func FuzzReadCommand(f *testing.F) {
	f.Add(command("SET", "sky", "blue"))
	f.Fuzz(func(t *testing.T, input string) {
		if words, err := ReadCommand(bufio.NewReader(strings.NewReader(input))); err == nil && len(words) > MaxWords {
			t.Fatalf("ReadCommand accepted %d words; want at most %d", len(words), MaxWords)
		}
	})
}
