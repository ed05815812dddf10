package wire

import (
	"slices"
	"strconv"
)

// Op is the operation of a request. The meaning of a number never changes.
type Op uint8

// The operations. Numbers from 1 to 31 are reads, from 32 to 63 writes, and from 64 on they concern the
// server.
const (
	OpGet      Op = 1
	OpGetBatch Op = 2
	OpScan     Op = 3
	OpCount    Op = 4
	OpWatch    Op = 5 // see WatchBody
	OpHistory  Op = 6 // see HistoryBody; needs the right to read all keys
	OpMemory   Op = 7 // see package keystats

	OpPut        Op = 32
	OpDelete     Op = 33
	OpIncrement  Op = 34
	OpExpire     Op = 35
	OpPersist    Op = 36
	OpWriteBatch Op = 37

	OpPing     Op = 64
	OpStats    Op = 65
	OpTopology Op = 66
	OpSnapshot Op = 67
	OpFlush    Op = 68
	OpCommand  Op = 69 // a Redis command, see CommandArgs
	OpAdmin    Op = 70 // request and reply are JSON; needs an administrator
	OpBackup   Op = 71 // see BackupBody; needs an administrator
	// 72 is reserved.
	OpPublish Op = 73 // see PublishBody
	OpRouter  Op = 74 // a router polls a node for commands, see RouterPoll; needs an administrator
	// OpExchange carries pub/sub between servers, see Exchange. It needs an administrator and cluster version 4.
	OpExchange Op = 75
)

// Name returns the documented name, such as "GET".
func (o Op) Name() string {
	if name := ops[o].name; name != "" {
		return name
	}
	return "OP_" + strconv.Itoa(int(o))
}

// ops has the name and the valid operation flags of each operation. An unknown operation has no name.
var ops = [256]struct {
	name  string
	flags uint8
}{
	OpGet:      {"GET", GetMeta | GetNoValue},
	OpGetBatch: {"GETBATCH", 0},
	OpScan:     {"SCAN", ScanKeysOnly | ScanAllTypes | ScanNoLarge | ScanOneDatabase | scanKind},
	OpCount:    {"COUNT", CountListed | CountByDatabase},
	OpWatch:    {"WATCH", WatchPrefix | WatchBegin | WatchEvents},
	OpHistory:  {"HISTORY", allFlags},
	OpMemory:   {"MEMORY", 0},

	OpPut:        {"PUT", allFlags},
	OpDelete:     {"DELETE", WriteIfVersion | WriteReturnOld},
	OpIncrement:  {"INCREMENT", WriteTTL | WriteExpireAt},
	OpExpire:     {"EXPIRE", WriteTTL | WriteExpireAt | ExpireIfNone | ExpireIfSome | ExpireIfLater | ExpireIfEarlier},
	OpPersist:    {"PERSIST", 0},
	OpWriteBatch: {"WRITEBATCH", 0},

	OpPing:     {"PING", 0},
	OpStats:    {"STATS", StatsOfNodes},
	OpTopology: {"TOPOLOGY", 0},
	OpSnapshot: {"SNAPSHOT", SnapshotWait},
	OpFlush:    {"FLUSH", 0},
	OpCommand:  {"COMMAND", allFlags},
	OpAdmin:    {"ADMIN", 0},
	OpBackup:   {"BACKUP", BackupEnd | BackupAll | BackupKeep},
	OpPublish:  {"PUBLISH", PublishShard | PublishCount | PublishEverywhere},
	OpExchange: {"EXCHANGE", 0},
	OpRouter:   {"ROUTER", 0},
}

// allFlags stands for the flags of an operation that uses all eight bits.
const allFlags = 0xFF

// String returns the name.
func (o Op) String() string { return o.Name() }

// Ops returns every operation in ascending order.
func Ops() (all []Op) {
	for op := range ops {
		if ops[op].name != "" {
			all = append(all, Op(op))
		}
	}
	return all
}

// Writes reports whether the operation may change data or settings. If so, a lost reply leaves the outcome
// unknown. For COMMAND this depends on the flag CommandReads: see Request.Writes.
func (o Op) Writes() bool {
	writesKeys := o >= 32 && o < 64
	return writesKeys || o == OpFlush || o == OpCommand || o == OpAdmin || o == OpPublish
}

