package server

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// scriptData is the data as one run of a script sees it: copies of the keys that it has used, in a table of its own.
// Commands read and change the copies. Nobody else sees the changes before commit, which writes all of them at once
// if no other client has changed any of the keys. Otherwise the script runs again. This is optimistic concurrency
// control (Kung and Robinson, 1981). A script that runs for long blocks nobody, and a killed one has changed
// nothing.
type scriptData struct {
	srv *Server
	keyspace
	user     *auth.User // whose rights count; nil: there are no users
	origin   *origin    // of the present job
	readOnly bool
	allowOOM bool            // memory may be full
	inScript bool            // not in a transaction
	home     *node.Partition // in a cluster, the partition of all keys; nil: not known yet
	jobs     []*job          // that have used the copies
	taken    []*job          // from the lane; the others among them wait

	memory     jobMemory
	copiesSize store.Memory
	replied    int // bytes of the present job's reply that memory includes

	now    int64     // unix ms
	time   time.Time // for TIME: it stands still while a script runs
	copies *store.Table
	used   []usedKey
	places map[string]struct{} // the keys in used
	parts  []node.Part         // the writes so far, without headers, in no order
	counts []int               // of operations in each part
	until  uint64              // log position that the script's result depends on
	// copied is the size of the used keys as they were. claim is for what the writes add to it.
	copied int64
	claim  node.MemoryClaim
	// sideloads are the large collections that the writes take.
	sideloads []*node.Sideload
	// messages are published after commit.
	messages []scriptMessage

	hold    *writeHold // nil: other writes go on
	listed  bool       // a job has used a command about all keys, so it depends on hold
	flushed [database.Count]bool

	w       resp.Writer
	entry   store.Entry
	enc     []byte
	applier command.Applier
	sum     merge
	reader  command.Call
	writes  uint64        // the version of copies after the last write; 0: as they were
	confirm bool          // commit also if no key was used
	spent   command.Usage // by the writes of the present job
	limit   resp.Limit    // of the reply of a read
	decides bool          // whether a job writes depends on the values that it has read
	broken  error         // the copies are wrong, so nothing may be written
}

// usedKey is a key that a script has read or written, as it was in the node's data.
type usedKey struct {
	key     string
	p       *node.Partition
	hash    uint64
	version uint64 // 0: absent or expired
	large   bool   // a collection with trees
}

type scriptMessage struct {
	kind             pubsub.Kind
	channel, payload []byte
}

func newScriptData(s *Server) *scriptData {
	d := &scriptData{srv: s, applier: *command.NewApplier(s.table), places: map[string]struct{}{}}
	d.copies = d.newCopies()
	d.memory.srv = s
	d.memory.account.Open(s.buffers)
	return d
}

func (d *scriptData) newCopies() *store.Table {
	return store.New(store.Options{Stripes: 1, Memory: &d.copiesSize})
}

// begin prepares a run. home is the partition of all keys, in a cluster.
func (d *scriptData) begin(home *node.Partition) {
	d.forget()
	d.home, d.now, d.time = home, d.srv.nowMs(), d.srv.opts.Clock()
}

// dropCopies frees the copies, or only those of large collections. While these exist, a write to the original has to copy nodes.
func (d *scriptData) dropCopies(onlyLarge bool) {
	for _, k := range d.used {
		if onlyLarge && !k.large {
			continue
		}
		h := d.copies.Hash([]byte(k.key))
		stripe := d.copies.Stripe(h)
		stripe.Lock()
		stripe.Delete(h, []byte(k.key))
		stripe.Unlock()
	}
}

// keepCopiesBytes is how much memory an empty table of copies may keep. Nothing sweeps it.
const keepCopiesBytes = 4 << 20

// dropWrites frees the copies, writes and messages. It keeps the versions of the used keys, so a commit may follow, but no other job.
func (d *scriptData) dropWrites() {
	d.dropCopies(false)
	for _, s := range d.sideloads {
		s.Close()
	}
	d.sideloads = nil
	if (d.writes > 0 || d.memory.charged > 0) && d.copies.Stats().Mapped > keepCopiesBytes {
		d.copies.Close()
		d.copies = d.newCopies()
	}
	clear(d.parts)
	clear(d.messages)
	d.parts, d.counts, d.messages, d.writes = d.parts[:0], d.counts[:0], d.messages[:0], 0
}

