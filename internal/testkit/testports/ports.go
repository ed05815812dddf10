package testports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

const (
	// The range is below the ephemeral ports that operating systems assign to outgoing connections,
	// since those connections would ignore our claims.
	rangeStart, rangeEnd = 20_000, 32_000
	blockSize            = 10
)

// Take reserves n consecutive free TCP ports on the loopback interface and returns the first one.
// No other call returns any of these ports until the test ends.
func Take(t testing.TB, n int) (first int) {
	t.Helper()
	first, release, err := Claim(n)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return first
}

// Claim is like Take, but for use outside a test. The ports stay reserved until release is called.
func Claim(n int) (first int, release func(), err error) {
	blocks := (n + blockSize - 1) / blockSize
	for range 1000 {
		// Pick a random block boundary that leaves enough blocks before rangeEnd.
		first = rangeStart + blockSize*rand.IntN((rangeEnd-rangeStart)/blockSize-blocks+1)
		release, ok := claim(first, blocks)
		if ok && areFree(first, n) {
			return first, release, nil
		}
		release()
	}
	return 0, nil, fmt.Errorf("could not find %d consecutive free ports", n)
}

// claim tries to claim the given number of consecutive blocks, starting at port first. It claims a
// block by binding a UDP socket to the block's first port, which locks out other test processes but
// leaves the TCP port available. The caller must call release even if ok is false.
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
