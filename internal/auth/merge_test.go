package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/base/config"
)

// The test in this file mixes ACL commands with versions of a users file that reach each node late,
// or not at all. Its model knows only which logins each file lists, and which ones used to work.

type login struct{ user, password string }

// logins is a set of logins. It also stands for the users file that lists them.
type logins map[login]bool

func (l logins) sorted() []login {
	return slices.SortedFunc(maps.Keys(l), func(a, b login) int { return strings.Compare(a.password, b.password) })
}

// of returns the named user's part of the set.
func (l logins) of(user string) logins {
	part := maps.Clone(l)
	maps.DeleteFunc(part, func(x login, _ bool) bool { return x.user != user })
	return part
}

func (l logins) minus(other logins) logins {
	rest := maps.Clone(l)
	maps.DeleteFunc(rest, func(x login, _ bool) bool { return other[x] })
	return rest
}

func (l logins) file() string {
	rules := map[string]string{}
	for _, x := range l.sorted() {
		rules[x.user] += " >" + x.password
	}
	text := opsWith("a")
	for user, passwords := range rules {
		text += "user " + user + " on" + passwords + "\n"
	}
	return text
}

// asOfRelease050 rewrites the node's record as release 0.5.0 would have written it.
func (n *testNode) asOfRelease050() {
	n.record = regexp.MustCompile(withdrawnPrefix+".*\n").ReplaceAllString(n.record, "")
}

// fileModel follows one random run.
type fileModel struct {
	*fakeMeta
	*rand.Rand
	all      logins            // every login that was ever mentioned
	versions []logins          // versions of the users file, oldest first
	version  map[*testNode]int // the version that each node has applied
	// unseen holds, for a node that has lost its history, the logins that were revoked by then.
	unseen  map[*testNode]logins
	valid   logins
	revoked logins
	deleted map[string]bool // users that a command has deleted
	steps   []string
}

func (m *fileModel) newLogin(user string) login {
	x := login{user, fmt.Sprintf("p%03d", len(m.all))}
	m.all[x] = true
	return x
}

func (m *fileModel) pick(l logins) login { return l.sorted()[m.IntN(len(l))] }

// observe updates m.valid from the node, and returns the previous value.
func (m *fileModel) observe(n *testNode) (before logins) {
	synctest.Wait()
	before = m.valid
	m.valid = logins{}
	for x := range m.all {
		if u := n.Find(x.user); u != nil && len(u.passwords.matching(x.password, derive)) > 0 {
			m.valid[x] = true
		}
	}
	maps.Copy(m.revoked, before.minus(m.valid))
	return before
}

// publish creates a new version of the file.
func (m *fileModel) publish() {
	file := maps.Clone(m.versions[len(m.versions)-1])
	x := m.pick(file)
	switch choice := m.IntN(5); {
	case choice == 0:
		file[m.newLogin(fmt.Sprint("file", len(m.all)))] = true
	case choice == 1:
		file[m.newLogin(x.user)] = true
	case choice == 2 && len(file) > 1:
		delete(file, x) // this also removes the user if it has no other password
	default:
		delete(file, x)
		file[m.newLogin(x.user)] = true
	}
	m.versions = append(m.versions, file)
}

// command runs a random ACL command.
func (m *fileModel) command(n *testNode) {
	line := ""
	if choice := m.IntN(6); choice == 0 || len(m.valid) == 0 {
		x := m.newLogin(fmt.Sprint("command", len(m.all)))
		line = x.user + " on >" + x.password
	} else if x := m.pick(m.valid); choice == 1 {
		_, err := n.Delete(m.t.Context(), everybody, []string{x.user})
		must(m.t, err)
		m.deleted[x.user] = true
		m.steps = append(m.steps, "DELUSER "+x.user)
	} else {
		fresh := " >" + m.newLogin(x.user).password
		line = x.user + []string{fresh, " resetpass" + fresh, " <" + x.password, " ~" + x.password}[choice-2]
	}
	if line != "" {
		m.steps = append(m.steps, "SETUSER "+line)
		n.setUser(line)
	}
	m.observe(n)
}

