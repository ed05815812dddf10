package auth

import (
	"slices"
	"strings"
)

// This file applies an edit of one user's line in the users file to the stored user. It is a
// three-way merge, so whatever the edit does not touch stays as it is in the cluster. For example,
// with the passwords A, B and C:
//
//	before  now   stored  result
//	A       A     B       B        No edit. A client replaced A, which must not come back.
//	A       B     A       B        The edit is applied to the whole cluster.
//	A       B     B       B        Another node has already applied the same edit.
//	A       A, B  A, C    A, B, C  The edit removes nothing, so C, which a client added, stays.
//	A       B     A, C    B        C may be another hash of A, so only what the line lists remains.
//	A       B     C       B        The same. (C stays if another node's file granted it.)
//	A       B     C       C        B was valid in between. The file has arrived late.
//
// The last two rows differ only in the cluster's history (see history.go). The file's modification
// time cannot tell them apart, because a file may reach a node late. A whole file that the cluster
// has left behind is recognized separately (see lineage.go).
//
// What an edit takes away is always taken away. What it grants is withheld if the cluster has
// granted and withdrawn it before, or if the node cannot rule that out. A withheld grant remains
// pending, and is reported until the file and the cluster agree on it. See docs/design/users.md.

// userEdit is an edit of one user's line. Each of its users may be nil.
type userEdit struct {
	before, now *User   // the user in this node's previous and current file
	stored      *User   // the user in the cluster
	lost        []trait // what the user has lost in the cluster
	// standalone is set if there is no other node that could have applied the edit.
	standalone bool
	// isRequirePass is set if the edit changes requirepass, which holds only one password.
	isRequirePass bool
	isLate        bool // see lateEdit
	derive        deriveFunc
}

// merge returns the user that the cluster should store, and the part of the edited line that has
// then been applied, which is e.now unless a grant was withheld. Either result may be nil.
func (e userEdit) merge() (next, applied *User) {
	switch {
	case e.now == nil:
		return nil, nil
	case e.stored == nil && e.before == nil && !e.revivesUser():
		return e.now, e.now
	case e.stored == nil: // the user has been deleted
		return nil, e.before
	}
	before := e.before
	if before == nil { // a line was added for a user that already exists
		before = &User{Name: e.now.Name}
	}
	// The permissions come from one of the users as a whole, and the credentials are then replaced.
	next = new(*e.stored)
	applied = new(*e.now)
	if e.now.perms != before.perms && e.now.perms != e.stored.perms {
		if e.standalone || e.mayGrant(rulesTrait(e.now)) {
			next = new(*e.now)
		} else if e.before != nil {
			applied = new(*e.before)
		} else {
			applied = new(*e.stored)
		}
	}
	next.credentials, applied.credentials = e.mergePasswords(before.credentials)
	switch edited := e.before == nil || e.now.enabled != before.enabled; {
	case !edited:
	case !e.now.enabled || e.standalone || e.mayGrant(enabled):
		next.enabled = e.now.enabled
	case !e.stored.enabled:
		applied.enabled = false
	}
	return next, applied
}

// markGranted returns next, with the passwords that stored lacks marked as granted by a file. Either
// user may be nil.
func markGranted(next, stored *User) *User {
	if next == nil {
		return nil
	}
	marked := *next
	marked.passwords = slices.Clone(next.passwords)
	for i, p := range marked.passwords {
		if stored == nil || !stored.passwords.includesAny(passwords{p}) {
			marked.passwords[i].fromFile = true
		}
	}
	return &marked
}

// revivesUser reports whether adding the user could bring back a login that has been revoked.
func (e userEdit) revivesUser() bool {
	revivesNoPassword := e.now.noPassword && !e.mayGrant(noPassword)
	return e.isUncertain() || revivesNoPassword || slices.ContainsFunc(e.now.passwords, e.wasRevoked)
}

// isUncertain reports whether another node may have applied the edit without this node's knowledge.
func (e userEdit) isUncertain() bool {
	return !e.standalone && slices.Contains(e.lost, unknownTraits)
}

// mayGrant reports whether the user is known not to have lost the trait.
func (e userEdit) mayGrant(t trait) bool { return !e.isUncertain() && !slices.Contains(e.lost, t) }

// wasRevoked reports whether the user is known to have lost the password p.
func (e userEdit) wasRevoked(p pwHash) bool {
	var revoked passwords
	for _, t := range e.lost {
		if text, isPassword := strings.CutPrefix(string(t), "#"); isPassword {
			hash, _ := parseHash(text) // passwordTrait has formatted it
			revoked = append(revoked, hash)
		}
	}
	return len(revoked.sameAs(p, e.derive)) > 0
}

// mergePasswords is the part of merge that handles the passwords and nopass.
func (e userEdit) mergePasswords(before credentials) (next, applied credentials) {
	next = e.stored.credentials
	applied = e.now.credentials
	removed := before.passwords.without(e.now.passwords)
	added := e.now.passwords.without(before.passwords)
	if next.noPassword {
		// The user accepts every password, including the removed ones. The passwords in the file
		// can only restrict that.
		if !e.now.noPassword && (e.before == nil || before.noPassword || len(removed) > 0) {
			next.noPassword = false
			next.passwords = e.now.passwords
		}
		return next, applied
	}

	// If a removed password is still valid, no other node has applied the edit.
	removesValid := next.passwords.includesAny(removed)
	isNew := !e.isUncertain() || removesValid
	var granted, withheld passwords
	for _, p := range added {
		switch same := next.passwords.sameAs(p, e.derive); {
		case len(same) > 0 && e.isRequirePass:
			return next, applied // a rotation: both passwords work until a client removes one
		case len(same) > 0:
			// Store the file's own hash, so that the edit that removes the password can find it.
			if len(same) > 1 || !same[0].equal(p) {
				next.passwords = append(next.passwords.without(same), p)
			}
		case isNew && !e.wasRevoked(p):
			granted = append(granted, p)
		default:
			withheld = append(withheld, p)
		}
	}
	if e.isRequirePass && !e.standalone && slices.ContainsFunc(withheld, e.wasRevoked) {
		// The setting is out of date, or belongs to a rotation that was canceled.
		before.enabled = applied.enabled
		return next, before
	}
	for _, p := range removed {
		next.passwords = next.passwords.without(next.passwords.sameAs(p, e.derive))
	}
	// Hashes with different salts cannot be compared, so an edit that removes a password also revokes
	// those that the line does not list, unless there are signs that the edit is late.
	seemsLate := e.isLate || len(withheld) > 0
	// requirepass holds only one password, and on a standalone node a new line wins over a client.
	isWhole := e.isRequirePass || (e.standalone && e.before == nil)
	replacesAll := removesValid || (isWhole && len(granted) > 0)
	if replacesAll || (len(removed) > 0 && !seemsLate) {
		var listed passwords
		for _, p := range e.now.passwords {
			listed = append(listed, next.passwords.sameAs(p, e.derive)...)
		}
		// A password from another node's file may be newer than this edit. That node will revoke it.
		next.passwords = slices.DeleteFunc(slices.Clone(next.passwords), func(p pwHash) bool {
			isOwned := p.fromFile && !e.standalone && !replacesAll
			return !isOwned && !listed.includesAny(passwords{p})
		})
	}
	next.passwords = append(next.passwords, granted...)
	applied.passwords = applied.passwords.without(withheld)
	if e.now.noPassword && !before.noPassword {
		applied.noPassword = isNew && !slices.Contains(e.lost, noPassword)
		if applied.noPassword {
			next.noPassword = true
			next.passwords = nil
		}
	}
	return next, applied
}
