package auth

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// This file lets a node recognize a users file that the cluster has already left behind. One line
// cannot show that: "user ann on >a" may come from an old file, or from a new one that deliberately
// brings ann back. The stored users therefore note which version of the file has replaced which.

// maxSteps bounds a lineage. An older file is no longer recognized.
const maxSteps = 128

// A fileVersion is a fingerprint of the users in a file. It ignores comments and the order of lines.
type fileVersion string

// versionOf returns the fingerprint of configured users. If requirepass supplies the default user's
// password, that user is omitted, because each node may hash the password with another salt.
func versionOf(configured userSet, usesRequirePass bool) fileVersion {
	if usesRequirePass {
		configured = maps.Clone(configured)
		delete(configured, DefaultName)
	}
	sum := sha256.Sum256([]byte(configured.String()))
	return fileVersion(fmt.Sprintf("%x", sum[:8]))
}

// A step records that some node has applied the edit from one version of the file to another.
type step struct{ from, to fileVersion }

// A lineage lists the steps that the cluster has taken, oldest first. They never form a cycle.
type lineage []step

// An editKind says how an edit relates to the steps that the cluster has taken.
type editKind int

const (
	newEdit      editKind = iota
	lateEdit              // the cluster has already reached or passed the edited file
	backwardEdit          // the edit returns to a file that preceded this node's previous file
)

// classify returns the kind of the edit s. wasReached reports whether the cluster has adopted s.to
// while this node's file was s.from, in which case s is late even if the cluster has since gone back.
func (l lineage) classify(s step, wasReached bool) editKind {
	wasReplaced := l.replacedAt(s.to) >= 0
	// No steps lead from s.to to s.from if another node has already gone back part of the way.
	isEarlier := l.leads(s.to, s.from) || (wasReplaced && l.replacedAt(s.to) < l.replacedAt(s.from))
	switch {
	case s.from == s.to:
		return newEdit
	case isEarlier && !wasReached:
		return backwardEdit
	case wasReplaced || l.leads(s.from, s.to):
		return lateEdit
	}
	return newEdit
}

// replacedAt returns the position of the first step that replaced v, or -1.
func (l lineage) replacedAt(v fileVersion) int {
	return slices.IndexFunc(l, func(s step) bool { return s.from == v })
}

// leads reports whether a series of steps leads from one version to another.
func (l lineage) leads(from, to fileVersion) bool {
	reached := []fileVersion{from}
	for i := 0; i < len(reached); i++ {
		for _, s := range l {
			if s.from == reached[i] && !slices.Contains(reached, s.to) {
				reached = append(reached, s.to)
			}
		}
	}
	return slices.Contains(reached[1:], to)
}

// with returns the lineage after the step s, whose result then counts as a current version.
func (l lineage) with(s step) lineage {
	if s.from == s.to {
		return l
	}
	l = slices.DeleteFunc(slices.Clone(l), func(old step) bool { return old == s || old.from == s.to })
	l = append(l, s)
	return l[max(0, len(l)-maxSteps):]
}
