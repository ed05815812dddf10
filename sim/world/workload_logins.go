//go:build faketime

package world

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// logins is the workload that changes users while nodes restart. Change number n gives the user app the
// password n, or deletes the user. The users file of each node keeps the password 0. The user default needs
// none, so that the other workloads can run beside this one.
type logins struct {
	admin   *user
	begun   int   // the number of the last change that was sent
	applied []int // the acknowledged changes, in order; the file's comes first
	// unknown is set once a change had no reply. It may take effect at any later time.
	unknown bool
}

const usersFile = "users.acl"

// settingsFiles returns a disk with the users file. It has no faults.
func (w *World) settingsFiles() vfs.FS {
	files := vfs.NewMem()
	if err := vfs.ReplaceFile(files, usersFile, "user app on >0 +ping\n"); err != nil {
		w.fail("the users file: %v", err)
	}
	return files
}

func deletesUser(change int) bool { return change%4 == 3 }

func (l *logins) run(ctx context.Context) {
	l.applied = []int{0}
	l.admin.repeat(ctx, func(ctx context.Context) { _ = l.change(ctx) })
}

func (l *logins) change(ctx context.Context) error {
	l.begun++
	command := []string{"acl", "setuser", "app", "on", "resetpass", fmt.Sprint(">", l.begun)}
	if deletesUser(l.begun) {
		command = []string{"acl", "deluser", "app"}
	}
	reply := l.admin.redis.do(ctx, command...)
	switch {
	case usersStored(reply):
		l.applied = append(l.applied, l.begun)
	case reply.Outcome == history.Unknown:
		l.unknown = true
	}
	return errorOf(reply)
}

// tryAtStart tries all passwords at a node that is starting, until it accepts logins. l may be nil.
func (l *logins) tryAtStart(m *machine) {
	if l == nil || len(l.applied) == 0 {
		return
	}
	life := m.running
	applied := l.applied
	m.w.outside.Go(func() {
		for pause := time.Millisecond; m.running == life && !l.try(m, applied); pause = min(pause*3/2, beat) {
			time.Sleep(pause)
		}
	})
}

// try logs in with the passwords of changes that were acknowledged before the node has started. It reports
// whether the node has judged all of them.
func (l *logins) try(m *machine, applied []int) (judged bool) {
	ctx, cancel := timeLimit(requestTime)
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
		wrong := strings.Contains(reply.Got+reply.Error, "WRONGPASS")
		switch {
		case reply.Got == "OK" && password != last:
			m.w.fail("node %d accepts the password %d, although it has started after change %d", m.number, password, last)
		case wrong && password == l.begun && !deletesUser(password) && !l.unknown:
			m.w.fail("node %d refuses the current password %d", m.number, password)
		case !wrong && reply.Got != "OK":
			return false
		}
	}
	m.w.countEvent("logins: tried at a start")
	return true
}

// check makes sure that users can change again.
func (l *logins) check(ctx context.Context) {
	change := func() error {
		ctx, cancel := timeLimit(requestTime)
		defer cancel()
		return l.change(ctx)
	}
	// A node cannot tell a killed router from an isolated one, and reports it as unconfirmed for a minute.
	if err := change(); err == nil {
		return
	} else if l.admin.w.has(kindKill) && strings.Contains(err.Error(), "until they do: router") {
		var cancel context.CancelFunc
		ctx, cancel = timeLimit(time.Minute + requestTime)
		defer cancel()
	}
	l.admin.w.eventually(ctx, "changing a user", change)
}
