package budget

import "sync/atomic"

// Pool counts the client state that stays in memory between requests: connections, subscriptions,
// search cursors and tracked keys. No kind of state has a share of its own. Together they may take
// three quarters of the memory that is available to clients, which includes whatever the data does
// not use. The rest is left to requests and replies.
//
// The bytes in a Pool also count against its Budget. It is safe for concurrent use.
type Pool struct {
	budget *Budget
	used   atomic.Int64
}

// Used returns the bytes in the pool.
func (p *Pool) Used() int64 { return p.used.Load() }

// Limit returns the current size of the pool. It falls as the data grows, even below Used.
func (p *Pool) Limit() int64 {
	b := p.budget
	return min(b.limit(), b.process.BufferRoom(b.base())) / 4 * 3
}

// Take charges n bytes if they fit, and reports whether they did. It leaves the last eighth of the
// pool to new connections.
func (p *Pool) Take(n int) bool {
	limit := p.Limit()
	if p.used.Add(int64(n)) > limit-limit/8 {
		p.used.Add(-int64(n))
		return false
	}
	p.budget.Add(n)
	return true
}

// Add charges n bytes even above the limit.
func (p *Pool) Add(n int) {
	p.used.Add(int64(n))
	p.budget.Add(n)
}

// Give returns n bytes that Take or Add has charged.
func (p *Pool) Give(n int) { p.Add(-n) }
