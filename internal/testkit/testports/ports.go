package testports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

const (
	// The ports are below the range that systems use for outgoing connections, which claim nothing.
	lowest, end = 20_000, 32_000
	blockSize   = 10
)

// Take returns the first of n consecutive TCP ports on loopback. They are free, and no other call returns
// one of them before the test has ended.
func Take(t testing.TB, n int) (first int) {
	t.Helper()
	first, release, err := Claim(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return first
}

// Claim is Take for a program that is no test. The ports are claimed until release is called.
func Claim(n int) (first int, release func(), err error) {
	blocks := (n + blockSize - 1) / blockSize
	for range 1000 {
		first = lowest + blockSize*rand.IntN((end-lowest)/blockSize-blocks+1)
		release, ok := claim(first, blocks)
		if ok && areFree(first, n) {
			return first, release, nil
		}
		release()
	}
	return 0, nil, fmt.Errorf("found no %d free ports", n)
}

// claim claims blocks of ports. Call release also if ok is false.
func claim(first, blocks int) (release func(), ok bool) {
	var sockets []net.PacketConn
	release = func() {
		for _, s := range sockets {
			s.Close()
		}
	}
	for i := range blocks {
		s, err := net.ListenPacket("udp", address(first+i*blockSize))
		if err != nil {
			return release, false
		}
		sockets = append(sockets, s)
	}
	return release, true
}

func areFree(first, n int) bool {
	for port := first; port < first+n; port++ {
		l, err := net.Listen("tcp", address(port))
		if err != nil {
			return false
		}
		l.Close()
	}
	return true
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
