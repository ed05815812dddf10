// Package keystats summarizes the memory usage of keys, using a fixed amount of memory itself, and
// encodes the native protocol's MEMORY operation. A node fills one [Tally] for each page of a scan,
// and the client merges the pages (see package memscan).
//
//	t := keystats.NewTally()
//	t.AddKey(&request, key)    // on the node
//	total.Merge(t.Append(nil)) // in the client
//
// The totals by database, type and expiry are exact, as is the list of the biggest keys. There can
// be as many prefixes as keys, however, so a Tally retains only the heaviest prefixes at each depth
// (the number of separators in the prefix). The figures for a prefix are never too high, and they
// are exact unless [Prefix.AtLeast] is set.
//
// The encoding is specified in docs/protocol.md.
package keystats