// forget frees everything of the last run.
func (d *scriptData) forget() {
	d.dropWrites()
	d.srv.node.ClaimMemory(&d.claim, 0)
	d.copied = 0
	clear(d.places)
	clear(d.used)
	clear(d.flushed[:])
	d.jobs, d.broken, d.listed = nil, nil, false
	d.confirm, d.decides = false, false
	d.used, d.until = d.used[:0], 0
	if d.memory.bytes > 2*batchBytes { // the lists of a large job would stay uncounted
		d.used, d.places, d.messages, d.enc = nil, map[string]struct{}{}, nil, nil
		d.applier, d.reader = *command.NewApplier(d.srv.table), command.Call{}
	}
	d.memory.reset()
	d.memory.copies = int(d.copiesSize.Used())
}

// The errors of commands in scripts, as in Redis.
var (
	errScriptUnknown  = &resp.Error{Code: "ERR", Text: "Unknown Redis command called from script"}
	errScriptArity    = &resp.Error{Code: "ERR", Text: "Wrong number of args calling Redis command from script"}
	errScriptRefused  = &resp.Error{Code: "ERR", Text: "This Redis command is not allowed from script"}
	errScriptReadOnly = &resp.Error{Code: "ERR", Text: "Write commands are not allowed from read-only scripts."}
)

// claimMemory returns an error if the data that the writes add does not fit in the memory limit. The
// request does not show that size: one script can COPY a large collection a thousand times.
func (d *scriptData) claimMemory() error {
	if d.srv.memory.Limit() > 0 && !d.srv.node.ClaimMemory(&d.claim, d.copies.Stats().Data-d.copied) {
		return errOOM
	}
	return nil
}

// call executes a command of the script and appends its reply to dst.
func (d *scriptData) call(dst []byte, version int, args [][]byte) []byte {
	d.w.Buf, d.w.Proto = dst, version
	if spec, err := d.srv.table.Resolve(args); err == nil && d.inScript { // other commands already have stored keys
		d.storeKeys(spec, args)
		defer d.forgetStored()
	}
	if err := d.execute(args); err != nil {
		d.w.Buf = d.w.Buf[:len(dst)]
		writeError(&d.w, err)
	}
	if len(d.used) > 0 { // an element of a large collection is in no copy
		d.memory.noteValue(len(d.w.Buf) - len(dst))
	}
	dst, d.w.Buf = d.w.Buf, nil
	return dst
}

func (d *scriptData) execute(args [][]byte) error {
	spec, err := d.srv.table.Resolve(args)
	switch {
	case spec == nil && !d.exists(args):
		return errScriptUnknown
	case spec == nil:
		return errScriptArity
	case err != nil:
		return err
	}
	if isMove(spec) {
		spec, args = moved(d.srv.table, args)
	}
	if err := d.refuse(spec, args); err != nil {
		return err
	}
	d.origin.audit(spec, args)
	if d.inScript && d.srv.hooks.active.Load() {
		d.srv.hooks.showFrom(d.database, "lua", spec, args)
	}
	switch spec.Kind {
	case command.KindRead:
		return d.read(spec, args)
	case command.KindWrite:
		d.allowOOM = d.allowOOM || d.inScript // as in Redis, full memory does not stop a script halfway
		return d.write(spec, args)
	}
	return d.answer(spec, args)
}

// exists reports whether there is a command, or a subcommand, with the request's name.
func (d *scriptData) exists(args [][]byte) bool {
	spec := d.srv.table.Lookup(args[0])
	return spec != nil && (len(spec.Subs) == 0 || len(args) < 2 || spec.Sub(args[1]) != nil)
}

// refuse returns an error if the script may not run this command.
func (d *scriptData) refuse(spec *command.Spec, args [][]byte) error {
	switch {
	case spec.Flags&command.FlagNoScript != 0 && d.inScript:
		return errScriptRefused
	case spec.Flags&command.FlagWrite != 0 && d.readOnly:
		return errScriptReadOnly
	case spec.Flags&command.FlagDenyOOM != 0 && !d.allowOOM && d.overMemoryLimit(spec, args):
		return errOOM
	}
	if d.user != nil {
		if err := Permit(d.user, spec, args); err != nil {
			return err
		}
	}
	return spec.Validate(args, d.srv.live.Current().MaxValueBytes)
}

// overMemoryLimit reports whether the partition of a command refuses more data. If another node leads
// it, that node decides after the redirect.
func (d *scriptData) overMemoryLimit(spec *command.Spec, args [][]byte) bool {
	p := d.home
	if keys := spec.KeysOf(args); p == nil && keys.Len() > 0 && d.srv.local.Clustered() {
		p = d.srv.partition(keys.At(0))
		if !d.srv.node.Leads(p) {
			return false
		}
	}
	return d.srv.node.OverMemoryLimitIn(p)
}

