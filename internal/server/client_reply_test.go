//go:build integration || long

package server

import "testing"

func TestClientReply_TurnsRepliesOffAndOn(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	for _, c := range []struct{ input, want string }{
		{"CLIENT REPLY OFF\r\nSET k v\r\nGET k\r\nNOSUCH\r\nMSET a 1 b 2\r\nCLIENT REPLY ON\r\nGET k\r\n", "+OK\r\n" + bulk("v")},
		{"CLIENT REPLY SKIP\r\nSET k w\r\nGET k\r\n", bulk("w")},
		{"CLIENT REPLY SKIP\r\nCLIENT REPLY ON\r\nPING\r\n", "+OK\r\n+PONG\r\n"},
		{"CLIENT REPLY SKIP\r\nEVAL \"return 1\" 0\r\nEVAL \"return 2\" 0\r\n", ":2\r\n"},
		{"EVAL \"return 1\" 0\r\nCLIENT REPLY SKIP\r\nGET k\r\nPING\r\n", ":1\r\n+PONG\r\n"},
		{"CLIENT REPLY SKIP\r\nSUBSCRIBE c\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"},
		{"CLIENT REPLY maybe\r\nPING\r\n", "-ERR syntax error\r\n+PONG\r\n"},
	} {
		if got := h.connect().send(c.input); got != c.want {
			t.Errorf("%q\n got %q\nwant %q", c.input, got, c.want)
		}
	}
}
