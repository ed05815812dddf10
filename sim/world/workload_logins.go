//go:build simulated

package world

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// logins is a workload that changes a user while nodes restart, and checks that a starting node
// never accepts an outdated password.
//
// Change number n either sets the password of the user "app" to n or deletes that user. Each node's
// users file always contains the password 0. The default user does not need a password, so the
// other workloads can run alongside this one.
type logins struct {
	admin    *user
	lastSent int   // number of the last change that was sent
	applied  []int // acknowledged changes in order, starting with the users file's 0
	// unknown is set once a change has gone without a reply. That change may still take effect at
	// any later time.
	unknown bool
}

const usersFile = "users.acl"

// settingsFiles returns a file system that contains the users file. No faults are injected into it.
func (w *World) settingsFiles() vfs.FS {
	files := vfs.NewMem()
	if err := vfs.ReplaceFile(files, usersFile, "user app on >0 +ping\n"); err != nil {
		w.fail("writing the users file: %v", err)
	}
	return files
}

func deletesUser(change int) bool { return change%4 == 3 }

func (l *logins) run(ctx context.Context) {
	l.applied = []int{0}
	l.admin.repeat(ctx, func(ctx context.Context) { _ = l.change(ctx) })
}

func (l *logins) change(ctx context.Context) error {
	l.lastSent++
	command := []string{"acl", "setuser", "app", "on", "resetpass", fmt.Sprint(">", l.lastSent)}
	if deletesUser(l.lastSent) {
		command = []string{"acl", "deluser", "app"}
	}
	reply := l.admin.redis.do(ctx, command...)
	switch {
	case usersStored(reply):
		l.applied = append(l.applied, l.lastSent)
	case reply.Outcome == lincheck.Unknown:
		l.unknown = true
	}
	return errorOf(reply)
}

// tryAtStart repeatedly tries all passwords on a node that is starting, until the node processes
// logins. l may be nil.
func (l *logins) tryAtStart(m *machine) {
	if l == nil || len(l.applied) == 0 {
		return
	}
	proc := m.running
	applied := l.applied
	m.w.outside.Go(func() {
		for pause := time.Millisecond; m.running == proc && !l.try(m, applied); pause = min(pause*3/2, beat) {
			time.Sleep(pause)
		}
	})
}

// try attempts to log in with the password of each change that was acknowledged before the node
// started. It reports whether the node definitely accepted or rejected every password.
func (l *logins) try(m *machine, applied []int) (conclusive bool) {
	ctx, cancel := timeLimit(requestTimeout)
	defer cancel()
	conn, err := l.admin.network.DialContext(ctx, "tcp", m.at(clientPort))
	if err != nil {
		return false
	}
	c := redisConn{conn: conn, in: resp.NewReplyReader(conn)}
	defer c.close()
	last := applied[len(applied)-1]
	deadline, _ := ctx.Deadline()
	for _, password := range applied {
		c.write(deadline, "auth", "app", fmt.Sprint(password))
	}
	for _, password := range applied {
		reply := c.receive(deadline)
		rejected := strings.Contains(reply.Got+reply.Error, "WRONGPASS")
		switch {
		case reply.Got == "OK" && password != last:
			m.w.fail("node %d accepted the old password %d, although it started after change %d",
				m.number, password, last)
		// A rejection is certainly wrong only if no later or unanswered change can have replaced
		// the password.
		case rejected && password == l.lastSent && !deletesUser(password) && !l.unknown:
			m.w.fail("node %d rejected the current password %d", m.number, password)
		case !rejected && reply.Got != "OK":
			return false
		}
	}
	m.w.countEvent("logins: tried at startup")
	return true
}

// check verifies that users can be changed again after the faults have ended.
func (l *logins) check(ctx context.Context) {
	change := func() error {
		ctx, cancel := timeLimit(requestTimeout)
		defer cancel()
		return l.change(ctx)
	}
	// A node cannot distinguish a killed router from an isolated one, so for a minute it reports
	// that the router has not confirmed the change. Workloads kill their routers when they end.
	w := l.admin.w
	if err := change(); err == nil {
		return
	} else if w.routerKilled && strings.Contains(err.Error(), "until they do: router") {
		var cancel context.CancelFunc
		ctx, cancel = timeLimit(time.Minute + requestTimeout)
		defer cancel()
	}
	w.eventually(ctx, "changing a user", change)
}
