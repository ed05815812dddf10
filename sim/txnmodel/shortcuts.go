package main

// A shortcut is a tempting but incorrect simplification of the protocol for cross-partition
// transactions. The model enables one at a time and must find a sequence of events in which it
// fails, which shows that the omitted rule is necessary. The zero value selects the correct
// protocol.
//
// In that protocol, a coordinator executes a batch of jobs (client requests) on copies of their
// keys. PREPARE makes each partition validate the copies' versions, lock the keys and vote, and
// FINISH delivers the outcome. A new coordinator logs a FENCE, which shuts out its predecessors and
// reports the vote again. A session stores a job's reply, so that a retry is not executed twice.
// MGET bypasses the coordinator: it first collects the values, and then checks with the leaders
// that they are unchanged.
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
	expiryAtStart
	expireWhileProposed
	commitEarly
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
	{noReadLocks, "no-read-locks", "read-locks", "keys that were only read are validated but not locked"},
	{locksInMemory, "locks-in-memory", "readers", "locks are stored only in the leader's memory"},
	{checkBeforeRead, "check-before-read", "two-keys", "a read checks for transaction locks before it " +
		"acquires the lock stripes"},
	{askWithoutFence, "ask-without-fence", "readers", "recovery queries partitions with a read " +
		"instead of a log entry"},
	{successorTimesOut, "successor-times-out", "readers", "a new coordinator aborts if a partition does not respond"},
	{finishIgnoresEpoch, "finish-ignores-epoch", "readers", "FINISH is accepted from an old coordinator"},
	{forgetNo, "forget-no", "retry", "a partition does not record that it voted no"},
	{lastOutcomeOnly, "last-outcome-only", "outcomes", "a partition records only its last committed batch"},
	{sessionWithWrites, "session-with-writes", "sessions", "the session is stored in a partition that " +
		"the job wrote to"},
	{sessionNotLocked, "session-not-locked", "sessions", "PREPARE locks keys, but not sessions"},
	{collectOnce, "collect-once", "mget", "MGET is one linearizable read in each partition"},
	{validatePastLock, "validate-past-lock", "mget", "the second step of MGET compares versions and ignores locks"},
	{absentIsVersionZero, "absent-is-version-zero", "absent", "a key that is absent in both steps is " +
		"considered unchanged"},
	{expireReadLocked, "expire-read-locked", "expiry", "a key that the batch has only read may expire"},
	{expiryAtStart, "expiry-at-start", "renewal", "PREPARE accepts a key that has expired since it was copied"},
	{expireWhileProposed, "expire-while-proposed", "renewal", "a key may expire between the proposal of a " +
		"PREPARE and its application"},
	{commitEarly, "commit-early", "renewal", "a scheduled batch does not wait for its time"},
	{splitWhilePending, "split-while-pending", "split", "a partition splits while a batch is pending"},
	{noBorderCheck, "no-border-check", "backup", "PREPARE does not check the partition's slots"},
	{markWithoutLocks, "mark-without-locks", "backup", "a backup marks a position in each log without " +
		"blocking writes"},
	{epochWithoutFence, "epoch-without-fence", "without-a", "a coordinator starts without a FENCE in partition A"},
	{replyNotStored, "reply-not-stored", "no-write", "a job that wrote nothing is treated as a read, so " +
		"its reply is not stored"},
	{versionAfterValue, "version-after-value", "old-copies", "a copy's version is read after its value"},
	{validateAtFollower, "validate-at-follower", "old-reads", "the second step of MGET may query any replica"},
	{copyAfterSplit, "copy-after-split", "old-split", "a replica reports a key as absent after its slot " +
		"has moved to another partition"},
	{executeAnyVersion, "execute-any-version", "large", "a leader executes a command without checking the " +
		"value's version"},
	{executeWithoutHistory, "execute-without-history", "large", "a command is sent to the leader without " +
		"the batch's earlier writes"},
}
