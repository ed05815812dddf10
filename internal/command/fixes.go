package command

import "github.com/prakashpandey/vegadb/internal/base/clusterversion"

// Fix identifies a change in the behavior of an existing write command. Replicas and crash recovery
// execute writes from the log, so a release that simply changed a command would compute different
// data from the same log than its predecessor did.
//
// Each log entry therefore records the cluster version, which is the highest version that all nodes
// supported when it was written. A Fix's value is the version that introduced the change, and a
// command calls Call.Fixed to choose between the two behaviors. Entries written under an earlier
// version keep the old behavior, even if they are replayed years later.
type Fix clusterversion.Version

// This is the complete list of fixes, and therefore of the legacy behaviors that existing logs may
// depend on.
const (
	// FixJSONOverflow makes JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY fail if the result of
	// an operation on two integers overflows an int64. Previously, the result became an unsigned
	// integer or a float.
	FixJSONOverflow = Fix(clusterversion.V2)
	// FixJSONOrder changes comparisons in JSON path filters so that false is less than true, and <=
	// and >= are false for arrays and objects. Previously, <= and >= were true for any two equal
	// values, and < and > were always false for booleans.
	FixJSONOrder = Fix(clusterversion.V2)
	// FixJSONStaticPath makes JSON.SET with NX fail if its path can select more than one value.
	// Previously, it returned nil if the path matched anything.
	FixJSONStaticPath = Fix(clusterversion.V2)
	// FixPendingEntries makes the pending entries that XREADGROUP creates count against
	// Limits.Scratch.
	FixPendingEntries = Fix(clusterversion.V4)
	// FixBitOffsets reports a bit offset that is valid in Redis but lies beyond max-value-bytes as
	// a limit error, so that it aborts a transaction. GETBIT returns 0 for such an offset.
	// Previously, the offset was reported as invalid.
	FixBitOffsets = Fix(clusterversion.V4)
	// FixScanPages makes HSCAN, SSCAN and ZSCAN honor any COUNT, end a page early when they
	// approach a limit, and return 31-bit cursors. Previously, a page held at most 10,000 elements
	// and cursors had 48 bits.
	FixScanPages = Fix(clusterversion.V4)
	// FixIntegerOrder makes commands return the members of a set in ascending order if there are at
	// most 512 and all of them are integers.
	FixIntegerOrder = Fix(clusterversion.V4)
	// FixStreamNodes lets MAXLEN ~ and MINID ~ also trim blocks that have reached 4 KiB.
	// Previously, they trimmed only blocks of 100 entries.
	FixStreamNodes = Fix(clusterversion.V4)
	// FixFlushInScripts logs a flush inside a script or transaction as a flush op, which watches
	// report as a flush. Previously, such a flush deleted the keys one by one, and a flush op among
	// other ops discarded the recorded changes of all watches.
	FixFlushInScripts = Fix(clusterversion.V4)
	// FixPackedSortedSets keeps a sorted set in its packed representation up to 4 KiB instead of 1
	// KiB. The set has the same elements in either representation, so the change log can still
	// record the command itself; only the pages that ZSCAN returns differ. With this fix, a command
	// that opens many keys also counts their packed values against Limits.Scratch.
	FixPackedSortedSets = Fix(clusterversion.V4)
	// FixPayloads makes RESTORE read payloads in rdb.ShortForm, and reject payloads that contradict
	// themselves or are empty. Previously, it could silently store a different value. Below this
	// version, DUMP returns rdb.LongForm.
	FixPayloads = Fix(clusterversion.V5)
	// FixWatchLimit leaves the limit on watches to the leader, which ends only idle ones. Previously,
	// a partition's 4,097th watch replaced the one that was due to expire first, even if it was in use.
	FixWatchLimit = Fix(clusterversion.V5)
	// FixCostBounds makes Applier.Bound account for every op, and for only the elements that an op can
	// reach. Previously, the bound ignored the long replies of commands such as INCRBYFLOAT, so a limit
	// could reject one command of an atomic entry without rejecting the others.
	FixCostBounds = Fix(clusterversion.V5)
	// FixPaddedStreamIDs accepts a stream ID whose numbers have leading zeros, spaces or a plus sign.
	// Previously, such an ID was invalid.
	FixPaddedStreamIDs = Fix(clusterversion.V5)
	// FixWorkCounts makes BITPOS, BITOP, LPOS and GEOSEARCH with ANY count only the work that they
	// do instead of their worst case. It also lets differences and unions read small sets once,
	// instead of looking up every member in each of them.
	FixWorkCounts = Fix(clusterversion.V5)
	// FixRandomFields makes HRANDFIELD draw again when it hits an expired field. Previously, it
	// visited the whole hash, and made different random choices.
	FixRandomFields = Fix(clusterversion.V5)
	// FixValueLimitError names max-value-bytes in the error for a string that is too large. Replicas
	// store replies and compare limit errors by their text, so they must all switch at once.
	FixValueLimitError = Fix(clusterversion.V5)
	// FixWorkWeights weights steps by their typical cost. List searches, passes over a string, JSON
	// commands, Bloom filter probes and merged HyperLogLogs count for less, and DELREF and ACKED count
	// pending entries instead of entries times groups. LINSERT and LREM can be rejected by their own
	// search, and a string that DEL removes, or that BITOP or PFMERGE replaces, no longer counts against
	// Limits.Growth.
	FixWorkWeights = Fix(clusterversion.V6)
	// FixJSONLimitErrors adds to the errors for JSON's nesting, paths and regular expressions what the
	// limit is, and that the command was not executed.
	FixJSONLimitErrors = Fix(clusterversion.V6)
)

// In reports whether the fix applies to entries of cluster version v.
func (f Fix) In(v clusterversion.Version) bool { return clusterversion.Version(f) <= v }

// Enforces is like Fixed, for a fix that only adds a limit, or that only accepts another spelling of
// an argument (see Respell). A command that succeeds has the same effect in every version, so the
// change log can still record the command itself.
func (c *Call) Enforces(fix Fix) bool { return fix.In(c.version()) }

// Fixed reports whether the fix applies to this call. For a fix that is older than VersionedCalls,
// call it only at the point where the old and new behaviors actually differ. Below that version, a
// true result makes the change log record entire values instead of the command; see Effects.
func (c *Call) Fixed(fix Fix) bool { return c.uses(clusterversion.Version(fix)) }

// Respell replaces *arg, an element of c.Args, with an equivalent spelling that every release
// accepts, so that the change log records that spelling. It does nothing during a read, whose
// arguments belong to the caller.
func (c *Call) Respell(arg *[]byte, plain []byte) {
	if c.index != 0 {
		*arg = plain
	}
}