// Flags of GET (in the operation flags of the header).
const (
	GetMeta    uint8 = 1 << 0 // the reply's body starts with an EntryMeta
	GetNoValue uint8 = 1 << 1 // return only the EntryMeta; needs GetMeta
)

// Flags of PUT, DELETE and INCREMENT. An expiry time in the past deletes the entry.
const (
	WriteIfAbsent  uint8 = 1 << 0 // PUT: only if the key is absent; otherwise AlreadyExists
	WriteIfPresent uint8 = 1 << 1 // PUT: only if the key exists; otherwise NotFound

	// PUT, DELETE: only if the entry has this version; otherwise VersionMismatch; version 0 means "no entry".
	WriteIfVersion uint8 = 1 << 2

	WriteTTL       uint8 = 1 << 3 // PUT, INCREMENT, EXPIRE: time to live in ms, counted from execution
	WriteExpireAt  uint8 = 1 << 4 // PUT, INCREMENT, EXPIRE: expiry time in unix ms
	WriteKeepTTL   uint8 = 1 << 5 // PUT: keep the current expiry time
	WriteReturnOld uint8 = 1 << 6 // PUT, DELETE: return the old value
	WriteDumped    uint8 = 1 << 7 // PUT: the value has any type and is what DUMP returns for it
)

// Flags of EXPIRE in addition to WriteTTL and WriteExpireAt, of which exactly one is set. If the condition
// does not hold, the status is ConditionFailed. An entry without expiry counts as expiring infinitely late.
const (
	ExpireIfNone    uint8 = 1 << 0 // only if the entry has no expiry
	ExpireIfSome    uint8 = 1 << 1 // only if the entry has an expiry
	ExpireIfLater   uint8 = 1 << 2 // only if the new expiry is later
	ExpireIfEarlier uint8 = 1 << 5 // only if the new expiry is earlier
)

// StatsOfNodes is a flag of STATS. A proxy then returns the statistics of all nodes that answer, one after the other.
const StatsOfNodes uint8 = 1 << 0

// Flags of COUNT.
const (
	CountListed     uint8 = 1 << 0 // the body begins with the partitions to count; see DecodeCount
	CountByDatabase uint8 = 1 << 1 // the reply has the figures of each database; see AppendDatabaseCounts
)

// Flags of SCAN, WATCH, SNAPSHOT, COMMAND, BACKUP and PUBLISH.
const (
	ScanKeysOnly    uint8 = 1 << 0 // SCAN: return keys without version, expiry and value
	ScanAllTypes    uint8 = 1 << 1 // SCAN: return values that are not byte strings as DUMP does, instead of an error
	ScanNoLarge     uint8 = 1 << 2 // SCAN: with ScanAllTypes, a large collection has an empty value
	ScanOneDatabase uint8 = 1 << 3 // SCAN: only keys of the prefix's database; database 0 without a prefix
	scanKind        uint8 = 15 << scanKindShift
	WatchPrefix     uint8 = 1 << 0 // WATCH: all keys that begin with the key

	// WATCH: remember the changes from now on; the reply's version is the log index of the beginning.
	WatchBegin uint8 = 1 << 1

	WatchEvents  uint8 = 1 << 2 // WATCH: the keyspace events of a partition at this node, see Events
	SnapshotWait uint8 = 1 << 0 // SNAPSHOT: reply when the snapshot is complete, not when it has started
	CommandReads uint8 = 1 << 0 // COMMAND: the command only reads
	CommandAwait uint8 = 1 << 1 // COMMAND: reply when the command would find something, and do not execute it
	// COMMAND: the keys that a job has used follow the reply (request.UsedKeys). Proxies send it.
	CommandUsedKeys uint8 = 1 << 2
	// COMMAND: VEGA VERSION is for WATCH, and returns placeholder versions for absent keys. Proxies send it.
	CommandWatch uint8 = 1 << 3
	// COMMAND without declared keys: an earlier attempt with this sequence number may have been executed.
	CommandRetry uint8 = 1 << 4
	// COMMAND: the coordinator executes it, in whatever partitions its keys are. See NeedsCoordinator.
	CommandAcross uint8 = 1 << 5
	// COMMAND: the commands of its scripts follow the reply (request.MonitorLines). Proxies send it.
	CommandScriptCalls uint8 = 1 << 6
	// COMMAND: it runs like a script, and its reply is stored even if it only reads. Proxies send it in streams.
	CommandJob uint8 = 1 << 7
	// COMMAND without keys: the node executes it for all nodes and routers. Routers send it.
	CommandToAll uint8 = 1 << 7
	BackupEnd    uint8 = 1 << 0 // BACKUP: the client no longer needs the file of the partition
	BackupAll    uint8 = 1 << 1 // BACKUP: fix the moment of a backup of all partitions
	BackupKeep   uint8 = 1 << 2 // BACKUP: keep the file of the partition, and return none of it
	PublishShard uint8 = 1 << 0 // PUBLISH: to a sharded channel (SSUBSCRIBE)
	PublishCount uint8 = 1 << 1 // PUBLISH: count the receivers, and send nothing
	// PUBLISH: the node sends the message to the whole cluster, instead of only to its own subscribers
	PublishEverywhere uint8 = 1 << 2
)

