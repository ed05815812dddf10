package budget

import "sync/atomic"

// Pool accounts for client state that stays in memory between requests: connections, subscriptions,
// search cursors and tracked keys. There is no separate quota for each kind of state. Together they
// may use three quarters of the memory available to clients, which includes any memory that the
// data is not using. The remaining quarter is left for requests and replies.
//
// Bytes charged to a Pool also count against its Budget. A Pool is safe for concurrent use.
type Pool struct {
	budget *Budget
	used   atomic.Int64
}

// Used returns the number of bytes charged to the pool.
func (p *Pool) Used() int64 { return p.used.Load() }

// Limit returns the pool's current limit in bytes. It is three quarters of the memory available to
// clients, which is the smaller of the Budget's configured limit and the memory that the process
// can spare for buffers. The limit therefore shrinks as the stored data grows, and can drop below
// Used.
func (p *Pool) Limit() int64 {
	b := p.budget
	return min(b.limit(), b.process.BufferCapacity(b.base())) / 4 * 3
}

// Take charges n bytes if they fit, and reports whether it did so. It does not use the last eighth
// of the pool, which is reserved for new connections.
func (p *Pool) Take(n int) bool {
	limit := p.Limit()
	if p.used.Add(int64(n)) > limit-limit/8 {
		p.used.Add(-int64(n))
		return false
	}
	p.budget.Add(n)
	return true
}

// Add charges n bytes even if that exceeds the limit.
func (p *Pool) Add(n int) {
	p.used.Add(int64(n))
	p.budget.Add(n)
}

// Give releases n bytes previously charged by Take or Add.
func (p *Pool) Give(n int) { p.Add(-n) }
