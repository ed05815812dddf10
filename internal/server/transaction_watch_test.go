//go:build integration || long

package server

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
)

func TestExec_AnswersNilInPlaceOfARedirection(t *testing.T) {
	const aborted = "+OK\r\n+QUEUED\r\n*-1\r\n"
	for name, move := range map[string]func(*peer){
		"another leader":  func(p *peer) { p.elsewhere("10.0.0.2:7000", 0) },
		"without address": func(p *peer) { p.elsewhere("", 0) },
		"no leader":       func(p *peer) { p.leaderless(0) },
	} {
		for _, command := range []string{"SET @ 1", "GET @", "EVAL return(1) 1 @"} {
			h, p := clustered(t, harnessOptions{})
			c := h.connect()
			key := h.keyIn(0)
			transaction := "MULTI\r\n" + strings.ReplaceAll(command, "@", key) + "\r\nEXEC\r\n"
			c.input("WATCH " + key + "\r\n")
			move(p)
			if got := c.input(transaction); got != aborted {
				t.Errorf("%s, %s: the transaction returned %q, want %q", name, command, got, aborted)
			}
			if got := c.input(transaction); !strings.Contains(got, "-EXECABORT") {
				t.Errorf("%s, %s, without WATCH: %q", name, command, got)
			}
		}
	}
}

func TestExec_AnswersNilOnlyIfNothingWasExecuted(t *testing.T) {
	h, p := clustered(t, harnessOptions{})
	c := h.connect()
	key := h.keyIn(0)
	for fault, want := range map[error]string{
		&partition.NotLeaderError{Addr: "10.0.0.2:7000"}: "*-1\r\n",
		partition.ErrNoLeader:                            "*-1\r\n",
		partition.ErrUnknownOutcome:                      "-ERR leadership was lost, and the write may or may not have taken effect\r\n",
	} {
		c.input("WATCH " + key + "\r\nMULTI\r\nSET " + key + " 1\r\nEXEC\r\n")
		p.fail(fault)
		if got := c.ready(); got != want {
			t.Errorf("with the fault %v, the transaction returned %q, want %q", fault, got, want)
		}
	}
}

func TestWatch_ARedirectionBeforeMultiIsAnErrorOnce(t *testing.T) {
	for _, command := range []string{"GET", "INCR", "WATCH"} {
		h, p := clustered(t, harnessOptions{})
		c := h.connect()
		key := h.keyIn(0)
		other := h.keyIn(1)
		c.input("WATCH " + key + "\r\n")
		p.elsewhere("10.0.0.2:7000", 0, 1)
		for _, step := range [][2]string{{other, "-MOVED "}, {key, "-ERR the leader"}, {key, "-MOVED "}} {
			if got := c.input(command + " " + step[0] + "\r\n"); !strings.HasPrefix(got, step[1]) {
				t.Errorf("%s %s: %q, want %q", command, step[0], got, step[1])
			}
		}
		if got := c.input("MULTI\r\nSET " + other + " 1\r\nEXEC\r\n"); got != "+OK\r\n+QUEUED\r\n*-1\r\n" {
			t.Errorf("the transaction after the redirection: %q", got)
		}
	}
}
