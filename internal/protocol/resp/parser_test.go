package resp

import (
	"bytes"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// outcome feeds input to a new parser in chunks that end at the given offsets. It returns one line
// for each parsed command, followed by any error, or by "more" if the last command is incomplete.
// It copies the unread bytes to a new buffer for each chunk, because callers are allowed to move an
// incomplete command between calls.
func outcome(limits Limits, input []byte, ends ...int) string {
	p := Parser{Limits: limits}
	var out strings.Builder
	var args [][]byte
	var unread []byte
	from := 0
	for _, end := range append(ends, len(input)) {
		unread = append(bytes.Clone(unread), input[from:end]...)
		from = end
		for {
			var n int
			var err error
			args, n, err = p.Next(unread, args[:0])
			if err != nil {
				fmt.Fprintf(&out, "%v\n", err)
				return out.String()
			}
			if n == 0 {
				break
			}
			if len(args) == 0 {
				out.WriteString("empty\n")
			} else {
				out.WriteString(quoted(args))
			}
			unread = unread[n:]
		}
	}
	if len(unread) > 0 {
		if !p.Pending() {
			return "unread bytes remain, but Pending is false\n"
		}
		out.WriteString("more\n")
	} else if p.Pending() {
		return "no unread bytes remain, but Pending is true\n"
	}
	return out.String()
}

func quoted(args [][]byte) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = strconv.Quote(string(arg))
	}
	return strings.Join(words, " ") + "\n"
}

// everyByte returns the offsets that split n bytes into one-byte chunks.
func everyByte(n int) (ends []int) {
	for i := 1; i < n; i++ {
		ends = append(ends, i)
	}
	return ends
}

// Each input in testdata/requests.txt must produce the recorded result, whether it arrives whole,
// split in two at any offset, or one byte at a time.
func TestParser_RequestsAreReadAsDocumented(t *testing.T) {
	datadriven.RunTest(t, "testdata/requests.txt", func(t *testing.T, d *datadriven.TestData) string {
		limits := DefaultLimits()
		if d.HasArg("unauthenticated") {
			limits = UnauthenticatedLimits()
		}
		if d.HasArg("small") {
			limits = Limits{MaxArgs: 3, MaxBulk: 5, MaxQuery: 30, MaxInline: 8}
		}
		var out strings.Builder
		for line := range strings.Lines(d.Input) {
			// Each line is one input, written with Go escapes such as \r\n.
			text := strings.ReplaceAll(strings.TrimSuffix(line, "\n"), `"`, `\"`)
			unquoted, err := strconv.Unquote(`"` + text + `"`)
			if err != nil {
				d.Fatalf(t, "%s: %v", text, err)
			}
			input := []byte(unquoted)
			want := outcome(limits, input)
			for i := 1; i < len(input); i++ {
				if got := outcome(limits, input, i); got != want {
					d.Fatalf(t, "parsing %q split at offset %d = %s, want %s as for the unsplit input",
						input, i, got, want)
				}
			}
			if got := outcome(limits, input, everyByte(len(input))...); got != want {
				d.Fatalf(t, "parsing %q one byte at a time = %s, want %s as for the unsplit input", input, got, want)
			}
			out.WriteString(strings.ReplaceAll(strings.TrimSuffix(want, "\n"), "\n", " ; ") + "\n")
		}
		return out.String()
	})
}

// encode returns a command as an array of bulk strings, the form in which clients send it.
func encode(args ...[]byte) []byte {
	var w Writer
	w.Array(len(args))
	for _, arg := range args {
		w.Bulk(arg)
	}
	return w.Buf
}

// request generates a random command in array or inline form. About one in five has a byte
// overwritten at random.
func request(t *rapid.T) []byte {
	args := rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 40), 0, 6).Draw(t, "args")
	b := encode(args...)
	if rapid.Bool().Draw(t, "inline") {
		b = []byte(rapid.StringMatching(`[a-z"'\\ ]{0,20}\r?\n`).Draw(t, "line"))
	}
	if rapid.IntRange(0, 4).Draw(t, "damage") == 0 {
		i := rapid.IntRange(0, len(b)-1).Draw(t, "at")
		b[i] = rapid.Byte().Draw(t, "byte")
	}
	return b
}

