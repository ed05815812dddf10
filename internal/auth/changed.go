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
	// maxChangedUsers limits a changedUsers, although any number of users may come and go.
	maxChangedUsers = 1024
	// anyUser stands for all names, if there are too many or they are unknown. No name is empty.
	anyUser = ""
	// changedPrefix starts the line of a changedUsers in the record. It is a comment for release 0.1.0.
	changedPrefix = "# changed users"
)

// changedUsers has each user that has changed in the cluster since its line in this node's users file last did.
// It keeps only checksums of the names. It is safe for concurrent use.
type changedUsers struct {
	mu     sync.Mutex
	hashes []uint32 // guarded by mu
}

func hashOfName(name string) uint32 { return crc32.ChecksumIEEE([]byte(name)) }

// add records that users have changed.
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

// forget records that the users file has caught up with an edit of these users. It also ends the
// effect of anyUser, which would otherwise refuse all edits for good.
func (c *changedUsers) forget(names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.hashes = slices.DeleteFunc(c.hashes, func(hash uint32) bool {
			return hash == hashOfName(name) || hash == hashOfName(anyUser)
		})
	}
}

// includesAny reports whether one of the users may have changed.
func (c *changedUsers) includesAny(names []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	included := func(name string) bool { return slices.Contains(c.hashes, hashOfName(name)) }
	return included(anyUser) || slices.ContainsFunc(names, included)
}

// line returns the line for the record.
func (c *changedUsers) line() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	line := []byte(changedPrefix)
	for _, hash := range c.hashes {
		line = fmt.Appendf(line, " %x", hash)
	}
	return string(line) + "\n"
}

// load reads a result of line. It returns false for any other line.
func (c *changedUsers) load(line string) bool {
	list, found := strings.CutPrefix(line, changedPrefix)
	if !found {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, word := range strings.Fields(list) {
		hash, _ := strconv.ParseUint(word, 16, 32) // the record has a checksum
		c.hashes = append(c.hashes, uint32(hash))
	}
	return true
}
