package syserr

import (
	"net"
	"os"
	"testing"
)

// The errors come from the operating system, so this test checks the table of the platform on which
// it runs. Package test/platforms covers full disks.
func TestIs_RecognizesRealErrors(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	errs := map[Condition]error{}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	_, errs[AddressInUse] = net.Listen("tcp", listener.Addr().String())

	client, err := net.Dial("tcp", listener.Addr().String())
	must(err)
	defer client.Close()
	// The client's own port is reserved, but nothing listens on it.
	_, errs[ConnectionRefused] = net.Dial("tcp", client.LocalAddr().String())

	server, err := listener.Accept()
	must(err)
	must(server.(*net.TCPConn).SetLinger(0))
	must(server.Close())
	_, errs[ConnectionReset] = client.Read(make([]byte, 1))

	r, w, err := os.Pipe()
	must(err)
	defer w.Close()
	must(r.Close())
	_, errs[BrokenPipe] = w.WriteString("x")

	for want, err := range errs {
		for c := range posixErrors {
			if got := Is(err, c); got != (c == want) {
				t.Errorf("Is(%v, %d) = %t, want true only for condition %d", err, c, got, want)
			}
		}
	}
}