func TestParser_OutcomeDoesNotDependOnChunking(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		var input []byte
		for range rapid.IntRange(1, 5).Draw(t, "requests") {
			input = append(input, request(t)...)
		}
		// These limits are tight enough for some generated requests to exceed them.
		limits := Limits{MaxArgs: 5, MaxBulk: 30, MaxQuery: 120, MaxInline: 15}
		if rapid.Bool().Draw(t, "roomy") {
			limits = DefaultLimits()
		}
		var ends []int
		for at := 0; at < len(input); at += rapid.IntRange(1, 20).Draw(t, "piece") {
			ends = append(ends, at)
		}
		want := outcome(limits, bytes.Clone(input))
		if got := outcome(limits, input, ends...); got != want {
			t.Fatalf("parsing %q split at offsets %v:\n%swant the result for the unsplit input:\n%s",
				input, ends, got, want)
		}
	})
}

// The fast path decodes short lengths with arithmetic on whole words. It must agree with the slow
// path, which parses the same input byte by byte, whichever byte of a header is wrong.
func TestParser_FastPathAgreesOnEveryCorruptHeader(t *testing.T) {
	for _, size := range []int{0, 9, 10, 99, 100} {
		valid := fmt.Sprintf("*1\r\n$%d\r\n%s\r\n", size, strings.Repeat("0", size))
		for at := range min(len(valid), 12) {
			for b := range 256 {
				input := []byte(valid)
				input[at] = byte(b)
				want := outcome(DefaultLimits(), input, 1) // an incomplete command takes the slow path
				if got := outcome(DefaultLimits(), input); got != want {
					t.Fatalf("parsing %q:\n%swant the result of the slow path:\n%s", input, got, want)
				}
			}
		}
	}
}

func TestParser_ReadsAMillionPipelinedCommandsInOneWrite(t *testing.T) {
	const n = 1_000_000
	one := encode([]byte("SET"), []byte("key:000000000001"), []byte("xxx"))
	input := bytes.Repeat(one, n)
	p := Parser{Limits: DefaultLimits()}
	var args [][]byte
	for i := range n {
		var used int
		var err error
		args, used, err = p.Next(input, args[:0])
		if err != nil || used != len(one) || len(args) != 3 {
			t.Fatalf("command %d: Next returned %d arguments, %d bytes and error %v, want 3 arguments and %d bytes",
				i, len(args), used, err, len(one))
		}
		input = input[used:]
	}
	if len(input) != 0 {
		t.Fatalf("%d bytes remain after the last command, want 0", len(input))
	}
}

// Parsing a command that arrives in many chunks must take time proportional to its size. Before
// each call, the test overwrites the bytes that the parser has already scanned, so a parser that
// scanned them again would fail.
func TestParser_ScansEachByteOnlyOnce(t *testing.T) {
	var args [][]byte
	for i := range 20_000 {
		args = append(args, fmt.Appendf(nil, "argument %d", i))
	}
	input := encode(args...)
	p := Parser{Limits: DefaultLimits()}
	scratch := make([]byte, len(input))
	for end := 4096; ; end += 4096 {
		end = min(end, len(input))
		copy(scratch, input[:end])
		for i := range min(p.pos, end) {
			scratch[i] = 0xEE
		}
		got, n, err := p.Next(scratch[:end], nil)
		if err != nil {
			t.Fatal(err)
		}
		if n > 0 {
			if len(got) != len(args) || n != len(input) {
				t.Fatalf("Next returned %d arguments in %d bytes, want %d in %d", len(got), n, len(args), len(input))
			}
			return
		}
		// Only the last, incomplete argument may remain unscanned, and each is far shorter than 64
		// bytes.
		if p.pos < end-64 {
			t.Fatalf("after receiving %d bytes, the parser has scanned only %d, want all but the "+
				"last 64 at most", end, p.pos)
		}
	}
}

