package auth

import (
	"crypto/sha256"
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

// rule returns the rule that grants the password. Every other password has a salted hash.
func (x login) rule() string {
	if x.password[len(x.password)-1]%2 == 0 {
		return fmt.Sprintf(" #%x", sha256.Sum256([]byte(x.password)))
	}
	return " #" + saltedHash(x.password, -1)
}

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
		if rule := x.rule(); strings.Contains(rule, scheme) {
			rules[x.user] += rule
		} else {
			rules[x.user] += " >" + x.password
		}
	}
	text := opsWith("a")
	for _, user := range slices.Sorted(maps.Keys(rules)) {
		text += "user " + user + " on" + rules[user] + "\n"
	}
	return text
}

// asOfRelease050 rewrites the node's record as release 0.5.0 would have written it.
func (n *testNode) asOfRelease050() {
	n.record = regexp.MustCompile(withdrawnPrefix+".*\n").ReplaceAllString(n.record, "")
}

// cheapDerive replaces PBKDF2 in the model.
func cheapDerive(password string, salt []byte, _ int) ([]byte, error) {
	return derive(string(salt)+password, nil, 0)
}

// saltedHash returns a hash of password that only cheapDerive can match.
func saltedHash(password string, salt int) string {
	p := pwHash{iterations: minIterations, salt: fmt.Appendf(nil, "%016d", salt)}
	p.hash, _ = cheapDerive(password, p.salt, 0)
	return p.text()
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
	// byFile holds the logins that a file has granted, and that no command has set since.
	byFile logins
	// applied holds the edits, as pairs of file texts, that some node has applied without a report.
	applied map[[2]string]bool
	pending map[*testNode]bool // whether the node's last edit caused a report
	// relisted holds the logins that a newer file may grant again: those that it lists after their
	// removal, and those that an edit revoked although its node had never listed them.
	relisted logins
	seen     map[string]bool // the file texts that some node has read
	wentBack bool            // whether some node has returned to an earlier file
	// byCommand holds the logins that a command was the last to revoke.
	byCommand logins
	steps     []string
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
		if u := n.Find(x.user); u != nil && len(u.passwords.matching(x.password, cheapDerive)) > 0 {
			m.valid[x] = true
		}
	}
	maps.Copy(m.revoked, before.minus(m.valid))
	m.byCommand = m.byCommand.minus(m.valid)
	m.byFile = m.byFile.minus(before.minus(m.valid))
	return before
}

// observeCommand is like observe, after an ACL command.
func (m *fileModel) observeCommand(n *testNode) {
	before := m.observe(n)
	maps.Copy(m.byCommand, before.minus(m.valid))
}

