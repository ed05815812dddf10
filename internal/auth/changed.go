package auth

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const (
	// maxChangedUsers bounds the size of a changedUsers set, which could otherwise grow forever as
	// users are created and deleted.
	maxChangedUsers = 1024
	// anyUser is a wildcard that matches every name. It is used when too many users have changed,
	// or when it is not known which ones did. It cannot collide with a real user, because names are
	// never empty.
	anyUser = ""
	// changedPrefix begins the line that stores a changedUsers set in the node's record, the local
	// file that preserves this state across restarts. Release 0.1.0 treats that line as a comment.
	changedPrefix = "# changed users"
)

// changedUsers is the set of users that have changed in the cluster since their lines in this
// node's users file were last edited. A file edit that affects one of them is not applied
// automatically, because it could undo a newer change (see configured.go).
//
// The set stores only checksums of the names. It is safe for concurrent use.
type changedUsers struct {
	mu     sync.Mutex
	hashes []uint32 // guarded by mu
}

func hashOfName(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// add records that the named users have changed. If the set grows too large, it collapses to
// anyUser.
func (c *changedUsers) add(names ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		if hash := hashOfName(name); !slices.Contains(c.hashes, hash) {
			c.hashes = append(c.hashes, hash)
		}
		if len(c.hashes) > maxChangedUsers {
			c.hashes = []uint32{hashOfName(anyUser)}
		}
	}
}

// remove removes the named users from the set, once the cluster and this node's users file agree on
// an edit to them. It also removes anyUser, which would otherwise block all edits permanently.
func (c *changedUsers) remove(names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.hashes = slices.DeleteFunc(c.hashes, func(hash uint32) bool {
			return hash == hashOfName(name) || hash == hashOfName(anyUser)
		})
	}
}

// includesAny reports whether any of the named users may have changed.
func (c *changedUsers) includesAny(names []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	included := func(name string) bool { return slices.Contains(c.hashes, hashOfName(name)) }
	return included(anyUser) || slices.ContainsFunc(names, included)
}

// line encodes the set as one line of the node's record.
func (c *changedUsers) line() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	line := []byte(changedPrefix)
	for _, hash := range c.hashes {
		line = fmt.Appendf(line, " %x", hash)
	}
	return string(line) + "\n"
}

// load decodes a line produced by the line method and adds its entries to the set. It returns false
// if given any other kind of line.
func (c *changedUsers) load(line string) bool {
	list, found := strings.CutPrefix(line, changedPrefix)
	if !found {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, word := range strings.Fields(list) {
		hash, _ := strconv.ParseUint(word, 16, 32) // the record is protected by a checksum
		c.hashes = append(c.hashes, uint32(hash))
	}
	return true
}
