package main

// A shortcut is a tempting but incorrect simplification of the protocol. The zero value selects the
// correct protocol.
type shortcut uint8

const (
	correct shortcut = iota
	readPastLock
	noReadLocks
	locksInMemory
	checkBeforeRead
	askWithoutFence
	successorTimesOut
	finishIgnoresEpoch
	forgetNo
	lastOutcomeOnly
	sessionWithWrites
	sessionNotLocked
	collectOnce
	validatePastLock
	absentIsVersionZero
	expireReadLocked
	splitWhilePending
	noBorderCheck
	markWithoutLocks
	epochWithoutFence
	replyNotStored
	versionAfterValue
	validateAtFollower
	copyAfterSplit
	executeAnyVersion
	executeWithoutHistory
)

// shortcuts lists the name and description of each shortcut, and the scenario that provides a
// counterexample.
var shortcuts = []struct {
	shortcut
	name, scenario, text string
}{
	{readPastLock, "read-past-lock", "readers", "a read returns the old value of a locked key"},
	{noReadLocks, "no-read-locks", "read-locks", "keys that were only read are checked, but not locked"},
	{locksInMemory, "locks-in-memory", "readers", "only the leader's memory has the locks"},
	{checkBeforeRead, "check-before-read", "two-keys", "a read looks at the locks before it takes the stripes"},
	{askWithoutFence, "ask-without-fence", "readers", "recovery asks with a read instead of a log entry"},
	{successorTimesOut, "successor-times-out", "readers", "a new coordinator aborts if a partition is silent"},
	{finishIgnoresEpoch, "finish-ignores-epoch", "readers", "FINISH is accepted from an old coordinator"},
	{forgetNo, "forget-no", "retry", "a partition does not remember that it has voted no"},
	{lastOutcomeOnly, "last-outcome-only", "outcomes", "a partition remembers only its last committed batch"},
	{sessionWithWrites, "session-with-writes", "sessions", "the session is stored where the job has written"},
	{sessionNotLocked, "session-not-locked", "sessions", "PREPARE locks keys, but not sessions"},
	{collectOnce, "collect-once", "mget", "MGET is one linearizable read in each partition"},
	{validatePastLock, "validate-past-lock", "mget", "the second step of MGET compares versions and ignores locks"},
	{absentIsVersionZero, "absent-is-version-zero", "absent", "a key that is absent twice counts as unchanged"},
	{expireReadLocked, "expire-read-locked", "expiry", "a key that the batch has only read may expire"},
	{splitWhilePending, "split-while-pending", "split", "a partition splits while a batch is pending"},
	{noBorderCheck, "no-border-check", "backup", "PREPARE does not check the partition's slots"},
	{markWithoutLocks, "mark-without-locks", "backup", "a backup is a mark in each log, and writes go on"},
	{epochWithoutFence, "epoch-without-fence", "without-a", "a coordinator begins without a FENCE in partition A"},
	{replyNotStored, "reply-not-stored", "no-write", "a job that has written nothing is answered like a read"},
	{versionAfterValue, "version-after-value", "old-copies", "a copy's version is read later than its value"},
	{validateAtFollower, "validate-at-follower", "old-reads", "the second step of MGET asks any replica"},
	{copyAfterSplit, "copy-after-split", "old-split", "a replica calls a key absent whose slot it has given away"},
	{executeAnyVersion, "execute-any-version", "large", "a leader executes a command on whatever value it has"},
	{executeWithoutHistory, "execute-without-history", "large", "a command travels without the batch's writes"},
}
