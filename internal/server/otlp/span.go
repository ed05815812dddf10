package otlp

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"
)

// Span describes one timed operation in a trace.
type Span struct {
	Name       string
	Parent     *Parent // nil if the span starts a new trace
	Start, End time.Time
	Attributes []Attribute
	Error      string // empty on success
}

// Attribute is a key-value pair attached to a span. Keys follow OpenTelemetry's semantic
// conventions where one applies.
type Attribute struct{ Key, Value string }

// Parent identifies the client-side span that a Span is a child of.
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

// object is a JSON object in an OTLP message
// (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding).
type object = map[string]any

const (
	// These are the OTLP enum values SPAN_KIND_SERVER and STATUS_CODE_ERROR.
	kindServer  = 2
	statusError = 2
)

// encode returns the JSON body of an export request that contains spans.
func encode(o *Options, spans []Span) []byte {
	var encoded []object
	for _, s := range spans {
		encoded = append(encoded, s.encode())
	}
	service := encodeAttributes([]Attribute{
		{"service.name", o.Service},
		{"service.version", o.Version},
		{"service.instance.id", o.Instance},
	})
	text, _ := json.Marshal(object{"resourceSpans": []object{{ // cannot fail with strings and numbers
		"resource":   object{"attributes": service},
		"scopeSpans": []object{{"scope": object{"name": "vegadb"}, "spans": encoded}},
	}}})
	return text
}

// encode returns the OTLP form of s with a new span ID. A span without a parent also gets a new
// trace ID.
func (s *Span) encode() object {
	span := object{
		"traceId": randomID() + randomID(),
		"spanId":  randomID(),
		"name":    s.Name,
		"kind":    kindServer,
		// OTLP's JSON encoding represents 64-bit integers as decimal strings.
		"startTimeUnixNano": fmt.Sprint(s.Start.UnixNano()),
		"endTimeUnixNano":   fmt.Sprint(s.End.UnixNano()),
	}
	if s.Parent != nil {
		span["traceId"] = hex.EncodeToString(s.Parent.Trace[:])
		span["parentSpanId"] = hex.EncodeToString(s.Parent.Span[:])
	}
	if len(s.Attributes) > 0 {
		span["attributes"] = encodeAttributes(s.Attributes)
	}
	if s.Error != "" {
		span["status"] = object{"code": statusError, "message": s.Error}
	}
	return span
}

// randomID returns 8 random bytes in hexadecimal. It sets the lowest bit, because an all-zero ID is
// invalid.
func randomID() string { return fmt.Sprintf("%016x", rand.Uint64()|1) }

func encodeAttributes(attributes []Attribute) (encoded []object) {
	for _, a := range attributes {
		encoded = append(encoded, object{"key": a.Key, "value": object{"stringValue": a.Value}})
	}
	return encoded
}
