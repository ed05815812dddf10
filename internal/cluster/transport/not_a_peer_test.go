package transport

import (
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// This file tests the diagnosis that an operator gets after configuring the wrong address for a
// peer. A node's peer port is the port on which it accepts other nodes. If a server does not
// respond to the handshake, the dialer sends a blank line to provoke a response, and guesses the
// protocol from its first five bytes.

// startFakeServer starts a server that calls respond for each connection, and returns its address.
// The server stops when the test ends.
func startFakeServer(t *testing.T, respond func(c net.Conn)) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.SetDeadline(time.Now().Add(waitLimit))
			respond(c)
			c.Close()
		}
	}()
	t.Cleanup(func() { l.Close(); <-done })
	return l.Addr().String()
}

// readUntilBlankLine reads up to the first blank line, as a line-based server does before it
// responds.
func readUntilBlankLine(c net.Conn) {
	var seen []byte
	b := make([]byte, 1)
	for !bytes.HasSuffix(seen, []byte("\r\n\r\n")) {
		if _, err := c.Read(b); err != nil {
			return
		}
		seen = append(seen, b[0])
	}
}

// Dialing a server that speaks another protocol returns a NotAPeerError that describes the server.
// A server that is silent, slow or closes the connection could be an unhealthy node, so it must not
// produce that error.
func TestDial_RecognizesServersThatAreNotPeerPorts(t *testing.T) {
	t.Parallel()
	// Start a real transport as node 1. Its handshake timeout is short because several cases have
	// to wait for it. The calls below never get past the handshake, so their kind (1) and body
	// (nil) are irrelevant.
	a := startNode(t, newAddrBook(), 1, func(o *Options) { o.Limits.Handshake = 300 * time.Millisecond })
	for name, test := range map[string]struct {
		respond func(c net.Conn)
		want    string
	}{
		"a RESP server that replies immediately": {func(c net.Conn) {
			io.WriteString(c, "-ERR Protocol error: no\r\n")
			readUntilBlankLine(c)
		}, "it is the client port"},
		"a RESP server that waits for a line": {func(c net.Conn) {
			readUntilBlankLine(c)
			io.WriteString(c, "-NOAUTH Authentication required\r\n")
		}, "it is the client port"},
		"an HTTP server": {func(c net.Conn) {
			readUntilBlankLine(c)
			io.WriteString(c, "HTTP/1.1 400 Bad Request\r\n")
		}, "it is an HTTP server"},
		// These bytes are a TLS alert record.
		"a TLS server": {func(c net.Conn) { c.Write([]byte{0x15, 3, 3, 0, 2, 2, 10}) },
			"use the same peer TLS settings"},
		"another server": {func(c net.Conn) { io.WriteString(c, "SSH-2.0-x\r\n") }, `"SSH-2"`},
	} {
		t.Run(name, func(t *testing.T) {
			addr := startFakeServer(t, test.respond)
			_, err := a.Call(t.Context(), addr, 1, nil)
			if !errors.As(err, new(*NotAPeerError)) || !strings.Contains(err.Error(), test.want) || !strings.HasPrefix(err.Error(), addr) {
				t.Error(err)
			}
		})
	}
	// These servers could be real nodes. The slow ones respond only to the blank line that the
	// dialer sends as a probe after the handshake has timed out.
	for name, respond := range map[string]func(c net.Conn){
		"silence":                   func(c net.Conn) { io.Copy(io.Discard, c) },
		"an immediate close":        func(c net.Conn) {},
		"a slow node with a secret": func(c net.Conn) { readUntilBlankLine(c); io.WriteString(c, proofMagic) },
		"a slow node": func(c net.Conn) {
			readUntilBlankLine(c)
			c.Write((&helloReply{version: 1, node: nodeID(3)}).append(nil))
		},
	} {
		if _, err := a.Call(t.Context(), startFakeServer(t, respond), 1, nil); err == nil ||
			errors.As(err, new(*NotAPeerError)) {
			t.Errorf("%s: Call() = %v, want an error other than NotAPeerError", name, err)
		}
	}
}
