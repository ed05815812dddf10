package auth

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// This file remembers what the cluster has taken away from its users, so that a users file that
// reaches a node late cannot give it back (see merge.go).

// A trait is one part of a user's definition, such as a password. Besides the constants below,
// there are traits for passwords (see passwordTrait) and for permissions (see rulesTrait).
type trait string

const (
	enabled    trait = "on"
	noPassword trait = "nopass"
	// unknownTraits stands for traits that may have been withdrawn without this node knowing which.
	unknownTraits trait = "unknown"
)

func passwordTrait(p pwHash) trait { return trait("#" + p.text()) }
func rulesTrait(u *User) trait     { return trait(fmt.Sprintf("rules-%x", checksum(u.perms))) }

// traits returns all traits of the user. u may be nil.
func (u *User) traits() []trait {
	if u == nil {
		return nil
	}
	all := []trait{rulesTrait(u)}
	if u.enabled {
		all = append(all, enabled)
	}
	if u.noPassword {
		all = append(all, noPassword)
	}
	for _, p := range u.passwords {
		all = append(all, passwordTrait(p))
	}
	return all
}

const (
	// maxWithdrawals bounds a history, which would otherwise grow as users are created and deleted.
	maxWithdrawals = 4096
	// maxUserWithdrawals bounds the history of one user, and with it the number of slow hashes with
	// which a new password is compared.
	maxUserWithdrawals = 16
	// anyUser matches every name. It cannot collide with a real user, because names are never empty.
	anyUser = ""
	// changedPrefix begins the line of the record that lists the users who have a history. Releases
	// up to 0.5.0 read and write only this line.
	changedPrefix = "# changed users"
	// withdrawnPrefix begins the line of the record that holds the history itself.
	withdrawnPrefix = "# withdrawn"
	// reachedPrefix begins the line of the record that holds history.reached.
	reachedPrefix = "# reached"
)

// withdrawal records that a user has lost a trait.
type withdrawal struct {
	user  uint32 // checksum of the name
	trait trait
	state withdrawalState
}

// A withdrawalState says how a trait was lost. The values are those that the record stores.
type withdrawalState string

const (
	// byCommand is also assumed if the cause is unknown.
	byCommand withdrawalState = "false"
	// byFile means that an edit of some node's users file withdrew the trait. The entry is deleted
	// when this node's file follows, so that a later edit can grant the trait again.
	byFile withdrawalState = "file"
	// settled is like byCommand, but this node's file has dropped the trait as well. A new version
	// of the file may grant it again, whereas a return to an earlier version may not.
	settled withdrawalState = "true"
)

// history lists the traits that users have lost in the cluster. It is safe for concurrent use.
type history struct {
	mu  sync.Mutex
	all []withdrawal // guarded by mu; oldest first
	// reached lists the versions of the users file that the cluster has adopted since this node last
	// applied an edit. Guarded by mu.
	reached []fileVersion
}

func checksum(text string) uint32 { return crc32.ChecksumIEEE([]byte(text)) }

// compare records the traits that the named user has in before but not in after.
func (h *history) compare(name string, before, after *User, state withdrawalState) {
	kept := after.traits()
	for _, t := range before.traits() {
		if !slices.Contains(kept, t) {
			h.add(name, t, state)
		}
	}
}

// add records that the named user has lost a trait.
func (h *history) add(name string, t trait, state withdrawalState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	user := checksum(name)
	h.put(withdrawal{user, t, state})
	h.limit(maxUserWithdrawals, user, func(w withdrawal) bool { return w.user == user })
	h.limit(maxWithdrawals, checksum(anyUser), func(withdrawal) bool { return true })
}

// put makes w the newest entry. The caller must hold h.mu.
func (h *history) put(w withdrawal) {
	h.all = slices.DeleteFunc(h.all, func(old withdrawal) bool {
		return old.user == w.user && old.trait == w.trait
	})
	h.all = append(h.all, w)
}

