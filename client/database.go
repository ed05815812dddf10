package client

import (
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements Redis's numbered databases (Options.Database). VegaDB's native protocol has
// no SELECT command. Instead, it carries keys in the form in which the server stores them, where
// keys outside database 0 begin with a prefix that identifies the database. Client.prefix holds
// that prefix, and is empty for database 0.
//
// Each public method adds the prefix exactly once, and strips it from the keys that it returns, so
// callers never see it.

// storedKey returns key with the prefix for Options.Database added.
func (c *Client) storedKey(key string) string {
	if c.prefix == "" {
		return key
	}
	return c.prefix + key
}

// userKey strips the database prefix from a stored key. It is the inverse of storedKey.
func (c *Client) userKey(stored string) string { return strings.TrimPrefix(stored, c.prefix) }

// storedKeys applies storedKey to each key. It does not modify the caller's slice.
func (c *Client) storedKeys(keys []string) []string {
	if c.prefix == "" {
		return keys
	}
	stored := make([]string, len(keys))
	for i, key := range keys {
		stored[i] = c.storedKey(key)
	}
	return stored
}

// inDatabase returns opts with an option prepended that restricts Count or Flush to
// Options.Database. A WithDatabase or WithAllDatabases option from the caller comes later and
// therefore takes precedence.
func (c *Client) inDatabase(opts []Option) []Option {
	return append([]Option{WithDatabase(c.opts.Database)}, opts...)
}

// withPrefix returns a copy of the batch with prefix added to every key. The prefix cannot be added
// earlier, because a Batch encodes its writes before it is associated with a client.
func (b *Batch) withPrefix(prefix string) *Batch {
	copied := &Batch{buf: wire.BeginBatch(nil)}
	for i := range b.items {
		copied.items = append(copied.items, len(copied.buf))
		copied.buf = wire.AppendItemWithKeyPrefix(copied.buf, b.item(i), prefix)
	}
	return copied
}
