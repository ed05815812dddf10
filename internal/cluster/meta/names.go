package meta

import (
	"cmp"
	"strings"
)

// NameOf returns the name by which people know a member. No other member has the same one:
//
//	db1            the name that the node has reported
//	laptop:7012    with its client port, if a member with another port has that name too
//	db1/3f2a       with the first digits of its id, if a member has the same name and port,
//	               for example the replacement of a dead node
//
// The additions come from the member itself, not from its place among the others. So they still describe
// the member when others have come or gone.
func (s *State) NameOf(m *Member) string {
	id := m.ID.String()
	port := ""
	digits := 0
	for i := range s.Members {
		switch other := &s.Members[i]; {
		case other.Name != m.Name || other.ID == m.ID:
		case other.port() != m.port():
			port = m.port()
		case other.ID[0] != m.ID[0] || other.ID[1] != m.ID[1]:
			digits = max(digits, 4)
		default:
			digits = len(id)
		}
	}
	name := cmp.Or(m.Name, "node") + port
	if digits > 0 {
		name += "/" + id[:digits]
	}
	return name
}

// port returns the member's client port with its colon.
func (m *Member) port() string { return m.Addr[max(strings.LastIndexByte(m.Addr, ':'), 0):] }
