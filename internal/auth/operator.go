package auth

import (
	"crypto/subtle"
	"net"
	"net/netip"
	"slices"
)

// OperatorName is a built-in login for anyone who can read a node's data directory. The node writes
// a new password for it to that directory at every startup. The operator is not one of the
// cluster's stored users: the password is valid on only that node and only from the same machine,
// and it works even when no majority is available.
const OperatorName = "node-operator"

// operator has full permissions, because anyone who can read the data directory already has access
// to all the data. It must not be modified.
var operator = &User{Name: OperatorName, all: true, credentials: credentials{enabled: true}}

// isOperator reports whether the credentials are a valid operator login from this machine. These
// attempts are not rate limited, because the password is too long to guess.
func (s *Users) isOperator(addr netip.Addr, name, password string) bool {
	want := s.operatorPassword.Load()
	if name != OperatorName || want == nil {
		return false
	}
	return subtle.ConstantTimeCompare([]byte(password), []byte(*want)) == 1 && isOwnAddress(addr)
}

// isLoopback reports whether a client is connected through the loopback interface or a Unix socket.
func isLoopback(addr netip.Addr) bool { return !addr.IsValid() || addr.Unmap().IsLoopback() }

// isOwnAddress reports whether addr belongs to this machine. Checking for loopback is not enough,
// because a node might listen only on a public address.
func isOwnAddress(addr netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // on error, only loopback addresses match
	return isLoopback(addr) || slices.ContainsFunc(own, func(a net.Addr) bool {
		ipNet, ok := a.(*net.IPNet)
		return ok && ipNet.IP.Equal(addr.AsSlice())
	})
}