// publish creates a new version of the file.
func (m *fileModel) publish() {
	file := maps.Clone(m.versions[len(m.versions)-1])
	x := m.pick(file)
	dropped := m.versions[m.IntN(len(m.versions))].minus(file)
	switch choice := m.IntN(6); {
	case choice == 5 && len(dropped) > 0: // a removed login returns in a file that is otherwise new
		x = m.pick(dropped)
		file[x] = true
		m.relisted[x] = true
		fallthrough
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

// revocation returns rules that revoke x, and keep its user's other passwords.
func (m *fileModel) revocation(x login) string {
	rules := " resetpass"
	for _, kept := range m.valid.of(x.user).minus(logins{x: true}).sorted() {
		rules += kept.rule()
	}
	return rules
}

// command runs a random ACL command.
func (m *fileModel) command(n *testNode) {
	line := ""
	if choice := m.IntN(8); choice == 0 || len(m.valid) == 0 {
		x := m.newLogin(fmt.Sprint("command", len(m.all)))
		line = x.user + " on" + x.rule()
	} else if x := m.pick(m.valid); choice == 1 {
		_, err := n.Delete(m.t.Context(), everybody, []string{x.user})
		must(m.t, err)
		m.deleted[x.user] = true
		m.steps = append(m.steps, "DELUSER "+x.user)
	} else if choice >= 6 { // the user is deleted and created again, with the same password or a new one
		_, err := n.Delete(m.t.Context(), everybody, []string{x.user})
		must(m.t, err)
		m.deleted[x.user] = true
		m.steps = append(m.steps, "DELUSER "+x.user)
		m.observeCommand(n)
		if choice == 7 {
			x = m.newLogin(x.user)
		}
		line = x.user + " on" + x.rule()
	} else {
		fresh := m.newLogin(x.user).rule()
		if choice == 2 && m.IntN(2) == 0 { // a second hash, with a salt that the file does not know
			fresh = " #" + saltedHash(x.password, len(m.steps))
		}
		line = x.user + []string{fresh, " resetpass" + fresh, m.revocation(x), " ~" + x.password}[choice-2]
	}
	if line != "" {
		m.steps = append(m.steps, "SETUSER "+line)
		n.setUser(line)
	}
	m.observeCommand(n)
}

// rotate replaces a password by commands, and then only in the newest version of the file.
func (m *fileModel) rotate(n *testNode) {
	file := maps.Clone(m.versions[len(m.versions)-1])
	old := m.pick(file)
	if !m.valid[old] {
		return
	}
	x := m.newLogin(old.user)
	m.steps = append(m.steps, fmt.Sprint("rotate ", old, " to ", x))
	n.setUser(x.user + m.revocation(old) + x.rule())
	m.observeCommand(n)
	delete(file, old)
	file[x] = true
	m.versions = append(m.versions, file)
}

// deliver gives the node a version of the file, applies it, and checks the outcome. The version is
// usually at least as new as the node's own.
func (m *fileModel) deliver(n *testNode) {
	from := m.version[n]
	m.version[n] += m.IntN(len(m.versions) - from)
	if len(m.nodes) > 1 && m.IntN(6) == 0 {
		m.version[n] = m.IntN(from + 1)
	}
	previous, file := m.versions[from], m.versions[m.version[n]]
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
	withdrawn := m.byCommand
	if forgets {
		m.unseen[n] = revoked
	}
	before := m.observe(n)
	fail := func(x login, what string) {
		m.t.Fatalf("%v %s; Problem() = %q after:\n%s", x, what, n.Problem(), strings.Join(m.steps, "\n"))
	}
	m.wentBack = m.wentBack || m.version[n] < from
	removed := previous.minus(file)
	isStandalone := len(m.nodes) == 1
	granted := m.valid.minus(before)
	isReported := n.Problem() != ""
	edit := [2]string{previous.file(), file.file()}
	// After a report, the node's edit begins at an earlier file than previous.
	isExact := !m.pending[n]
	isRepeated := isExact && !isStandalone && m.applied[edit]
	isReversed := isExact && !isStandalone && m.applied[[2]string{edit[1], edit[0]}]
	isFirstSeen := !m.seen[edit[1]] && !m.seen[n.file.String()]
	for x := range m.all {
		userRemoved := len(previous.of(x.user)) > 0 && len(file.of(x.user)) == 0
		isRemoved := removed[x] || userRemoved
		// The edit removes a password that was already gone, so it may hide the removal of others.
		isContradicted := len(removed.of(x.user).minus(before)) > 0
		added := file.minus(previous).of(x.user)
		grantsAll := len(added.minus(m.valid)) == 0
		replaced := !file[x] && (len(removed.of(x.user)) > 0 || (isStandalone && len(granted.of(x.user)) > 0))
		replacesValid := len(removed.of(x.user).minus(before)) < len(removed.of(x.user))
		isNew := file[x] && !previous[x] && !revoked[x]
		everDeleted := m.deleted[x.user] || slices.ContainsFunc(m.versions, func(l logins) bool {
			return len(l.of(x.user)) == 0 && len(revoked.of(x.user)) > 0
		})
		// An earlier file that the cluster never applied cannot be told from one that lists a login again.
		isDeliberate := m.relisted[x] || m.wentBack
		switch {
		case m.valid[x] && isRemoved && isExact && (isFirstSeen || !isReported):
			fail(x, "was removed from the file, but still works")
		case m.valid[x] && !file[x] && !m.byFile[x] && isContradicted && grantsAll && isExact && isFirstSeen:
			fail(x, "may have been removed in a file that the node never read, but still works")
		case granted[x] && !file[x]:
			fail(x, "was granted, but is not in the file")
		case granted[x] && isReversed && withdrawn[x] && !m.unseen[n][x]:
			fail(x, "was withdrawn by a command, and revived by an earlier file")
		case before[x] != m.valid[x] && isRepeated:
			fail(x, "was changed by an edit that the cluster had already applied")
		case granted[x] && revoked[x] && !m.unseen[n][x] && !isDeliberate:
			fail(x, "was revived")
		case granted[x] && revoked[x] && forgets && isExact && !replacesValid && !isStandalone && !isDeliberate:
			fail(x, "was revived by an edit that does not replace a valid password")
		case before[x] && !m.valid[x] && !isRemoved && !replaced && isExact:
			fail(x, "was lost, although the edit does not remove or replace it")
		case isNew && !m.valid[x] && !isReported:
			fail(x, "was withheld without a report")
		case isNew && !m.valid[x] && isFirstSeen && m.unseen[n] == nil && !everDeleted && len(revoked.of(x.user)) < 4:
			fail(x, "was withheld without a reason")
		}
	}
	maps.Copy(m.byFile, granted)
	maps.Copy(m.relisted, before.minus(m.valid).minus(previous))
	m.seen[edit[1]] = true
	m.seen[n.Manager.record.configured.String()] = true // a partly applied file is a version too
	m.pending[n] = isReported
	if edit[0] != edit[1] && !isRepeated {
		// A node that returns to a file, or takes another way to it, may make it current again.
		maps.DeleteFunc(m.applied, func(old [2]string, _ bool) bool { return old[0] == edit[1] })
		if isExact && !isReported && isFirstSeen {
			m.applied[edit] = true
		}
	}
}

// rollOut gives every node the same file, in random order.
func (m *fileModel) rollOut(file logins) {
	m.steps = append(m.steps, fmt.Sprint("all nodes apply ", file.sorted()))
	for _, i := range m.Perm(len(m.nodes)) {
		n := m.nodes[i]
		n.edit(file.file())
		if m.IntN(2) == 0 {
			n.restart()
		} else {
			_ = n.Reload(m.t.Context()) // Problem reports the same error
		}
		synctest.Wait()
	}
}

// revise gives all nodes a new version of the file or any earlier one, and checks the outcome. No
// node is ever behind, so only a command can keep a login of the file from working.
func (m *fileModel) revise() {
	previous := m.versions[len(m.versions)-1]
	if m.IntN(2) == 0 {
		m.publish()
	} else {
		m.versions = append(m.versions, m.versions[m.IntN(len(m.versions))])
	}
	file := m.versions[len(m.versions)-1]
	m.rollOut(file)
	m.observe(m.nodes[0])
	for x := range m.all {
		what := ""
		switch {
		case m.valid[x] && previous[x] && !file[x]:
			what = "was removed from the file, but still works"
		case !m.valid[x] && file[x] && !m.deleted[x.user] && len(m.byCommand.of(x.user)) == 0:
			what = "is in the file, but does not work"
		default:
			continue
		}
		m.t.Fatalf("%v %s after:\n%s", x, what, strings.Join(m.steps, "\n"))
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
		"by a hash that the file has listed with another salt": func(n *testNode) {
			n.setUser("ops #" + hash(t, "c"))
			for _, rule := range []string{">a #" + hash(t, "c"), ">a", ">b"} {
				n.edit(strings.Replace(opsWith("a"), ">a", rule, 1))
				must(t, n.Reload(n.meta.t.Context()))
			}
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
