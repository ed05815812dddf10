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
			"The leader appends Ana's note to its **log** and sends it to the other nodes at the same " +
				"time. Each node writes the note to its own disk and acknowledges it. As soon as two of " +
				"the three disks have the note, the leader considers it **committed**, applies it, and " +
				"replies to Ana. It does not wait for the third disk, even if that disk is its own.",
			"Two disks are enough because the next leader needs votes from two of the three nodes, so at " +
				"least one of its voters has the note. A node never votes for a candidate whose log is " +
				"behind its own, so a node without the note cannot win.",
			"An uncommitted write may either survive or be lost. That is why Ana's app is not told “done” " +
				"before the commit, and why it must report “unknown” if it receives no reply.",
		},
		Mutants: []string{"early-ack"},
		Puzzles: []string{
			"With five nodes, how many disks must have a write before it is committed? How many nodes can " +
				"fail at the same time?",
			"In free play, set “If there is no reply, the app” to “gives up”. Then make Ana's app report " +
				"“unknown” even though her note is saved in the end.",
		},
	}, {
		Behind: []string{
			"An isolated replica cannot tell whether it is missing writes, because it receives none in " +
				"either case. Node 2 therefore does not know that its data is stale. It only knows how " +
				"much of the log it has applied.",
			"That is enough for a **session** read. Every reply includes a log position, which the client " +
				"sends with its next request, and a node that has not reached that position does not serve " +
				"the read. It is not enough for reading the latest value, because another client may have " +
				"changed the value since. The leader serves those reads, after confirming that it is still " +
				"the leader. For a **linearizable** read, which is the default, it checks with a majority. " +
				"For a **lease** read, it relies on a promise that a majority made within the last 0.2 seconds.",
		},
		Mutants: []string{"lease-ignores-commit"},
		Puzzles: []string{
			"Which read level would you choose for a page's view counter? Which would you choose for an " +
				"account balance?",
			"In free play, make Ben see “away” first and “home” afterwards. Which read level prevents this?",
		},
	}, {
		Behind: []string{
			"`write` passes data to the operating system, which buffers it in memory and writes it to disk " +
				"later. If the program crashes, nothing is lost, but if the **power** fails, the buffered " +
				"data is gone. `fsync` waits until the data has reached the disk.",
			"An fsync is slow compared with everything else that a database does for a write. VegaDB " +
				"therefore lets many clients share one, a technique called **group commit**. Writes " +
				"accumulate while the disk is busy, and the next fsync covers all of them.",
		},
		Mutants: []string{"skipped-fsync"},
		Puzzles: []string{
			"Suppose that the three nodes are in three cities, with independent power supplies. Can " +
				"`never` still lose Ana's note?",
			"In free play, choose `never` and turn off the power to just one node. What happens to " +
				"the note, and why?",
		},
	}, {
		Behind: []string{
			"An unreachable leader cannot be told that it has been replaced, so it has to check for " +
				"itself. Before it serves a read, it sends a message to the other nodes and waits until a " +
				"majority confirms that it is still the leader. Many reads can share one check. This " +
				"technique is called **ReadIndex**.",
			"A **lease** avoids this round trip. With each confirmation, a follower also promises not to " +
				"vote for another node for a short time. Until that time is up, no other node can become " +
				"the leader, so the leader can serve reads immediately. Leases assume that all clocks run " +
				"at about the same speed. VegaDB tolerates a difference of 25 percent.",
		},
		Mutants: []string{"local-read", "long-lease"},
		Puzzles: []string{
			"With the bug enabled, how long after the partition can Ben still read a stale price? Use free " +
				"play to find the limit to a hundredth of a second. What causes the stale reads to stop?",
		},
	}, {
		Behind: []string{
			"When no reply arrives, the request may have been lost, the reply may have been lost, or the " +
				"cluster may just be slow. To the app, all three cases look the same. This is not specific " +
				"to VegaDB, since no protocol can tell them apart.",
			"The app therefore has to retry, and the cluster has to recognize the retry. Each client has a " +
				"**session** with an ID, and numbers its writes. The nodes store the replies to recent " +
				"sequence numbers as part of the replicated state, so a new leader can recognize retries too.",
		},
		Mutants: []string{"retry-without-session", "repeat-as-new"},
		Puzzles: []string{
			"Why does `INCR likes` need a sequence number? Is `SET likes 1` safe without one? (Hint: " +
				"consider a second client.)",
			"The cluster cannot store every sequence number forever. What can it safely do with a request " +
				"whose number it has already discarded?",
		},
	}, {
		Behind: []string{
			"Each election has a number, called its **term**. A node votes only once per term, so each " +
				"term has at most one leader. A node that sees a newer term adopts it immediately, which " +
				"is how an old leader learns that it has been replaced.",
			"This rule has a side effect. An isolated node cannot win an election, but each attempt " +
				"increments its term. When it reconnects, it has the highest term, so the leader steps " +
				"down even though it was healthy all along. With **pre-vote**, a node first asks the " +
				"others “would you vote for me?”, and increments its term only if a majority would.",
		},
		Mutants: []string{"no-pre-vote"},
		Puzzles: []string{
			"In free play, turn pre-vote off and isolate the **leader** for two seconds. Why does Ana wait " +
				"no longer than she does with pre-vote?",
		},
	}, {
		Behind: []string{
			"It is tempting to assume that a network either works or does not. Real networks often fail " +
				"partially, because of a single cable, a single firewall rule, or a link that works in " +
				"only one direction. Two nodes can then disagree about whether a third node is alive, and " +
				"each is right from its own point of view.",
			"Two rules keep the cluster stable. A node checks that it could win before it starts an " +
				"election, and a node that is in contact with its leader does not vote for another candidate.",
		},
		Mutants: []string{"vote-after-restart"},
		Puzzles: []string{
			"Suppose that the leader's messages reach all nodes, but it receives none of theirs. What " +
				"should it do? Look for the effect of `CheckQuorum` in experiment 4.",
		},
	}, {
		Behind: []string{
			"Nodes learn about a membership change at different times, so for a while, some use the old " +
				"member list and others use the new one. If a majority of the old list and a majority of " +
				"the new list have no node in common, each can elect a leader, and both leaders can " +
				"acknowledge writes.",
			"Raft prevents this with an intermediate state, the **joint configuration**, in which every " +
				"decision needs a majority of the old list and a majority of the new list. The old list is " +
				"dropped only after the joint configuration has been committed. Before that state begins, " +
				"a new node is a **learner**, which receives the data but does not count toward a majority.",
		},
		Mutants: []string{"naive-swap"},
		Puzzles: []string{
			"Adding a single node to a three-node cluster is safe without a joint configuration. To see " +
				"why, draw all the majorities of three nodes and of four nodes.",
		},
	}, {
		Behind: []string{
			"The **log** records every write in order. Replaying it from the beginning restores the node's " +
				"state, but takes longer as the log grows. Each node therefore periodically saves all its " +
				"data in a file called a **snapshot**, along with the position of the last write that it " +
				"includes. After a restart, the node loads its newest snapshot and replays only the log " +
				"entries after that position.",
			"A node keeps serving requests while it writes a snapshot. It may delete the old part of the " +
				"log only after the snapshot is safely on disk.",
		},
		Mutants: []string{"unsynced-snapshot", "log-truncated-first"},
		Puzzles: []string{
			"A follower has been offline for a week, and the leader has deleted the log entries that it " +
				"needs. How does it catch up?",
		},
	}, {
		Behind: []string{
			"Disks, cables and memory occasionally flip bits. To detect this, a **checksum** is computed " +
				"when data is written, and again when it is read. If the two differ, the data is corrupt. " +
				"VegaDB checksums every log batch, every snapshot block, and every message between nodes.",
			"A node that finds corruption cannot simply discard the rest of its log, because it may have " +
				"acknowledged those writes, and a majority may depend on its copy. Instead, it stops and " +
				"reports which file is corrupt. The operator can then restore its data from the other replicas.",
		},
		Mutants: []string{"no-checksum"},
		Puzzles: []string{
			"A crash can also leave a partially written batch at the end of the log. How can a node " +
				"distinguish that from corruption? The answer is in the documentation of package `wal`.",
		},
	}, {
		Behind: []string{
			"Keys are not assigned to nodes individually. A hash maps each key to one of a fixed number of " +
				"**partitions**, and the partitions are then assigned to nodes. Only the second step " +
				"changes when nodes join or leave.",
			"For the second step, imagine a circle on which each node has many points and each partition " +
				"has one. A partition belongs to the node that owns the next point. When a node joins, it " +
				"takes over the partitions just before its own points, and all other partitions stay where " +
				"they are. Because the points are random, however, the shares are uneven.",
			"VegaDB therefore uses the ring only for replicas that are not assigned to a node, which " +
				"happens when the cluster is created and when a node leaves. It skips nodes that already " +
				"have their share. When a node joins, VegaDB starts from the current placement and " +
				"rebalances it with as few moves as possible.",
		},
		Puzzles: []string{
			"If one of four nodes is **removed**, how many of the 12 partitions move with the ring? How " +
				"many move with modulo placement?",
			"Read `Place` in `internal/cluster/ring/placement.go`. Which of its steps would you remove to " +
				"get plain consistent hashing? Which test would then fail?",
		},
	}, {
		Behind: []string{
			"Ana's app checks that its lock is still valid, and then writes. Between the check and the " +
				"write, the laptop may go to sleep, the program may be paused, or the network may delay " +
				"the request. No matter how late the app checks, such a gap remains.",
			"The check must therefore happen where the data is stored. Every entry has a **version** that " +
				"increases with each write. Ana's app sends the version that it read, and the cluster " +
				"compares the versions and applies the write in one atomic step. A lock is still useful " +
				"for avoiding wasted work, but it is the version check that protects the data.",
		},
		Mutants: []string{"local-expiry"},
		Puzzles: []string{
			"The lock has a version too. How could a **printer**, which does not store versioned data, use " +
				"it to reject a job that arrives too late?",
		},
	}, {
		Behind: []string{
			"Each partition has its own log, so no single entry can update both accounts. The coordinator " +
				"first asks each partition to log its half of the transfer and lock its key. A partition " +
				"that has voted **yes** can no longer back out, because its half and its lock are stored " +
				"on two of three disks. The transfer is committed as soon as the last partition votes yes, " +
				"even if no node knows that yet.",
			"A new coordinator must not guess the outcome. It sends a **FENCE** to each partition, which " +
				"is also written to the log. From then on, the partition rejects messages from the old " +
				"coordinator, which may only have been paused. If a partition reports that it has never " +
				"seen the transfer, that report therefore remains true.",
			"The drawback is that keys stay locked while there is no coordinator. A read of the checking " +
				"account has to wait. It cannot return 0, because Ana has been told “done”, and it cannot " +
				"return 30, because node 3 does not know the outcome yet.",
		},
		Mutants: []string{"successor-times-out"},
		Puzzles: []string{
			"The savings partition replies “prepared”, and the checking partition does not reply at all. " +
				"What can the new coordinator do? For both commit and abort, think of a run in which that " +
				"choice is wrong.",
			"Run `go run ./sim/txnmodel -shortcuts -only ask-without-fence`, and draw its steps as a diagram.",
		},
	}, {
		Behind: []string{
			"Followers start an election when the leader's heartbeats stop. A heartbeat does not touch " +
				"the disk, so a leader with a slow disk looks perfectly healthy to them.",
			"Each node therefore keeps estimating how long a write would take **if it were the leader**, " +
				"from the speed of its disk and the round trips to its peers. A node whose estimate stays " +
				"far above its peers' is **held back**: it hands over its leadership, and leads only if " +
				"no other node can.",
			"A sick disk often recovers for a moment. So that the leadership does not move back and " +
				"forth, the node must be well for 30 seconds before it leads again, and for twice as long " +
				"after each relapse.",
		},
		Mutants: []string{"no-holds"},
		Puzzles: []string{
			"In free play, slow down a follower's disk. Why does Ana not notice? Then slow down both " +
				"followers. Would another leader help?",
			"Suppose that every leader becomes slow because it has too much work. What would happen if " +
				"any number of nodes could be held back?",
		},
	},
}

// Paper returns the experiment's background reading and exercises.
func (e *Experiment) Paper() Paper { return papers[e.Number-1] }