func TestParser_AppendingToAnArgumentDoesNotOverwriteTheNext(t *testing.T) {
	for _, input := range []string{"*2\r\n$1\r\na\r\n$1\r\nb\r\n", "a b\r\n"} {
		p := Parser{Limits: DefaultLimits()}
		args, _, err := p.Next([]byte(input), nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = append(args[0], "overrun"...)
		if string(args[1]) != "b" {
			t.Errorf("%q: appending to one argument changed the next to %q", input, args[1])
		}
	}
}

func TestParser_ArgumentsAreAppended(t *testing.T) {
	// The command "b" arrives whole (fast path), in two pieces (slow path), and inline. In each
	// case, the existing element "a" must be kept.
	for _, pieces := range [][]string{{"*1\r\n$1\r\nb\r\n"}, {"*1\r\n$1", "\r\nb\r\n"}, {"b\r\n"}} {
		p := Parser{Limits: DefaultLimits()}
		args := [][]byte{[]byte("a")}
		var buf []byte
		for _, piece := range pieces {
			buf = append(buf, piece...)
			args, _, _ = p.Next(buf, args)
		}
		if got := quoted(args); got != `"a" "b"`+"\n" {
			t.Errorf("parsing the pieces %q returned %s, want the arguments a and b", pieces, got)
		}
	}
}

func TestParser_NextDoesNotAllocate(t *testing.T) {
	args := make([][]byte, 0, 16)
	whole := encode([]byte("SET"), []byte("key:000000000001"), []byte("xxx"))
	inline := []byte("SET key \"a b\"\r\n")
	line := make([]byte, len(inline))
	p := Parser{Limits: DefaultLimits()}
	p.Next(whole[:20], args)
	// Warm up the parser, so that it has already allocated the slice that tracks a partial command.
	p.Next(whole, args)
	allocs := testing.AllocsPerRun(100, func() {
		args, _, _ = p.Next(whole, args[:0])
		args, _, _ = p.Next(whole[:20], args[:0])
		args, _, _ = p.Next(whole, args[:0])
		// Next unquotes an inline command in place, so restore it for each run.
		copy(line, inline)
		args, _, _ = p.Next(line, args[:0])
	})
	if allocs != 0 {
		t.Fatalf("Next made %v allocations per run, want 0", allocs)
	}
}

// A client must not be able to make the server allocate memory merely by announcing a huge argument
// count or length.
func TestParser_DoesNotAllocateForDeclaredLengths(t *testing.T) {
	for _, input := range []string{"*1048576\r\n", "*1\r\n$536870912\r\n", "*1048576\r\n$536870912\r\n"} {
		const runs = 100
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range runs {
			p := Parser{Limits: DefaultLimits()}
			if _, n, err := p.Next([]byte(input), nil); n != 0 || err != nil {
				t.Fatalf("Next on an incomplete request = %d, %v, want 0 bytes and no error", n, err)
			}
		}
		runtime.ReadMemStats(&after)
		bytesAllocated := (after.TotalAlloc - before.TotalAlloc) / runs
		if bytesAllocated > 1024 {
			t.Errorf("parsing %q allocated %d bytes, want at most 1024", input, bytesAllocated)
		}
	}
}

func TestParser_ReleasesMemoryAfterALargeCommand(t *testing.T) {
	args := make([][]byte, 100_000)
	input := encode(args...)
	p := Parser{Limits: DefaultLimits()}
	// Withhold the last byte, which forces the parser to record a span for each argument.
	p.Next(input[:len(input)-1], nil)
	if _, n, err := p.Next(input, nil); n != len(input) || err != nil {
		t.Fatalf("Next consumed %d bytes with the error %v, want %d bytes", n, err, len(input))
	}
	if cap(p.complete) > maxKeptSpans {
		t.Fatalf("the parser retains capacity for %d arguments, want at most %d", cap(p.complete), maxKeptSpans)
	}
}

func FuzzNext(f *testing.F) {
	for _, seed := range []string{"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", "SET k \"a\\x41\"\r\n", "*-1\r\n*0\r\n", "*1\r\n$536870912\r\n", "GET / HTTP/1.1\r\n", "*3\r\n$1\r\na"} {
		f.Add([]byte(seed), uint8(3))
	}
	f.Fuzz(func(t *testing.T, input []byte, piece uint8) {
		var ends []int
		for at := int(piece); at < len(input) && piece > 0; at += int(piece) {
			ends = append(ends, at)
		}
		want := outcome(DefaultLimits(), bytes.Clone(input))
		if got := outcome(DefaultLimits(), bytes.Clone(input), ends...); got != want {
			t.Fatalf("parsing in chunks of %d bytes:\n%swant the result for the unsplit input:\n%s", piece, got, want)
		}
		checkAllocation(t, input)
	})
}

// checkAllocation verifies that the parser's memory use is proportional to the size of input,
// regardless of the lengths that input declares. In the worst case, an inline command has one
// argument for every 2 bytes. Each argument needs a 24-byte slice header, and slice growth can
// double the total.
func checkAllocation(t *testing.T, input []byte) {
	p := Parser{Limits: DefaultLimits()}
	var args [][]byte
	peak := 0
	for rest := bytes.Clone(input); ; {
		var n int
		var err error
		args, n, err = p.Next(rest, args[:0])
		// A slice header takes 24 bytes, and a span 16.
		peak = max(peak, cap(args)*24+cap(p.complete)*16)
		if n == 0 || err != nil {
			break
		}
		rest = rest[n:]
	}
	if ceiling := 1024 + 2*24*len(input); peak > ceiling {
		t.Fatalf("parsing %d bytes of input used %d bytes of memory, want at most %d", len(input), peak, ceiling)
	}
}

func BenchmarkNext(b *testing.B) {
	for _, bench := range []struct {
		name string
		args []string
	}{
		{"SET", []string{"SET", "key:000000000001", "xxx"}},
		{"GET", []string{"GET", "key:000000000001"}},
		{"SET1K", []string{"SET", "key:000000000001", strings.Repeat("x", 1024)}},
	} {
		b.Run(bench.name, func(b *testing.B) {
			var args [][]byte
			for _, arg := range bench.args {
				args = append(args, []byte(arg))
			}
			const pipeline = 128
			one := encode(args...)
			input := bytes.Repeat(one, pipeline)
			p := Parser{Limits: DefaultLimits()}
			b.SetBytes(int64(len(one)))
			b.ReportAllocs()
			rest := input
			for b.Loop() {
				var n int
				args, n, _ = p.Next(rest, args[:0])
				if rest = rest[n:]; len(rest) == 0 {
					rest = input
				}
			}
		})
	}
}

// The command's last argument looks like RESP headers, which the Skipper must treat as data.
func TestSkipper_StopsAtTheEndOfTheCommandForAnyChunkSize(t *testing.T) {
	const command, next = "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$12\r\n$1\r\n*2\r\n$0\r\n\r\n", "*1\r\n$4\r\nPING\r\n"
	for step := 1; step <= len(command+next); step++ {
		var s Skipper
		consumed := 0
		done := false
		for arrived := 0; !done && arrived < len(command+next); {
			arrived = min(arrived+step, len(command+next))
			n, finished, err := s.Skip([]byte((command + next)[consumed:arrived]))
			if err != nil {
				t.Fatalf("Skip in chunks of %d bytes: %v", step, err)
			}
			consumed += n
			done = finished
		}
		if !done || consumed != len(command) {
			t.Errorf("Skip in chunks of %d bytes consumed %d bytes (complete: %v), want %d",
				step, consumed, done, len(command))
		}
	}
	for _, invalid := range []string{
		"*1\r\n:3\r\n", "*1\r\n$-1\r\n", "*1\r\n$x\r\n", "*1\r\n$9223372036854775807\r\n",
	} {
		if _, _, err := new(Skipper).Skip([]byte(invalid)); err == nil {
			t.Errorf("Skip(%q) succeeded, want an error", invalid)
		}
	}
}