// deliver gives the node a version of the file that is at least as new as its own, applies it, and
// checks the outcome.
func (m *fileModel) deliver(n *testNode) {
	previous := m.versions[m.version[n]]
	m.version[n] += m.IntN(len(m.versions) - m.version[n])
	file := m.versions[m.version[n]]
	m.steps = append(m.steps, fmt.Sprint("node ", slices.Index(m.nodes, n), " applies ", file.sorted()))
	n.edit(file.file())
	forgets := false
	if n.isolated { // it catches up from a snapshot
		forgets = n.applied < len(m.revisions)
		n.applied = len(m.revisions)
		n.isolated = false
		n.restart()
	} else if choice := m.IntN(12); choice < 6 {
		_ = n.Reload(m.t.Context()) // Problem reports the same error
	} else {
		if choice == 6 {
			forgets = true
			n.asOfRelease050()
		}
		n.restart()
	}
	revoked := maps.Clone(m.revoked)
	if forgets {
		m.unseen[n] = revoked
	}
	before := m.observe(n)
	fail := func(x login, what string) {
		m.t.Fatalf("%v %s; Problem() = %q after:\n%s", x, what, n.Problem(), strings.Join(m.steps, "\n"))
	}
	removed := previous.minus(file)
	isStandalone := len(m.nodes) == 1
	granted := m.valid.minus(before)
	for x := range m.all {
		userRemoved := len(previous.of(x.user)) > 0 && len(file.of(x.user)) == 0
		replaced := len(granted.of(x.user)) > 0 && !file[x] && (isStandalone || m.unseen[n] != nil)
		replacesValid := len(removed.of(x.user).minus(revoked)) > 0
		isNew := file[x] && !previous[x] && !revoked[x]
		everDeleted := m.deleted[x.user] || len(m.versions[len(m.versions)-1].of(x.user)) == 0
		switch {
		case m.valid[x] && (removed[x] || userRemoved):
			fail(x, "was removed from the file, but still works")
		case granted[x] && !file[x]:
			fail(x, "was granted, but is not in the file")
		case granted[x] && revoked[x] && !m.unseen[n][x]:
			fail(x, "was revived")
		case granted[x] && revoked[x] && forgets && !replacesValid && !isStandalone:
			fail(x, "was revived by an edit that does not replace a valid password")
		case before[x] && !m.valid[x] && !removed[x] && !userRemoved && !replaced:
			fail(x, "was lost, although the edit does not remove or replace it")
		case isNew && !m.valid[x] && n.Problem() == "":
			fail(x, "was withheld without a report")
		case isNew && !m.valid[x] && m.unseen[n] == nil && !everDeleted && len(revoked.of(x.user)) < 4:
			fail(x, "was withheld without a reason")
		}
	}
}

func TestFile_RandomEditsAndCommandsAgreeWithAModel(t *testing.T) {
	for seed := range uint64(90) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *fakeMeta) {
				m := &fileModel{
					fakeMeta: r, Rand: rand.New(rand.NewPCG(seed, 0)), all: logins{}, revoked: logins{},
					version: map[*testNode]int{}, unseen: map[*testNode]logins{}, deleted: map[string]bool{},
				}
				first := logins{m.newLogin("ann"): true, m.newLogin("bob"): true}
				m.versions = []logins{first}
				for _, peerAddr := range [][]string{{config.PeerNone}, {"a:1", "b:1"}, {"a:1", "b:1", "c:1"}}[seed%3] {
					n := r.add(first.file(), "")
					n.settings.PeerAddr = peerAddr
					n.restart()
				}
				m.observe(r.nodes[0])
				for range 40 {
					switch n, choice := r.nodes[m.IntN(len(r.nodes))], m.IntN(16); {
					case choice < 4:
						m.publish()
					case choice < 9 && !n.isolated:
						m.command(n)
					case choice == 9 && n != r.nodes[0]:
						m.steps = append(m.steps, fmt.Sprint("node ", slices.Index(r.nodes, n), " is down"))
						n.isolated = true
					default:
						m.deliver(n)
					}
				}
			})
		})
	}
}

// A command hashes a password with a new salt, so one password can have several hashes.
func TestFile_RemovedPasswordIsRevokedEvenIfACommandSetItAgain(t *testing.T) {
	secondHash := "ops #" + hash(t, "a")
	for name, run := range map[string]func(n *testNode){
		"by its text": func(n *testNode) {
			n.settings.ACLPasswordHash = config.HashPBKDF2
			n.restart()
			n.setUser("ops resetpass >a")
			n.edit(opsWith("b"))
			n.restart()
		},
		"by a hash, before a reload": func(n *testNode) {
			n.setUser(secondHash)
			n.edit(opsWith("b"))
			must(t, n.Reload(n.meta.t.Context()))
		},
		"before an upgrade": func(n *testNode) {
			n.setUser(secondHash)
			n.record = strings.Replace(n.record, changedPrefix, fmt.Sprintf("%s %x", changedPrefix, checksum("ops")), 1)
			n.asOfRelease050()
			n.edit(opsWith("b"))
			n.restart()
		},
	} {
		inBubble(t, func(t *testing.T, r *fakeMeta) {
			t.Log(name)
			run(r.add(opsWith("a"), ""))
			r.wantPasswords("ops", "b")
		})
	}
}
