package meta

import (
	"cmp"
	"strings"
)

// NameOf returns a display name for m that is unique among the members. It takes one of these
// forms:
//
//	db1            the name that the node reported
//	laptop:7012    with the client port, if a member on another port has the same name
//	db1/3f2a       with an ID prefix, if another member has the same name and port,
//	               as happens when a dead node is replaced
//
// The suffixes are derived from the member itself rather than from its position in the member list,
// so they keep identifying it when other members join or leave.
func (s *State) NameOf(m *Member) string {
	id := m.ID.String()
	port := ""
	idDigits := 0
	for i := range s.Members {
		switch other := &s.Members[i]; {
		case other.Name != m.Name || other.ID == m.ID:
		case other.port() != m.port():
			port = m.port()
		// Four hex digits are enough if the first two bytes of the IDs differ.
		case other.ID[0] != m.ID[0] || other.ID[1] != m.ID[1]:
			idDigits = max(idDigits, 4)
		default:
			idDigits = len(id)
		}
	}
	name := cmp.Or(m.Name, "node") + port
	if idDigits > 0 {
		name += "/" + id[:idDigits]
	}
	return name
}

// port returns the member's client port, including the leading colon.
func (m *Member) port() string { return m.Addr[max(strings.LastIndexByte(m.Addr, ':'), 0):] }
