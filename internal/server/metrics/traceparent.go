package metrics

import (
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
)

// Parent identifies the client-side span that a command's span is a child of.
type Parent struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool // the client is recording this trace
}

// errTraceparent is returned for a malformed trace context.
var errTraceparent = errors.New("invalid trace context: expected a value such as " +
	"00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")

// traceparent matches a traceparent header. Its groups capture the version, the trace-id, parent-id
// and flags fields together, and any additional fields.
var traceparent = regexp.MustCompile(
	`(?s)^([[:xdigit:]]{2})-([[:xdigit:]]{32}-[[:xdigit:]]{16}-[[:xdigit:]]{2})(-.*)?$`)

// ParseParent parses a trace context in the format of the traceparent header
// (https://www.w3.org/TR/trace-context/, version 00).
func ParseParent(text string) (*Parent, error) {
	match := traceparent.FindStringSubmatch(text)
	if match == nil {
		return nil, errTraceparent
	}
	version := match[1]
	// Versions after 00 are allowed to append fields.
	hasMoreFields := match[3] != ""
	// Decoding cannot fail, because the pattern matches only hexadecimal digits.
	fields, _ := hex.DecodeString(strings.ReplaceAll(match[2], "-", ""))
	// fields holds the 16-byte trace ID, the 8-byte span ID and one byte of flags, whose lowest bit
	// means "sampled".
	p := &Parent{Trace: [16]byte(fields), Span: [8]byte(fields[16:]), Sampled: fields[24]&1 != 0}

	// The specification forbids version ff and all-zero IDs.
	validVersion := version != "ff" && !(version == "00" && hasMoreFields)
	if !validVersion || p.Trace == [16]byte{} || p.Span == [8]byte{} {
		return nil, errTraceparent
	}
	return p, nil
}
