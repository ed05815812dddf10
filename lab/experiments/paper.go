package experiments

// Paper contains an experiment's background reading and exercises.
type Paper struct {
	Behind  []string `json:"behind"`            // paragraphs that explain the outcome
	Mutants []string `json:"mutants,omitempty"` // known bugs to try, named after patches in sim/mutants
	Puzzles []string `json:"puzzles"`           // exercises for free play, or for pencil and paper
}

// papers holds the Paper for each experiment, in the same order as All.
var papers = []Paper{
	{
		Behind: []string{
			"The leader adds Ana's note to the end of its **log** and sends it to the others at " +
				"the same time. Each node writes it to its own disk and says so. " +
				"As soon as two of three disks have it, the leader calls it **committed**, carries it out, " +
				"and answers Ana. It does not wait for the third disk, and it need not be one of the two itself.",
			"Why is that enough? The next leader needs the votes of two of three nodes. " +
				"Any two of three share one with any other two, so at least one voter has the note. And a voter " +
				"refuses a candidate whose log ends before its own. So nobody can win who lacks the note.",
			"A change that is not committed may survive or vanish. That is why Ana's " +
				"app was not told “done” before, and why “unknown” is an honest answer.",
		},
		Mutants: []string{"early-ack"},
		Puzzles: []string{
			"With five nodes, how many disks must have a change before " +
				"it is committed? How many nodes may fail at the same time?",
			"In free play, set “Without an answer, an app” to “gives up”. " +
				"Then make Ana's app say “unknown” although her note is there in the end.",
		},
	}, {
		Behind: []string{
			"A copy that is cut off does not know it: from inside, silence looks the same as an idle afternoon. " +
				"So node 2 cannot say “my copy is old”. It can only say how far its copy goes.",
			"For a **session** read the client says how far it has seen: " +
				"each answer carries a position in the log, and the next request names it. " +
				"A node that has not come as far does not answer. " +
				"For the latest value that is not enough, since somebody else may have changed it. " +
				"The leader answers those reads, after it has made sure that it still leads. " +
				"For a **linearizable** read, it asks a majority. For a **lease** read, which is the default, " +
				"it relies on a majority's promise from the last 0.2 seconds.",
		},
		Mutants: []string{"lease-ignores-commit"},
		Puzzles: []string{
			"A page shows how many people have read it. " +
				"Which level would you choose? Which one for the balance of an account?",
			"In free play, let Ben see “away” first and “home” afterwards. Which level forbids that?",
		},
	}, {
		Behind: []string{
			"`write` hands data to the operating system, " +
				"which keeps it in memory and writes it to the disk when it suits it. " +
				"If the program crashes, nothing is lost. If the **power** fails, " +
				"all that was only in memory is gone. `fsync` waits until the disk has it.",
			"An fsync takes long, compared with everything else that a database does for one change. " +
				"VegaDB lets many clients share one (**group commit**): while the disk is busy, " +
				"their changes gather, and the next fsync takes all of them.",
		},
		Mutants: []string{"skipped-fsync"},
		Puzzles: []string{
			"Three nodes stand in three cities, each with its own power. Does `never` still lose Ana's note?",
			"In free play, let the power of only one node fail, with `never`. What happens to the note, and why?",
		},
	}, {
		Behind: []string{
			"Nobody can tell a leader that it is not the leader any more if nobody can reach it. " +
				"So it has to ask: before it answers a read, it sends a question to the others, " +
				"and waits until a majority has said “yes, you still lead”. " +
				"Many reads share one question. This is called **ReadIndex**.",
			"A **lease** saves the question. Each “yes” is also a promise not to vote for anybody " +
				"else for a while. As long as that lasts, nobody else can lead, " +
				"and the leader answers immediately. The price is an assumption: " +
				"that clocks run about equally fast. VegaDB allows for a difference of 25 percent.",
		},
		Mutants: []string{"local-read", "long-lease"},
		Puzzles: []string{
			"With the bug, how long after the cut can Ben still read an old price? " +
				"Find the moment in free play, to a hundredth of a second. What ends it?",
		},
	}, {
		Behind: []string{
			"The app waits, and nothing comes. The request may be lost, the answer may be lost, " +
				"or the cluster may just be slow. All three look the same. " +
				"This is not a weakness of VegaDB: no protocol can tell them apart.",
			"So the app sends the request again, and the cluster has to recognise it. " +
				"Each client has a **session** with an id, and numbers its changes. All nodes remember the " +
				"answers to recent numbers. That memory is part of the replicated data: a new leader has it too.",
		},
		Mutants: []string{"retry-without-session", "repeat-as-new"},
		Puzzles: []string{
			"Why does `SET likes 1` need no number, and `INCR likes` does? (Careful: think of a second client.)",
			"The cluster cannot remember all numbers for ever. " +
				"What may it do with a request whose number it has forgotten?",
		},
	}, {
		Behind: []string{
			"Each election has a number, its **term**. A node votes once in a term, " +
				"so a term has one leader at most. And a node that hears of a newer term " +
				"follows it immediately: that is how an old leader learns that it is one.",
			"The rule has a side effect. A node that is cut off cannot win, but it can count. " +
				"When it is back, its term is the highest, and the leader, " +
				"which everybody could reach all the time, steps down. **Pre-vote** asks first: " +
				"“would you vote for me?” Only if a majority would, the term goes up.",
		},
		Mutants: []string{"no-pre-vote"},
		Puzzles: []string{
			"In free play, turn pre-vote off, and cut the **leader** off for two seconds. " +
				"Does Ana wait longer than with pre-vote? Why not?",
		},
	}, {
		Behind: []string{
			"We like to think that the network works or does not. Real networks fail in part: " +
				"one cable, one rule in a firewall, one direction. " +
				"Then two nodes disagree about whether a third one is alive, and both are right.",
			"Two rules keep the cluster calm. A node asks before it starts an election, and a node that " +
				"hears its leader refuses to help another one.",
		},
		Mutants: []string{"vote-after-restart"},
		Puzzles: []string{
			"The leader hears nobody, but everybody hears the leader. " +
				"What should it do? Look for `CheckQuorum` in experiment 4.",
		},
	}, {
		Behind: []string{
			"The list of the members is data, and nodes learn of a change one after the other. " +
				"Between the first and the last of them, there are two lists. " +
				"If a majority of the old list and a majority of the new one can be different nodes, " +
				"there can be two leaders, and both can say “done”.",
			"Raft's answer is a state in between, the **joint configuration**: " +
				"a decision needs a majority of the old list and a majority of the new one. " +
				"Only when that state is committed itself, the old list is dropped. " +
				"A new node is a **learner** before that: it receives the data and does not count.",
		},
		Mutants: []string{"naive-swap"},
		Puzzles: []string{
			"Adding a single node to three (and removing none) is safe without a joint configuration. " +
				"Draw all majorities of three and of four nodes, and see why.",
		},
	}, {
		Behind: []string{
			"The **log** has every change in its order. " +
				"Reading it from the beginning gives the same state again, " +
				"but it takes longer every day. So a node writes all that it holds into one file " +
				"from time to time, a **snapshot**, and notes up to which change that goes. " +
				"After a restart it loads the newest snapshot and reads only the log behind it.",
			"Snapshots are written while the node serves. And the order matters: " +
				"the old log may be deleted only when the snapshot is safely on the disk.",
		},
		Mutants: []string{"unsynced-snapshot", "log-truncated-first"},
		Puzzles: []string{
			"A follower was away for a week, and the leader has deleted the log that it needs. How does it catch up?",
		},
	}, {
		Behind: []string{
			"Disks, cables and memory change bits, rarely. " +
				"A **checksum** is computed when data is written, and again when it is read. " +
				"If the two differ, the data is damaged. VegaDB has one on each batch of its log, " +
				"on each block of a snapshot, and on each message between nodes.",
			"What then? Dropping the damaged end of the log would be wrong: " +
				"the node may have promised that it has those changes, and a majority may depend on it. So it stops, " +
				"and says which file is damaged. The others have copies, and the operator can give it a new one.",
		},
		Mutants: []string{"no-checksum"},
		Puzzles: []string{
			"A crash can also leave half a batch at the end of the log. " +
				"How can a node tell that from damage? The comment of package `wal` has the answer.",
		},
	}, {
		Behind: []string{
			"Keys are not placed one by one. A hash puts each key into one of a fixed number of **partitions**, " +
				"and partitions are placed on nodes. Only the second step changes when nodes come and go.",
			"For that step, imagine a circle. Each node has many points on it, " +
				"and each partition one. A partition belongs to the node whose point comes next. " +
				"A new node brings points of its own and takes what lies before them; everything else stays. " +
				"But chance makes the shares uneven.",
			"So VegaDB uses its ring only for copies that have no node: at the start, and when a node leaves. " +
				"It skips nodes that are full. When a node joins, VegaDB starts from the current placement, " +
				"and evens it out with as few moves as possible.",
		},
		Puzzles: []string{
			"How many of 12 partitions move when one of four nodes is **removed**: with the ring, " +
				"and with modulo?",
			"Read `Place` in `internal/cluster/ring/placement.go`. " +
				"Which of its steps would you remove to get plain consistent hashing? Which test notices?",
		},
	}, {
		Behind: []string{
			"Ana's app looks at its lock, sees that it is valid, and writes. " +
				"Between the look and the write, the laptop may sleep, the program may be paused, " +
				"the network may hold the request back. No look is late enough.",
			"So the check has to be where the data is. " +
				"Each entry has a **version** that grows with every change. " +
				"Ana's app names the version that it has read, " +
				"and the cluster compares it at the moment of the change, as part of the same step. A lock is still " +
				"useful, so that people do not waste their time. But it is the version that protects the data.",
		},
		Mutants: []string{"local-expiry"},
		Puzzles: []string{
			"The lock has a version, too. How could a **printer**, " +
				"which has no versions, refuse a job that comes too late?",
		},
	}, {
		Behind: []string{
			"Each partition has a log of its own, so no single entry can change both accounts. " +
				"The coordinator first lets each partition write its half into its log, and lock its key. " +
				"A partition that has voted **yes** can no longer refuse: its half and its lock are on two of " +
				"three disks. The transfer is committed at the moment of the last yes, even if no node knows that yet.",
			"A new coordinator must not guess. Its **FENCE** is an entry in each log, too. After it, the partition " +
				"refuses the old coordinator, which may only have been asleep. So the answer “never seen” stays true.",
			"The price is the lock. While no coordinator is there, a read of checking waits: " +
				"it may not show 0, because Ana has been told “done”, and node 3 does not know that it may show 30.",
		},
		Mutants: []string{"successor-times-out"},
		Puzzles: []string{
			"Savings answers “prepared”, and checking does not answer at all. " +
				"What may the new coordinator do? Think of a run in which each choice is wrong.",
			"Run `go run ./sim/txnmodel -shortcuts -only ask-without-fence`, and draw its steps as a diagram.",
		},
	},
}

// Paper returns the experiment's background reading and exercises.
func (e *Experiment) Paper() Paper { return papers[e.Number-1] }