// limit discards the oldest selected entries until at most n remain, and notes for user that
// something was forgotten. The caller must hold h.mu.
func (h *history) limit(n int, user uint32, selected func(withdrawal) bool) {
	for {
		count := 0
		for _, w := range h.all {
			if selected(w) {
				count++
			}
		}
		if count <= n {
			return
		}
		i := slices.IndexFunc(h.all, selected)
		oldest := h.all[i]
		h.all = slices.Delete(h.all, i, i+1)
		if oldest.state != settled {
			h.put(withdrawal{user, unknownTraits, byCommand})
		}
	}
}

// of returns the traits that the named user has lost, including the entries for anyUser.
func (h *history) of(name string, withSettled bool) (lost []trait) {
	h.mu.Lock()
	defer h.mu.Unlock()
	user := checksum(name)
	for _, w := range h.all {
		if (w.user == user || w.user == checksum(anyUser)) && (withSettled || w.state != settled) {
			lost = append(lost, w.trait)
		}
	}
	return lost
}

// settle records that this node's file has been edited to agree with the cluster on the named
// user, whose line used to be before. Only lost logins are of interest after that, and those that
// the line listed are settled.
func (h *history) settle(name string, before *User) {
	h.mu.Lock()
	defer h.mu.Unlock()
	user := checksum(name)
	listed := before.traits()
	for i, w := range h.all {
		if w.user == user && slices.Contains(listed, w.trait) {
			h.all[i].state = settled
		}
	}
	h.all = slices.DeleteFunc(h.all, func(w withdrawal) bool {
		isSettledLogin := w.state == settled && (w.trait == enabled || w.trait == noPassword)
		return w.user == user && w.trait[0] != '#' && !isSettledLogin
	})
}

// forget deletes the entries for those traits of u that a file has withdrawn. u may be nil.
func (h *history) forget(u *User) {
	h.mu.Lock()
	defer h.mu.Unlock()
	traits := u.traits()
	h.all = slices.DeleteFunc(h.all, func(w withdrawal) bool {
		return w.state == byFile && slices.Contains(traits, w.trait) && w.user == checksum(u.Name)
	})
}

// reach records that the cluster has adopted a version of the users file.
func (h *history) reach(v fileVersion) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reached = append(h.reached[max(0, len(h.reached)-maxSteps):], v)
}

// hasReached reports whether reach has been called for v since the last call to clearReached.
func (h *history) hasReached(v fileVersion) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.reached, v)
}

func (h *history) clearReached() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reached = nil
}

// lines encodes the history as three lines of the node's record. They are comments in the ACL file
// format. Each entry is written as "user:state:trait".
func (h *history) lines() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	changed := []byte(changedPrefix)
	withdrawn := []byte(withdrawnPrefix)
	for _, w := range h.all {
		if w.state != settled {
			changed = fmt.Appendf(changed, " %x", w.user)
		}
		withdrawn = fmt.Appendf(withdrawn, " %x:%s:%s", w.user, w.state, w.trait)
	}
	reached := []byte(reachedPrefix)
	for _, v := range h.reached {
		reached = fmt.Appendf(reached, " %s", v)
	}
	return fmt.Sprintf("%s\n%s\n%s\n", changed, withdrawn, reached)
}

// load decodes the history at the start of text, which a checksum has already verified, and returns
// the rest. found is false if there is no history, as in a record of release 0.1.0.
func (h *history) load(text string) (rest string, found bool) {
	var list string
	for _, prefix := range []string{changedPrefix, withdrawnPrefix} {
		if after, ok := strings.CutPrefix(text, prefix); ok {
			list, text, found = strings.Cut(after, "\n")
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for word := range strings.FieldsSeq(list) {
		fields := strings.Split(word, ":")
		user, _ := strconv.ParseUint(fields[0], 16, 32)
		w := withdrawal{uint32(user), unknownTraits, byCommand}
		// Releases up to 0.5.0 recorded no trait, which release 0.6.0 carried over as "old".
		if len(fields) == 3 && fields[2] != "old" {
			w.state = withdrawalState(fields[1])
			w.trait = trait(fields[2])
		}
		h.all = append(h.all, w)
	}
	if after, ok := strings.CutPrefix(text, reachedPrefix); ok {
		list, text, _ = strings.Cut(after, "\n")
		for word := range strings.FieldsSeq(list) {
			h.reached = append(h.reached, fileVersion(word))
		}
	}
	return text, found
}
