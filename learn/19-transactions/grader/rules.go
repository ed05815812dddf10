package grader

// These are the rules that a solution to step 19 must follow, starting with those for a group. The
// grader shows a rule's text to the student when a run breaks it. The numbers match
// learn/19-transactions/README.md.
const (
	RuleRead        = "1. Read must return the committed value, with a version that changes exactly when it is written."
	RuleReadLock    = "2. Read must reply Locked while a prepared transaction is going to write the key."
	RuleValidate    = "3. Prepare must vote No if any key that the transaction has read has changed since."
	RuleLock        = "4. A Yes must lock the keys that the transaction reads, as well as those that it writes."
	RuleVote        = "5. Prepare must vote immediately: Yes unless there is a conflict, and a No must lock nothing."
	RuleLatePrepare = "6. A Prepare that arrives after Finish must lock nothing, and must vote No after an abort."
	RuleDecision    = "7. The first decision is final."
	RuleFinish      = "8. Finish must release the locks, and apply the writes if and only if it says Committed."
	RuleFinishOnce  = "9. Finish must change nothing if its transaction is not prepared at the group."
	RuleTimeout     = "10. A participant that has voted Yes must not give up on a timeout, but must reply InDoubt."
)

// The rules for a coordinator and for recovery.
const (
	RulePrepare = "11. Each participant must receive its own part of one consistent execution of the transaction."
	RuleVotes   = "12. Decide must go to the first participant, and may propose Committed only after every Yes."
	RuleObey    = "13. Finish must carry the stored decision, which may differ from the sender's proposal."
	RuleReport  = "14. The client may be told an outcome only when that outcome can no longer change."
	RuleCommit  = "15. A transaction that encounters no conflict and no fault must commit."
	RuleEnds    = "16. Once the faults end, a coordinator must report an outcome, release its locks, and stop sending."
	RuleRecover = "17. Once the faults end, recovery must release the locks of a coordinator that has crashed."

	RuleSerializable = "18. The history of all transactions must be strictly serializable."
)
