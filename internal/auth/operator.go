package auth

import (
	"crypto/subtle"
	"net"
	"net/netip"
	"slices"
)

// OperatorName is the login for a person who can read the data directory of a node. The node writes a
// new password for it into that directory at each start. It is not a user of the cluster: it works at
// one node, only from that node's machine, and also without a majority.
const OperatorName = "node-operator"

// operator has all rights, because the data directory holds all data anyway. It is never changed.
var operator = &User{Name: OperatorName, all: true, credentials: credentials{enabled: true}}

// isOperator reports whether a login is that of the operator. The password is too long to be guessed.
func (s *Users) isOperator(addr netip.Addr, name, password string) bool {
	right := s.operatorPassword.Load()
	if name != OperatorName || right == nil {
		return false
	}
	return subtle.ConstantTimeCompare([]byte(password), []byte(*right)) == 1 && isOwnAddress(addr)
}

// isLoopback reports whether a client uses the loopback interface or a Unix socket.
func isLoopback(addr netip.Addr) bool { return !addr.IsValid() || addr.Unmap().IsLoopback() }

// isOwnAddress reports whether a client runs on this machine. A node may listen only on a public address.
func isOwnAddress(addr netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // after an error, only loopback counts
	return isLoopback(addr) || slices.ContainsFunc(own, func(a net.Addr) bool {
		ipNet, ok := a.(*net.IPNet)
		return ok && ipNet.IP.Equal(addr.AsSlice())
	})
}