// allowed answers redis.acl_check_cmd.
func (d *scriptData) allowed(args [][]byte) (allowed, known bool) {
	spec, err := d.srv.table.Resolve(args)
	if err != nil {
		return false, d.exists(args)
	}
	return d.user == nil || Permit(d.user, spec, args) == nil, true
}

// copy makes sure that the table of copies has the present state of a key.
func (d *scriptData) copy(key []byte) error {
	if _, ok := d.places[string(key)]; ok {
		return nil
	}
	if err := d.reserve(usedKeyBytes + 2*len(key)); err != nil { // it is also checked at the commit
		return err
	}
	k := usedKey{key: string(key), p: d.srv.partition(key)}
	if err := d.settle(k.p, ring.Slot(key)); err != nil {
		return err
	}
	k.hash = k.p.Table.Hash(key)
	h := d.copies.Hash(key)
	mine := d.copies.Stripe(h)
	stripe := k.p.Table.Stripe(k.hash)
	stripe.Lock()
	if k.version = k.live(stripe, &d.entry, d.now); k.version != 0 {
		e := &d.entry
		k.large = e.Large()
		d.memory.noteValue(len(e.Value))
		d.memory.copies += len(e.Value)
		d.copied += int64(len(key)) + e.Bytes()
		if err := d.reserve(len(e.Value)); err != nil {
			stripe.Unlock()
			return err
		}
		mine.Lock()
		mine.PutCopy(h, key, e, store.Meta{ExpireAt: e.ExpireAt})
		mine.Unlock()
	}
	stripe.Unlock()
	if k.version != 0 {
		d.until = max(d.until, k.p.Found(k.version))
	} else {
		d.until = max(d.until, k.p.Latest()) // a write that has removed or replaced it
	}
	d.used = append(d.used, k)
	d.places[k.key] = struct{}{}
	return nil
}

// unchanged reports whether watched keys still have their versions, and no earlier job has written them.
func (d *scriptData) unchanged(watched []watchedKey) (bool, error) {
	for _, w := range watched {
		if err := d.copy(w.key); err != nil {
			return false, err
		}
		for _, k := range d.used {
			if k.key == string(w.key) && (k.version != w.version || d.wrote(&k)) {
				return false, nil
			}
		}
	}
	return true, nil
}

// wrote reports whether a job has changed the copy of a key. Only then it has a version, or is missing.
func (d *scriptData) wrote(k *usedKey) bool {
	_, _, found := d.Find([]byte(k.key), &d.entry)
	return found && d.entry.Version != 0 || !found && k.version != 0
}

// settle checks that the partition of a key with this slot is the one of all keys, in a cluster. If another node has to execute the script, that becomes
// its reply, whatever it does with the error.
func (d *scriptData) settle(p *node.Partition, slot uint16) error {
	switch {
	case p == d.home || !d.srv.local.Clustered():
		return nil
	case d.home != nil:
		return errTwoPartitions
	}
	if err := d.srv.node.Leader(p); err != nil {
		d.broken = &elsewhereError{err, slot}
		return err
	}
	d.home = p
	return nil
}

// elsewhereError is the error of node.Leader for the first key of a job without declared keys. A
// native client gets its status and retries with the same session; a RESP client gets MOVED.
type elsewhereError struct {
	error
	slot uint16
}

func (e *elsewhereError) Unwrap() error { return e.error }

// into executes a command and writes its reply.
func (d *scriptData) into(w *resp.Writer, args [][]byte) error {
	w.Buf = d.call(w.Buf, w.Proto, args)
	return nil
}

// live returns the version of the key at a time, or 0 if it is absent or expired. The caller has locked its stripe.
func (k *usedKey) live(s *store.Stripe, e *store.Entry, now int64) uint64 {
	if !s.Find(k.hash, []byte(k.key), e) || command.Expired(e.ExpireAt, now) {
		return 0
	}
	return e.Version
}

// mayWrite reports whether the user of the present job has the right to write.
func (d *scriptData) mayWrite() bool { return d.user == nil || d.user.MayWrite() }

// replyRoom returns the size that the reply of the next command may have. In a transaction, the
// replies of the earlier commands are in the same buffer.
func (d *scriptData) replyRoom() int64 {
	c := d.srv.live.Current()
	room := c.OutputLimit - int64(len(d.w.Buf))
	if d.inScript {
		room = min(room, scriptMemory+c.MaxValueBytes)
	}
	return max(room, 1)
}

