package rdb

// ExpandedSize returns the length that a payload of Redis's DUMP command would have if none of its
// strings were compressed. It does not allocate or verify the payload. For a corrupt payload, only
// the readable part is expanded.
func ExpandedSize(payload []byte) int64 {
	if len(payload) < 1+trailerBytes {
		return int64(len(payload))
	}
	// A payload is a one-byte type code, the value, and a trailer with the version and checksum.
	// skip walks over the value using the layout for its type (shapeOf), and adds up in d.saved the
	// bytes that compression has saved in each string.
	d := decoder{b: payload[1 : len(payload)-trailerBytes]}
	d.skip(shapeOf(payload[0]))
	return int64(len(payload)) + d.saved
}

// Longest returns the length of the longest string in v, whether that is the string value itself, a
// field, an element, or the name of a group, consumer or producer. A module value counts as a
// single string.
func (v *Value) Longest() int {
	if v.Module != nil {
		return v.Module.Bytes()
	}
	n := len(v.Text)
	for _, e := range v.Elements {
		n = max(n, len(e.Key), len(e.Value))
	}
	if v.Stream == nil {
		return n
	}
	for _, entry := range v.Stream.Entries {
		for _, part := range entry.Fields {
			n = max(n, len(part))
		}
	}
	for _, g := range v.Stream.Groups {
		n = max(n, len(g.Name))
		for _, c := range g.Consumers {
			n = max(n, len(c.Name))
		}
	}
	if v.Stream.Producers == nil {
		return n
	}
	for _, p := range v.Stream.Producers.List {
		for _, r := range p.Requests {
			n = max(n, len(p.Name), len(r.Key))
		}
	}
	return n
}
