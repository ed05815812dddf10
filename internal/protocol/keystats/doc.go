// Package keystats adds up the memory of keys in a fixed amount of memory, and encodes the native operation MEMORY.
// A node fills one [Tally] for each page of a scan, and the client merges the pages (package memscan).
//
//	t := keystats.NewTally()
//	t.AddKey(&request, key)    // on the node
//	total.Merge(t.Append(nil)) // in the client
//
// The sums by database, type and expiry are exact, and so is the list of the biggest keys. There may be as many
// prefixes as keys, so a Tally keeps only the heaviest ones of each depth. A prefix's figures are never too high,
// and they are exact unless [Prefix.AtLeast] is set.
//
// docs/protocol.md specifies the encoding.
package keystats