// Flags of HISTORY.
const (
	HistoryCommands uint8 = 1 << 0 // the records have commands instead of ops
	HistoryConfirm  uint8 = 1 << 1 // only the leader answers, and reports up to which time the page is complete
	HistoryEnd      uint8 = 1 << 2 // the reply is the newest place of the partition instead of a page
	HistoryHere     uint8 = 1 << 3 // do not wait or redirect: Compacted unless this node has later changes
	HistoryEvents   uint8 = 1 << 4 // the page has only flushes and swaps

	// These are for administrators, and come with HistoryHere.
	HistoryInventory uint8 = 1 << 5 // the reply is a changelog.Inventory as JSON
	HistoryBase      uint8 = 1 << 6 // the reply is a piece of the base snapshot at the index After. WaitMs has its holder

	// HistoryUndo is for administrators. A page may have records that are older than the setting history,
	// because undo begins at a base snapshot before its target. With HistoryInventory, the request ends a
	// retention hold (changelog.RetentionHold) for the time After. WaitMs has the options of a hold.
	HistoryUndo uint8 = 1 << 7
)

// Options of a hold: see HistoryUndo.
const (
	HoldBegin    uint32 = 1 << 0 // begin it instead
	HoldReadOnly uint32 = 1 << 1
)

const scanKindShift = 4

// ScanOfKind returns the flags of a SCAN that returns only values of one kind (see package store).
func ScanOfKind(kind uint8) (flags uint8) { return (kind + 1) << scanKindShift }

// ScanWants reports whether a SCAN with these flags returns values of a kind.
func ScanWants(flags, kind uint8) bool {
	return flags&scanKind == 0 || flags&scanKind == ScanOfKind(kind)
}

// Consistency is the consistency level that a read requests and, in a receipt, the level that it got.
type Consistency uint8

const (
	ConsistencyDefault Consistency = 0 // the server's (or the connection's) setting
	Linearizable       Consistency = 1
	Lease              Consistency = 2
	SessionReads       Consistency = 3 // argument: the reply must reflect at least this log index
	Bounded            Consistency = 4 // argument: the data may be at most this old, in ms
	Local              Consistency = 5
)

// AtFollower is an argument of Linearizable that only a node's own proxy may use: it lets a follower answer.
const AtFollower = 1<<64 - 1

// levels has the names of the consistency levels in settings and commands. Read only.
var levels = [...]string{"default", "linearizable", "lease", "session", "bounded", "local"}

// Name returns the name of a valid consistency level.
func (c Consistency) Name() string { return levels[c] }

// LevelOf returns the consistency level with a name in lower case.
func LevelOf(name string) (level Consistency, ok bool) {
	i := slices.Index(levels[:], name)
	return Consistency(max(i, 0)), i >= 0
}

// Acks determines which replicas must confirm a write before the reply.
type Acks uint8

const (
	AcksDefault Acks = 0
	AcksQuorum  Acks = 1
	AcksLeader  Acks = 2
)

// Durability determines when a replica confirms a write.
type Durability uint8

const (
	DurabilityDefault  Durability = 0
	DurabilityAlways   Durability = 1
	DurabilityEverySec Durability = 2
	DurabilityNever    Durability = 3
)
