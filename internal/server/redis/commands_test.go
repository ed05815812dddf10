//go:build integration || long

package redis

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests argument parsing and reply formatting for individual commands, without a server.
// Most tables map a command line to either a summary of the parsed result or the expected error
// text.

// argsOf splits a command into arguments.
func argsOf(line string) (args [][]byte) {
	for _, word := range strings.Fields(line) {
		args = append(args, []byte(word))
	}
	return args
}

// reply calls write with a RESP2 writer and returns the output.
func reply(write func(w *resp.Writer)) string {
	w := resp.Writer{Proto: 2}
	write(&w)
	return string(w.Buf)
}

// A successful parse is summarized as the protocol version, followed by the user and client name.
func TestHello_ParsesProtocolUserAndName(t *testing.T) {
	for line, want := range map[string]string{
		"HELLO":                         "2 user= name=",
		"HELLO 3":                       "3 user= name=",
		"HELLO 2 AUTH ann pw SETNAME x": "2 user=ann name=x",
		"hello 3 setname y auth ann pw": "3 user=ann name=y",
		"HELLO three":                   "ERR Protocol version is not an integer or out of range",
		"HELLO 4":                       "NOPROTO unsupported protocol version",
		"HELLO 3 AUTH ann":              "ERR Syntax error in HELLO option 'AUTH'",
		"HELLO 3 SETNAME":               "ERR Syntax error in HELLO option 'SETNAME'",
		"HELLO 3 SETNAME a\x01":         "ERR Client names cannot contain spaces, newlines or special characters.",
	} {
		// The connection currently uses RESP2, which a HELLO without a version leaves unchanged.
		h, err := parseHello(argsOf(line), 2)
		got := fmt.Sprintf("%d user=%s name=%s", h.Proto, h.User, h.Name)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("parseHello(%q) = %q, want %q", line, got, want)
		}
	}
}

func TestAuth_RateLimitErrorIncludesRetryDelay(t *testing.T) {
	// The delay is reported in whole seconds, so 1.5 s becomes 2 s.
	limited := fmt.Errorf("login: %w", &auth.LimitedError{RetryAfter: 1500 * time.Millisecond})
	if got := loginError(limited).Error(); !strings.HasSuffix(got, "try again in 2 s") {
		t.Errorf("loginError(rate limited) = %q, want a hint to try again in 2 s", got)
	}
	// An unrecognized failure is reported as a wrong password.
	if got := loginError(errors.New("any other")); got != errWrongPassword {
		t.Errorf("loginError(other error) = %v, want errWrongPassword", got)
	}
}

// A successful parse is summarized as "cursor count pattern type". For example, "0 10 " is cursor 0
// with the default count of 10, no pattern and no type. The test also covers the options of
// FLUSHALL.
func TestScan_ChecksItsArguments(t *testing.T) {
	for line, want := range map[string]string{
		"SCAN 0": "0 10  ",
		// The largest valid cursor is 2^53-1, so the second of these is one too large.
		"SCAN 9007199254740991 COUNT 1": "0 1  ",
		"SCAN 9007199254740992":         "ERR invalid cursor",
		// A number that no server has returned starts the scan from the beginning.
		"scan 5 match a* count 99999 type set": "0 99999 a* set",
		"SCAN -1":                              "ERR invalid cursor",
		"SCAN 0 COUNT":                         "ERR syntax error",
		"SCAN 0 COUNT 0":                       "ERR syntax error",
		"SCAN 0 COUNT x":                       request.ErrNotInteger.Error(),
		"SCAN 0 LIMIT 3":                       "ERR syntax error",
	} {
		o, err := request.ParseScan(argsOf(line))
		got := fmt.Sprintf("%d %d %s %s", o.Cursor, o.Count, o.Pattern, o.Type)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("ParseScan(%q) = %q, want %q", line, got, want)
		}
	}
	// FLUSHALL accepts at most one option, which must be SYNC or ASYNC.
	for line, wantOK := range map[string]bool{
		"FLUSHALL": true, "FLUSHALL async": true, "FLUSHALL SYNC": true, "FLUSHALL now": false,
		"FLUSHALL sync sync": false,
	} {
		if err := request.CheckFlush(argsOf(line)); (err == nil) != wantOK {
			t.Errorf("CheckFlush(%q) = %v, want success: %v", line, err, wantOK)
		}
	}
}

