// Package fakenode is the server side of the native protocol, for tests of its clients. It accepts
// connections, performs the handshake and decodes the requests. The test supplies the replies, so it
// can also delay them, corrupt them or drop the connection:
//
//	s := &fakenode.Server{Handle: func(c *fakenode.Conn, r *wire.Request) {
//		c.Out = wire.AppendReply(c.Out, r.ID, wire.OK, 0, r.Body)
//	}}
//	s.Serve(listener)
//	defer s.Stop()
//
// Each connection has its own goroutine. The package stores no data and knows no cluster.
package fakenode
