package direct

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// A Run encodes consecutive small writes from a RESP pipeline as a partition.Run, and writes their
// replies. A write is a command or a whole transaction, and gets the same entry as from Writer.Write.
type Run struct {
	run      partition.Run
	writer   *Writer
	request  *request.Request
	commands []request.Command
	route    *dataset.Route
	out      *request.Reply

	header   [command.HeaderBytes]byte // the start of each entry
	maxValue int64                     // the value limit in header
	used     int                       // bytes of buffer that the entries occupy
	limits   command.Limits            // zero until an entry needs limits
	ends     []uint8                   // the end of each entry in commands
	targets  []target                  // one for each op of all entries

	// The following fields describe the entry that Add is building.
	entry []byte
	needs needs

	// The following fields describe the results so far.
	results   int
	merged    dataset.Merged // of the current command
	execStart int            // offset of the reply to the current EXEC in the output
	version   uint64         // of the last write that changed a key

	buffer [request.RunBytes]byte
}

// A target names the command to whose reply the result of an op belongs, by its index in Run.commands.
type target struct {
	command uint8
	exec    uint8 // the EXEC of the command's transaction, or 0 if there is none
}

// runPool holds idle runs. Connections borrow them, so they cost no memory per connection.
var runPool = sync.Pool{New: func() any {
	r := new(Run)
	r.run.Sink = r
	r.run.Entries = make([]partition.RunEntry, 0, partition.RunKeys)
	return r
}}

// NewRun returns a Run for some of the given commands, of which there must be at most
// request.PipelineCommands. r provides everything else about their requests. The caller must call
// Release.
func (writer *Writer) NewRun(
	r *request.Request, commands []request.Command, route *dataset.Route, out *request.Reply,
) *Run {
	run := runPool.Get().(*Run)
	run.writer = writer
	run.request = r
	run.commands = commands
	run.route = route
	run.out = out
	run.limits.Work = 0
	if maxValue := writer.data.MaxValueBytes(); maxValue != run.maxValue {
		run.maxValue = maxValue
		command.SetValueLimit(command.Begin(run.header[:0]), maxValue)
	}
	command.SetVersion(run.header[:], writer.data.ClusterVersion.Current())
	return run
}

// Release returns r to the pool. All entries must have been submitted.
func (r *Run) Release() {
	r.writer = nil
	r.request = nil
	r.commands = nil
	r.route = nil
	r.out = nil
	runPool.Put(r)
}

// Add encodes commands[from:to], which are a write or the commands from a MULTI to its EXEC, as the
// next entry. It returns false if they are invalid or do not fit. Otherwise, growth is an estimate of
// the bytes that they add to the data.
func (r *Run) Add(from, to int) (growth int, ok bool) {
	run := &r.run
	keysBefore, opsBefore := len(run.Hashes), len(r.targets)
	r.entry = append(r.buffer[r.used:r.used], r.header[:]...)
	r.needs = needs{transaction: to-from > 1}
	exec := 0
	if r.needs.transaction {
		exec = to - 1
		from++
	}
	ok = len(run.Entries) < partition.RunKeys
	for i := from; ok && i < to && (exec == 0 || i < exec); i++ {
		ok = r.addCommand(target{uint8(i), uint8(exec)})
	}
	if !ok {
		clear(run.Keys[keysBefore:])
		run.Keys = run.Keys[:keysBefore]
		run.Hashes = run.Hashes[:keysBefore]
		r.targets = r.targets[:opsBefore]
		return 0, false
	}
	growth = len(r.entry) + (len(run.Hashes)-keysBefore)*opOverhead
	if r.needs.atomic {
		r.entry = command.AppendAtomic(r.entry)
		r.targets = append(r.targets, target{uint8(exec), uint8(exec)})
	}
	command.SetCount(r.entry, len(r.targets)-opsBefore)
	if r.needs.limits {
		if r.limits.Work == 0 {
			r.limits = r.writer.data.WriteLimits()
		}
		r.entry = command.AppendLimits(r.entry, r.limits)
	}
	r.used = min(r.used+len(r.entry), request.RunBytes)
	r.ends = append(r.ends, uint8(to))
	run.Entries = run.Entries[:len(run.Entries)+1]
	e := &run.Entries[len(run.Entries)-1]
	e.Bytes = r.entry
	e.KeysEnd = len(run.Hashes)
	e.Source.Spec = r.commands[from].Spec
	e.Source.Args = r.commands[from].Args
	e.Source.Hash = run.Hashes[keysBefore]
	return growth, true
}

// addCommand adds the keys and ops of one command to the current entry.
func (r *Run) addCommand(t target) bool {
	cmd := &r.commands[t.command]
	spec := cmd.Spec
	if r.used+len(r.entry)+encodedSize(cmd.Args) > request.RunBytes || !r.addKey(cmd.Args[1], cmd.Hint) {
		return false
	}
	if spec.OneKey() {
		return r.addOp(t, spec, cmd.Args)
	}
	keys := cmd.KeyList()
	for i := 1; i < keys.Len(); i++ {
		if !r.addKey(keys.At(i), request.Hint{}) {
			return false
		}
	}
	if spec.Merge == command.MergeNone {
		return r.addOp(t, spec, cmd.Args)
	}
	for at := 1; at < len(cmd.Args); at += spec.KeyStep {
		if !r.addOp(t, spec, cmd.Args[at:at+spec.KeyStep]) {
			return false
		}
	}
	return true
}