// writeLimits returns what the present job has left of the limits of a write. The job's entry has
// no limits: the replicas execute only the commands that have stayed within them here.
func (d *scriptData) writeLimits() command.Limits {
	l := d.srv.writeLimits()
	l.Reply = min(d.replyRoom(), max(d.srv.buffers.Room()/2, budget.Small))
	l.Growth = max(l.Growth-d.spent.Growth, 1)
	l.Work = max(l.Work-d.spent.Work, 1)
	return l
}

// spend counts what a write has used of its limits.
func (d *scriptData) spend(used command.Usage) {
	d.spent.Growth += used.Growth
	d.spent.Work += used.Work
}

func (d *scriptData) read(spec *command.Spec, args [][]byte) error {
	if spec.IsCall() {
		if err := d.copyKeys(spec, args); err != nil {
			return err
		}
		finder := finder{scriptData: d}
		d.reader.InScript, d.reader.Account = d.inScript, jobPayer{&d.memory}
		d.reader.Limits = d.srv.readLimits()
		d.reader.Limits.Reply = d.replyRoom()
		d.reader.Read(spec, args, &d.w, &finder, d.now, rand.Uint64()|1)
		return finder.err
	}
	beginReply(&d.w, &d.limit, d.replyRoom(), jobPayer{&d.memory})
	defer endReply(&d.w, &d.limit)
	if spec.Merge == command.MergeNone {
		_, err := d.readOne(spec, args[spec.FirstKey], args)
		return err
	}
	var present int64
	if spec.Merge == command.MergeArray {
		d.w.Array((len(args) - spec.FirstKey) / spec.KeyStep)
	}
	for i := spec.FirstKey; i < len(args); i += spec.KeyStep {
		found, err := d.readOne(spec, args[i], args[i:i+spec.KeyStep])
		if err != nil {
			return err
		}
		if found {
			present++
		}
	}
	if spec.Merge == command.MergeSum {
		d.w.Int(present)
	}
	return nil
}

// readOne reads one key and reports whether it exists.
func (d *scriptData) readOne(spec *command.Spec, key []byte, args [][]byte) (found bool, err error) {
	if err := d.copy(key); err != nil {
		return false, err
	}
	h := d.copies.Hash(key)
	stripe := d.copies.Stripe(h)
	stripe.Lock()
	defer stripe.Unlock()
	e := &d.entry
	if !stripe.Find(h, key, e) || command.Expired(e.ExpireAt, d.now) {
		e = nil
	}
	if spec.Merge != command.MergeSum {
		spec.Read(&d.w, args, e, d.now)
	}
	return e != nil, nil
}

// copyKeys copies all keys of a command.
func (d *scriptData) copyKeys(spec *command.Spec, args [][]byte) error {
	keys := spec.KeysOf(args)
	for i := range keys.Len() {
		if err := d.copy(keys.At(i)); err != nil {
			return err
		}
	}
	return nil
}

// Find implements command.Data. Nobody else uses the table of copies, so its stripe needs no lock.
func (d *scriptData) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	h = d.copies.Hash(key)
	s = d.copies.Stripe(h)
	return s, h, s.Find(h, key, e) && !command.Expired(e.ExpireAt, d.now)
}

// finder is the data for a command that finds keys by patterns. It copies them when the command looks them up.
type finder struct {
	*scriptData
	err error
}

// Find implements command.Data.
func (f *finder) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	if f.err == nil {
		f.err = f.copy(key)
	}
	return f.scriptData.Find(key, e)
}

// write executes a write on the copies and notes its operations for commit.
func (d *scriptData) write(spec *command.Spec, args [][]byte) error {
	if spec.IsCall() {
		return d.writeCall(spec, args)
	}
	if spec.Merge == command.MergeNone {
		var mode uint8
		if spec.Mode != nil {
			mode = spec.Mode(args)
		}
		return d.writeOne(spec, args[spec.FirstKey], args, func(_ int, r *command.Result) { spec.Reply(&d.w, r, mode) })
	}
	d.sum = merge{}
	for i := spec.FirstKey; i < len(args); i += spec.KeyStep {
		if err := d.writeOne(spec, args[i], args[i:i+spec.KeyStep], func(_ int, r *command.Result) { d.sum.add(spec, r) }); err != nil {
			return err
		}
	}
	d.sum.reply(spec, &d.w)
	return nil
}

func (d *scriptData) writeOne(spec *command.Spec, key []byte, args [][]byte, sink command.SinkFunc) error {
	entry, err := d.apply(spec, args, sink, func() error { return d.copy(key) })
	if err != nil {
		return err
	}
	d.note(d.srv.partition(key), entry)
	return nil
}

