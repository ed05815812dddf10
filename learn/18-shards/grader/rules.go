package grader

// These are the rules that a solution to step 18 must follow, starting with those for a group. The
// grader shows a rule's text to the student when a run breaks it. The numbers match
// learn/18-shards/README.md.
const (
	RuleServe    = "1. A group must execute Get and Append for the shards that it serves."
	RuleOneOwner = "2. At most one group may serve a shard, and every other group must reply WrongGroup."
	RuleOnce     = "3. An Append must take effect only once, and a retry must get the original reply."
	RuleRejected = "4. An operation that is rejected with WrongGroup must leave no trace."
	RuleFreeze   = "5. From Freeze until Drop, the source must not serve the shard, and must keep its data unchanged."
	RuleTransfer = "6. After Install, the destination must serve the shard with all its values and sessions."
	RuleDelete   = "7. Drop must delete the shard's data, and a later Freeze of that move must get Dropped."
	RuleRepeat   = "8. A duplicate Freeze, Install or Drop must change nothing, no matter how late it arrives."
	RuleOthers   = "9. The shards that are not moving must stay available."
)

// The rules for a mover.
const (
	RuleRecord   = "10. Start must record the requested move, and a recorded move must never be replaced."
	RuleFollow   = "11. A mover may send only the operations of a recorded move, each to the right group."
	RuleInstall  = "12. Install must carry the data that this mover received for the Freeze of the same move."
	RuleDrop     = "13. A mover may send Drop only after it has learned that Install has committed."
	RuleComplete = "14. The owner may change only after Install, and the move may be cleared only after Drop."
	RuleSucceed  = "15. Once the faults end, a recorded move must finish, even if its mover has crashed."
)

// The rules for a client.
const (
	RuleRetry        = "16. Retries must be identical, and each new Append needs a higher sequence number."
	RuleLinearizable = "17. The clients' results must be linearizable."
	RuleProgress     = "18. A request must finish once the owner of its shard is reachable."
)
