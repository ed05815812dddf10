package otlp

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"
)

// Span is a piece of work with a duration.
type Span struct {
	Name       string
	Parent     *Parent // nil: the span begins a trace
	Start, End time.Time
	Attributes []Attribute
	Error      string // "": none
}

// Attribute describes a span. The names are those of OpenTelemetry's semantic conventions, where they exist.
type Attribute struct{ Key, Value string }

// Parent is the span of a client that a span belongs to.
type Parent struct {
	Trace   [16]byte
	Span    [8]byte
	Sampled bool // the client records this trace
}

// errTraceparent is the error for a trace context that cannot be read.
var errTraceparent = errors.New("not a trace context, such as 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")

// ParseParent reads a trace context: the value of the header traceparent
// (https://www.w3.org/TR/trace-context/, version 00).
func ParseParent(text string) (*Parent, error) {
	if len(text) < 55 || text[2] != '-' || text[35] != '-' || text[52] != '-' ||
		text[:2] == "ff" || (len(text) > 55 && (text[:2] == "00" || text[55] != '-')) {
		return nil, errTraceparent
	}
	var p Parent
	var version, flags [1]byte
	for _, part := range []struct {
		to   []byte
		text string
	}{{version[:], text[:2]}, {p.Trace[:], text[3:35]}, {p.Span[:], text[36:52]}, {flags[:], text[53:55]}} {
		if _, err := hex.Decode(part.to, []byte(part.text)); err != nil {
			return nil, errTraceparent
		}
	}
	if p.Trace == [16]byte{} || p.Span == [8]byte{} {
		return nil, errTraceparent
	}
	p.Sampled = flags[0]&1 != 0
	return &p, nil
}

// The messages of OTLP, as JSON (https://opentelemetry.io/docs/specs/otlp/#json-protobuf-encoding).
type (
	request struct {
		ResourceSpans []resourceSpans `json:"resourceSpans"`
	}
	resourceSpans struct {
		Resource   resource     `json:"resource"`
		ScopeSpans []scopeSpans `json:"scopeSpans"`
	}
	resource struct {
		Attributes []keyValue `json:"attributes"`
	}
	scopeSpans struct {
		Scope scope  `json:"scope"`
		Spans []span `json:"spans"`
	}
	scope struct {
		Name string `json:"name"`
	}
	span struct {
		TraceID    string     `json:"traceId"`
		SpanID     string     `json:"spanId"`
		ParentID   string     `json:"parentSpanId,omitempty"`
		Name       string     `json:"name"`
		Kind       int        `json:"kind"`
		Start      string     `json:"startTimeUnixNano"`
		End        string     `json:"endTimeUnixNano"`
		Attributes []keyValue `json:"attributes,omitempty"`
		Status     *status    `json:"status,omitempty"`
	}
	status struct {
		Code    int    `json:"code"`
		Message string `json:"message"`
	}
	keyValue struct {
		Key   string `json:"key"`
		Value value  `json:"value"`
	}
	value struct {
		String string `json:"stringValue"`
	}
)

const (
	kindServer  = 2
	statusError = 2
)

func encode(o *Options, spans []Span) []byte {
	out := make([]span, len(spans))
	for i := range spans {
		s := &spans[i]
		trace := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, rand.Uint64()|1), rand.Uint64())
		parent := ""
		if s.Parent != nil {
			trace = s.Parent.Trace[:]
			parent = hex.EncodeToString(s.Parent.Span[:])
		}
		out[i] = span{
			TraceID:    hex.EncodeToString(trace),
			SpanID:     hex.EncodeToString(binary.BigEndian.AppendUint64(nil, rand.Uint64()|1)),
			ParentID:   parent,
			Name:       s.Name,
			Kind:       kindServer,
			Start:      strconv.FormatInt(s.Start.UnixNano(), 10),
			End:        strconv.FormatInt(s.End.UnixNano(), 10),
			Attributes: keyValues(s.Attributes),
		}
		if s.Error != "" {
			out[i].Status = &status{statusError, s.Error}
		}
	}
	service := keyValues([]Attribute{
		{"service.name", o.Service},
		{"service.version", o.Version},
		{"service.instance.id", o.Instance},
	})
	text, err := json.Marshal(request{[]resourceSpans{{resource{service}, []scopeSpans{{scope{"vegadb"}, out}}}}})
	if err != nil {
		panic(err) // there are only strings and numbers
	}
	return text
}

func keyValues(attributes []Attribute) []keyValue {
	var all []keyValue
	for _, a := range attributes {
		all = append(all, keyValue{a.Key, value{a.Value}})
	}
	return all
}