func (r *Run) addKey(key []byte, hint request.Hint) bool {
	run := &r.run
	at := r.writer.data.LocateWithHint(r.route.Slots, nil, key, hint)
	if len(run.Hashes) == 0 {
		run.Partition = at.Partition
	}
	run.Keys = append(run.Keys, key)
	run.Hashes = append(run.Hashes, at.Hash)
	return at.Partition == run.Partition && len(run.Hashes) <= partition.RunKeys
}

func (r *Run) addOp(t target, spec *command.Spec, args [][]byte) bool {
	start := len(r.entry)
	entry, err := r.needs.appendOp(r.entry, spec, args, r.request.Now, r.out.W.Proto)
	if err != nil {
		return false
	}
	r.entry = entry
	r.targets = append(r.targets, t)
	// The effect of SPOP with a count, unlike its request, can be huge.
	if !spec.IsPlain(entry[start], r.writer.data.Memory.Compresses()) || (spec.UsesRandom && r.needs.growth) {
		r.run.Serial = true
	}
	return true
}

// Submit executes the entries that have been added, and empties r. It returns the end of the executed
// commands, or 0 if there are none. It sets their ReplyEnd.
func (r *Run) Submit() (end int) {
	run := &r.run
	if len(run.Entries) == 0 {
		return 0
	}
	data := r.writer.data
	r.results = 0
	r.version = 0
	if executed, position := data.Submitter.SubmitRun(r.request.Now, run); executed > 0 {
		end = int(r.ends[executed-1])
		r.out.Position = max(r.out.Position, position)
	}
	if tracker := r.request.Tracker; tracker != nil && r.version != 0 {
		for _, key := range r.request.WrittenKeys() {
			tracker.Wrote(key, data.Versions.VersionOffset().Version(r.version))
		}
	}
	clear(run.Entries) // do not retain the client's input
	run.Entries = run.Entries[:0]
	clear(run.Keys)
	run.Keys = run.Keys[:0]
	run.Hashes = run.Hashes[:0]
	run.Partition = nil
	run.Serial = false
	r.targets = r.targets[:0]
	r.ends = r.ends[:0]
	r.used = 0
	return end
}

// Result implements partition.Waiter. It writes a command's reply once it has the command's last result.
func (r *Run) Result(op int, result *command.Result) {
	t := r.targets[r.results]
	r.results++
	cmd := &r.commands[t.command]
	w := r.out.W
	if result.Status == wire.OK {
		r.version = max(r.version, result.Version)
	}
	if t.exec != 0 {
		r.transactionResult(t, op, result)
	} else if r.reply(t, result) {
		cmd.ReplyEnd = len(w.Buf)
	}
}

// reply writes the reply to a command, unless it needs further results.
func (r *Run) reply(t target, result *command.Result) (complete bool) {
	spec := r.commands[t.command].Spec
	switch {
	case spec.Kind == command.KindRead:
		countLookups(r.writer.data, r.out, result.Lookups)
		r.out.W.Raw(result.Bytes)
	case spec.Merge == command.MergeNone:
		spec.Reply(r.out.W, result)
	default:
		r.merged.Add(result)
		if r.results < len(r.targets) && r.targets[r.results] == t {
			return false
		}
		r.merged.Write(r.out.W, spec)
		r.merged = dataset.Merged{}
	}
	return true
}

// transactionResult handles the result of a transaction's op. With the first result, it writes the
// replies to MULTI and to the queued commands.
func (r *Run) transactionResult(t target, op int, result *command.Result) {
	w := r.out.W
	if op == 0 {
		w.OK()
		r.commands[t.command-1].ReplyEnd = len(w.Buf)
		for i := t.command; i < t.exec; i++ {
			w.Simple("QUEUED")
			r.commands[i].ReplyEnd = len(w.Buf)
		}
		r.execStart = len(w.Buf)
		w.Array(int(t.exec - t.command))
	}
	start := len(w.Buf)
	switch {
	case result.Status == wire.VersionMismatch: // a limit has rejected the entry, as its last op explains
	case t.command != t.exec:
		if r.reply(t, result) {
			reply := w.Buf[start:]
			r.writer.client.CountCalls(r.commands[t.command].Spec, 1, request.CountError(reply), reply, false)
		}
	case result.Status == wire.TooLarge:
		w.Truncate(r.execStart)
		w.Error(request.Aborted(command.ParseLimitError(result.Bytes)))
	}
	r.commands[t.exec].ReplyEnd = len(w.Buf)
}

// Done implements partition.Waiter. A standalone node never calls it.
func (*Run) Done() {}

// Failed implements partition.Waiter. A standalone node never calls it.
func (*Run) Failed(error) {}
