//go:build simulated

package world

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// revocationTime is the time after an acknowledged ACL change by which a revoked permission must
// have stopped working.
const revocationTime = 5 * time.Second

// revocations lists the ways in which the user "thief" can lose access. If keepsConnections is set,
// the change does not affect connections that are already authenticated.
var revocations = []struct {
	command          string
	keepsConnections bool
}{
	{"acl deluser thief", false},
	{"acl setuser thief resetkeys resetchannels", false},
	{"acl setuser thief -@all", false},
	{"acl setuser thief resetpass >new", true},
	{"acl setuser thief off", true},
}

// usersStored reports whether reply confirms that an ACL change was stored, even if not all servers
// have confirmed it yet.
func usersStored(reply lincheck.Reply) bool {
	return reply.Outcome == lincheck.OK || strings.Contains(reply.Error, wire.UnconfirmedUsersText)
}

// revocation revokes a user's permissions while a node has one or two persistent faults. Starting
// five seconds later, and until well after the faults have ended, the user tries to run commands on
// that node. None of them may succeed.
func (d drill) revocation() error {
	faulty := pick(d.faultRand, []*machine{d.leader, d.other(d.leader)})
	admin := d.clientOf(d.other(faulty), "administrator").redis
	defer admin.close()
	if err := d.retryCommand(admin, "acl setuser thief on >old ~* &* +@all"); err != nil {
		return err
	}
	change := pick(d.faultRand, revocations)
	thieves := make([]*user, 4)
	for i := range thieves {
		thief := d.clientOf(faulty, fmt.Sprint("thief ", i))
		defer thief.redis.close()
		// Log in before the change only if it must also affect open connections. Otherwise, the
		// thieves first log in after it.
		if !change.keepsConnections && !d.trySteal(thief) {
			return errors.New("a command failed before its permission was revoked")
		}
		thieves[i] = thief
	}

	heal := sync.OnceFunc(d.injectLasting(faulty))
	defer heal()
	time.Sleep(d.long())
	if err := d.retryCommand(admin, change.command); err != nil {
		return err
	}
	time.Sleep(revocationTime)
	// Delete the keys, so that their existence at the end reveals an unauthorized write even if its
	// reply was lost.
	if err := d.retryCommand(admin, "del stolen{a} stolen{b}"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(d.ctx, 7*time.Second)
	defer cancel()
	var attempts sync.WaitGroup
	for _, thief := range thieves {
		attempts.Go(func() {
			for sleepAbout(ctx, thief.rng, 200) {
				if d.trySteal(thief) {
					d.fail("node %d served the user more than five seconds after %q", faulty.number, change.command)
				}
			}
		})
	}
	time.Sleep(d.long())
	heal()
	attempts.Wait()
	if reply := admin.do(d.ctx, "exists", "stolen{a}", "stolen{b}"); reply.Outcome == lincheck.OK && reply.Got != "0" {
		return fmt.Errorf("a write through node %d took effect after %q", faulty.number, change.command)
	}
	return d.retryCommand(admin, "acl deluser thief")
}

// injectLasting injects a random persistent fault into m. One time in three, it also hangs the
// disk, so that the node cannot learn of ACL changes through its log.
func (d drill) injectLasting(m *machine) (end func()) {
	if d.faultRand.IntN(3) == 0 {
		m.disk.hang(false)
	}
	fault := pick(d.faultRand, lastingFaults)
	d.announce("lasting "+fault.name, m)
	endFault := fault.inject(d.World, m)
	return func() {
		m.disk.heal()
		endFault()
	}
}

// retryCommand retries a command until it is acknowledged.
func (d drill) retryCommand(c *redisConn, command string) error {
	for {
		reply := c.do(d.ctx, strings.Fields(command)...)
		if usersStored(reply) {
			return nil
		}
		if !sleepAbout(d.ctx, d.faultRand, 50) {
			return fmt.Errorf("%s: %s", command, reply.Error)
		}
	}
}

// trySteal logs in as the user "thief", sends a command that involves other nodes, and reports
// whether the command succeeded.
func (d drill) trySteal(u *user) bool {
	ctx, cancel := timeLimit(replyTimeout)
	defer cancel()
	if u.redis.conn == nil && u.redis.do(ctx, "auth", "thief", "old").Got != "OK" {
		u.redis.close() // otherwise the connection would act as the default user
		return false
	}
	key := pick(u.rng, []string{"stolen{a}", "stolen{b}"})
	reply := u.redis.do(ctx, pick(u.rng, [][]string{
		{"get", key},
		{"set", key, ""},
		{"eval", "return redis.call('set', KEYS[1], '')", "1", key},
		{"mget", "stolen{a}", "stolen{b}"},
		{"mset", "stolen{a}", "", "stolen{b}", ""},
	})...)
	// A definite error reply, such as NOPERM, has the outcome OK and a text that starts with "!".
	return reply.Outcome == lincheck.OK && !strings.HasPrefix(reply.Got, "!")
}
