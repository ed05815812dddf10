package command

import (
	"cmp"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Fix is a change in what an existing write does. Its value is the cluster version that introduced
// it. Entries of earlier versions keep the old behaviour, also when they are replayed years later.
type Fix clusterversion.Version

// This is the complete list of old behaviours that logs still depend on.
const (
	// FixJSONOverflow makes JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY fail if the result of two
	// integers does not fit into an int64. Before, it became an unsigned integer or a float.
	FixJSONOverflow = Fix(clusterversion.V2)
	// FixJSONOrder makes false less than true in the filters of JSON paths, and makes <= and >= false for
	// arrays and objects. Before, <= and >= held for any two equal values, and < and > for no booleans.
	FixJSONOrder = Fix(clusterversion.V2)
	// FixJSONStaticPath makes JSON.SET with NX fail if its path can select several values. Before, it
	// answered nil if the path had a match.
	FixJSONStaticPath = Fix(clusterversion.V2)
	// FixPendingEntries counts the pending entries that XREADGROUP creates against Limits.Scratch.
	FixPendingEntries = Fix(clusterversion.V4)
	// FixBitOffsets reports a bit offset that is valid in Redis, but beyond max-value-bytes, as that
	// limit, so that it aborts a transaction. GETBIT returns 0 there. Before, the offset was invalid.
	FixBitOffsets = Fix(clusterversion.V4)
	// FixScanPages lets HSCAN, SSCAN and ZSCAN honor any COUNT, end a page at a limit, and return cursors
	// of 31 bits. Before, a page had at most 10,000 elements, and a cursor had 48 bits.
	FixScanPages = Fix(clusterversion.V4)
	// FixIntegerOrder returns up to 512 members of a set in ascending order if all are integers.
	FixIntegerOrder = Fix(clusterversion.V4)
	// FixStreamNodes lets MAXLEN ~ and MINID ~ also remove blocks of 4 KiB. Before, they removed only
	// blocks of 100 entries.
	FixStreamNodes = Fix(clusterversion.V4)
	// FixFlushInScripts logs a flush in a script or transaction as a flush op, which watches report as a flush. Before,
	// such a flush deleted key by key, and a flush among other ops dropped the changes of all watches.
	FixFlushInScripts = Fix(clusterversion.V4)
	// FixPackedSortedSets keeps a sorted set packed up to 4 KiB instead of 1 KiB. Its elements are the
	// same in both forms, so the change log can still record the command. Only the pages of ZSCAN differ.
	// A command that opens many keys also counts their packed values against Limits.Scratch.
	FixPackedSortedSets = Fix(clusterversion.V4)
)

// In reports whether the entries of a cluster version have the fix.
func (f Fix) In(v clusterversion.Version) bool { return clusterversion.Version(f) <= v }

// Enforces is Fixed for a fix that only adds a limit. A command that passes the limit has the same effect in all
// versions, so the change log can still record the command.
func (c *Call) Enforces(fix Fix) bool {
	return clusterversion.Version(fix) <= cmp.Or(c.ClusterVersion, clusterversion.Newest)
}

// Fixed reports whether the call runs with a fix. Ask only where the old and the new behaviour
// differ, because the change log then gets whole values instead of the command: see Effects.
func (c *Call) Fixed(fix Fix) bool { return c.uses(clusterversion.Version(fix)) }