// apply executes a write on the copies of its keys, which load provides. It returns the write's entry, which is valid until the next call, or nil if the write has exceeded its limits.
func (d *scriptData) apply(spec *command.Spec, args [][]byte, sink command.SinkFunc, load func() error) (entry []byte, err error) {
	if cap(d.enc) > keepBufferBytes {
		d.enc = nil
	}
	entry = command.Begin(d.enc[:0])
	command.SetValueLimit(entry, d.srv.live.Current().MaxValueBytes)
	command.SetProto(entry, d.w.Proto)
	if entry, err = spec.Encode(entry, args, d.now); err != nil {
		return nil, err
	}
	d.enc = entry
	if err := errors.Join(load(), d.reserve(2*len(entry))); err != nil {
		return nil, err
	}
	command.SetStamp(entry, d.now)
	d.writes++
	used, refused, err := d.applier.ApplyWithin(d.writeLimits(), d.copies, d.writes, entry, sink)
	d.spend(used)
	if refused {
		return nil, err
	}
	return entry, cmp.Or(err, d.reserveGrowth())
}

// writeCall executes a write of Spec.Do. If its keys are in several partitions, none of them can execute it alone. Then the log gets
// the command's steps, or the new value of each key.
func (d *scriptData) writeCall(spec *command.Spec, args [][]byte) error {
	keys := spec.KeysOf(args)
	if len(spec.PatternsOf(args)) > 0 {
		return d.writeFound(spec, args, &keys)
	}
	p, together := d.srv.partition(keys.At(0)), true
	for i := 1; i < keys.Len(); i++ {
		together = together && d.srv.partition(keys.At(i)) == p
	}
	var steps *[]command.Step
	if !together {
		steps = new([]command.Step)
	}
	d.applier.RecordSteps(steps)
	entry, err := d.apply(spec, args, func(_ int, r *command.Result) { spec.Reply(&d.w, r, 0) }, func() error { return d.copyKeys(spec, args) })
	switch {
	case err != nil, entry == nil:
		return err
	case together:
		d.note(p, entry)
		return nil
	case len(*steps) == 0:
		return d.noteValues(&keys)
	}
	for _, step := range *steps {
		if err := d.reserve(2 * len(step.Entry)); err != nil {
			return err
		}
		d.note(d.srv.partition(step.Key), step.Entry)
	}
	return nil
}

// writeFound executes a write that finds keys by patterns. Another partition could not find them, so the log gets the result.
func (d *scriptData) writeFound(spec *command.Spec, args [][]byte, keys *command.KeyList) error {
	if err := d.copyKeys(spec, args); err != nil {
		return err
	}
	d.writes++
	finder := finder{scriptData: d}
	d.reader.Limits = d.writeLimits()
	d.reader.Write(spec, args, &d.w, &finder, d.now, d.srv.live.Current().MaxValueBytes, d.writes)
	d.spend(d.reader.Used())
	if d.broken = finder.err; d.broken != nil {
		return d.broken
	}
	return cmp.Or(d.reserveGrowth(), d.noteValues(keys))
}

// noteValues adds the present values of keys to the writes of their partitions.
func (d *scriptData) noteValues(keys *command.KeyList) error {
	for i := range keys.Len() {
		if err := d.noteValue(keys.At(i)); err != nil {
			return err
		}
	}
	return nil
}

// noteValue adds the present value of a key to the write of its partition.
func (d *scriptData) noteValue(key []byte) error {
	s, h, found := d.Find(key, &d.entry)
	e := &d.entry
	entry := command.Begin(nil)
	command.SetValueLimit(entry, d.srv.live.Current().MaxValueBytes)
	switch {
	case !found:
		entry = command.AppendDelete(entry, key, command.DeleteOp{})
	case e.Version != d.writes:
		return nil // it has not changed
	default:
		if load := d.sideload(key, e); load != nil {
			entry = command.AppendTake(entry, key, e.Kind, load.Number, e.ExpireAt)
		} else {
			entry = command.AppendStore(entry, key, e.Kind, s.AppendValue(nil, h, e), e.ExpireAt)
		}
	}
	d.note(d.srv.partition(key), entry)
	return d.reserve(2 * len(entry))
}

// note adds the operation of an entry to the write of its partition.
func (d *scriptData) note(p *node.Partition, entry []byte) {
	const header = command.HeaderBytes
	for i := range d.parts {
		if part := &d.parts[i]; part.Partition == p {
			d.counts[i]++
			part.Entry = append(part.Entry, entry[header:]...)
			return
		}
	}
	d.parts = append(d.parts, node.Part{Partition: p, Entry: slices.Clone(entry[header:])})
	d.counts = append(d.counts, 1)
}
