package request

// Copy is a Request that owns its memory. The keys and arguments in an ordinary Request belong to
// the front end (the code that parses the client's protocol), which reuses its buffers as soon as
// Backend.Execute returns. A backend (the code that executes requests) therefore makes a Copy if it
// has to finish a request later, for example a read that must wait.
//
// The zero value is ready to use, and a Copy can be reused. It contains pointers into itself, so it
// must not be copied or moved after first use.
type Copy struct {
	Request
	query *Query // allocated on first use
	arena Arena
	// inlineOp and inlineBytes provide inline storage, so that a read of one short key needs no
	// further allocations. This matters when thousands of reads are waiting, because every separate
	// allocation would later cause a cache miss.
	inlineOp    [1]Op
	inlineBytes [48]byte
}

// Set replaces the contents of c with a copy of r. It does not copy the parts that no backend needs
// after Execute, namely the Frame, the ops' values, and the key in Query.Watch.
func (c *Copy) Set(r *Request) {
	if c.arena.bytes == nil {
		c.arena.bytes = c.inlineBytes[:]
		c.Ops = c.inlineOp[:]
	}
	c.arena.Reset()
	c.Form = r.Form
	c.Bundled = r.Bundled
	c.Options = r.Options
	c.Caller = r.Caller
	// A request consists of Redis commands, the key versions that a transaction requires (Checks),
	// single-key operations of the native protocol (Ops), or another native operation such as SCAN
	// (Query). Copy each part, and then move its byte slices into the arena.
	c.Commands = append(c.Commands[:0], r.Commands...)
	for i := range c.Commands {
		c.Commands[i].Args = c.arena.CopyArgs(r.Commands[i].Args)
	}
	c.Checks = append(c.Checks[:0], r.Checks...)
	for i := range c.Checks {
		c.Checks[i].Key = c.arena.CopyBytes(r.Checks[i].Key)
	}
	c.Ops = c.Ops[:0]
	for i := range r.Ops {
		op := &r.Ops[i]
		key := c.arena.CopyBytes(op.Key)
		c.Ops = append(c.Ops, Op{Code: op.Code, Flags: op.Flags, Key: key, Hint: op.Hint})
	}
	c.Query = nil
	if r.Query == nil {
		return
	}
	if c.query == nil {
		c.query = new(Query)
	}
	c.Query = c.query
	*c.Query = *r.Query
	c.Query.Scan.Prefix = c.arena.CopyBytes(r.Query.Scan.Prefix)
}

// Size returns the number of bytes that were copied.
func (c *Copy) Size() int { return c.arena.Size() }

// Arena holds copies of command arguments, packing them into a small number of allocations. The
// zero value is ready to use.
type Arena struct {
	bytes []byte
	args  [][]byte
	size  int
}

// arenaBytes is the size above which a copy is allocated separately.
const arenaBytes = 1 << 10

// CopyBytes returns a copy of b that is valid until Reset.
func (a *Arena) CopyBytes(b []byte) []byte {
	buffer := a.allocate(len(b))
	copy(buffer, b)
	return buffer
}

// CopyArgs returns a copy of a command's arguments that is valid until Reset.
func (a *Arena) CopyArgs(args [][]byte) [][]byte {
	if len(args) > cap(a.args)-len(a.args) {
		// Start a new array, doubling the spare capacity up to 256 arguments. Earlier copies
		// continue to point into the old one.
		a.args = make([][]byte, 0, min(2*cap(a.args), 256)+len(args))
	}
	start := len(a.args)
	a.args = a.args[:start+len(args)]
	copies := a.args[start:len(a.args):len(a.args)]
	size := 0
	for _, arg := range args {
		size += len(arg)
	}
	rest := a.allocate(size)
	for i, arg := range args {
		n := copy(rest, arg)
		// Limit the capacity, so that appending to one argument cannot overwrite the next.
		copies[i] = rest[:n:n]
		rest = rest[n:]
	}
	return copies
}

// allocate returns a slice of n bytes that is valid until Reset.
func (a *Arena) allocate(n int) []byte {
	a.size += n
	if n > arenaBytes {
		return make([]byte, n)
	}
	if n > cap(a.bytes)-len(a.bytes) || a.bytes == nil {
		// Start a new array. Earlier copies continue to point into the old one.
		a.bytes = make([]byte, 0, min(2*cap(a.bytes)+n, 8*arenaBytes))
	}
	start := len(a.bytes)
	a.bytes = a.bytes[:start+n]
	return a.bytes[start : start+n : start+n]
}

// Size returns the number of bytes copied since the last Reset.
func (a *Arena) Size() int { return a.size }

// Reset invalidates all copies, so that their memory can be reused.
func (a *Arena) Reset() {
	clear(a.args)
	a.bytes = a.bytes[:0]
	a.args = a.args[:0]
	a.size = 0
}

// CloneArgs returns a deep copy of a command's arguments.
func CloneArgs(args [][]byte) [][]byte { return new(Arena).CopyArgs(args) }