func TestReadLevels_RoundTripThroughTheirNames(t *testing.T) {
	// Every level must parse from its name and print as the same text. Only "bounded" takes an
	// argument, the maximum staleness in milliseconds.
	for level := wire.ConsistencyDefault; level <= wire.Local; level++ {
		line := "VEGA CONSISTENCY " + level.Name()
		if level == wire.Bounded {
			line += " 250"
		}
		r, err := parseReadLevel(argsOf(line))
		if err != nil || r.Level != level || "VEGA CONSISTENCY "+r.String() != line {
			t.Errorf("parseReadLevel(%q) = %v, %v, want level %v and no error", line, r, err, level)
		}
	}
	// These must be rejected: an unknown level, a missing argument, an extra argument, and ages
	// that are negative, longer than one hour or not a number.
	for _, line := range []string{
		"VEGA CONSISTENCY strong", "VEGA CONSISTENCY bounded", "VEGA CONSISTENCY local 3", "VEGA CONSISTENCY bounded -1",
		"VEGA CONSISTENCY bounded 3600001", "VEGA CONSISTENCY bounded x",
	} {
		if r, err := parseReadLevel(argsOf(line)); err == nil {
			t.Errorf("parseReadLevel(%q) = %v, want an error", line, r)
		}
	}
}

// The test defines three sections. "More" is marked Extra, so INFO includes it only if it is
// requested by name or with "all" or "everything".
func TestInfo_ReturnsRequestedSections(t *testing.T) {
	write := func(_ infoView, b *infoText) { b.Add("of", "x") }
	sections := []infoSection{{Name: "One", Write: write}, {Name: "Two", Write: write}, {Name: "More", Write: write, Extra: true}}
	// text returns the expected reply that contains the named sections. They always appear in the
	// order of their definition, and an unknown name such as "none" selects nothing.
	text := func(names ...string) string {
		var parts []string
		for _, name := range names {
			parts = append(parts, "# "+name+"\r\nof:x\r\n")
		}
		joined := strings.Join(parts, "\r\n")
		return resptest.Bulk(joined)
	}
	for line, want := range map[string]string{
		"INFO": text("One", "Two"), "INFO default": text("One", "Two"), "INFO TWO": text("Two"), "INFO more one": text("One", "More"),
		"INFO all": text("One", "Two", "More"), "INFO everything": text("One", "Two", "More"), "INFO none": text(),
		"INFO default more": text("One", "Two", "More"),
	} {
		if got := reply(func(w *resp.Writer) { writeInfo(w, argsOf(line), infoView{}, sections) }); got != want {
			t.Errorf("writeInfo(%q) = %q, want %q", line, got, want)
		}
	}
	// As in Redis, a boolean field is written as a number.
	var b infoText
	b.Add("on", true, "n", 7)
	if got, want := b.String(), "on:1\r\nn:7\r\n"; got != want {
		t.Errorf("infoText.String() = %q, want %q", got, want)
	}
}

func TestConfigGet_IsCaseInsensitive(t *testing.T) {
	// parameters stands for a server with three settings, each with the value "v".
	parameters := func(match func(string) bool) (pairs []config.Pair) {
		for _, name := range []string{"addr", "admin-addr", "fsync"} {
			if match(name) {
				pairs = append(pairs, config.Pair{Name: name, Value: "v"})
			}
		}
		return pairs
	}
	// "ADDR" must match addr despite its case, but not admin-addr, and "fs*" must match fsync. The
	// expected reply is the array [addr v fsync v].
	got := reply(func(w *resp.Writer) { writeSettings(w, parameters(matchSettings(argsOf("CONFIG GET ADDR fs*")))) })
	if want := "*4\r\n$4\r\naddr\r\n$1\r\nv\r\n$5\r\nfsync\r\n$1\r\nv\r\n"; got != want {
		t.Errorf("reply to CONFIG GET = %q, want %q", got, want)
	}
}
