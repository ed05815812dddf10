package index

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// Scope is what one search needs from its caller. The zero value is enough to match and score a query
// without vectors.
type Scope struct {
	Meter
	Slots      func(slot int) bool // the hash slots to search; nil: all
	Outdated   []string            // keys in those slots to leave out; scores then need Statistics
	Statistics *Statistics         // of the whole cluster, for scores; nil: those of this index

	// Load calls use with the document that the index has seen under a key, or else sets Err.
	Load func(key string, use func(Document))

	// Yield is called between two rows, unless it is nil. It may call detach once, which copies that many
	// bytes. The search then uses only Load, so the index may change.
	Yield func(bytes int, detach func())
}

// Meter counts the work and the memory of a search in all its stages, and keeps the first error. After
// an error, loops end, and results are meaningless.
type Meter struct {
	// Spend and Charge get the work and the growth of the memory. Their errors end the search.
	Spend  func(work int) error // may be nil
	Charge func(bytes int) error

	Err  error
	Used int // bytes; a caller that frees memory lowers it

	unreported int // work
	charged    int // bytes; at least the peak of Used
}

// A Meter reports work and memory in steps of at least these sizes, so that most rows cause no call.
const (
	workStep   = 1024
	chargeStep = 4 << 10
)

// Failf records an error with the code ERR, unless there is an error already.
func (m *Meter) Failf(format string, args ...any) {
	if m.Err == nil {
		m.Err = resp.Errf(format, args...)
	}
}

// Work counts work, and reports whether the search may continue. One unit is a visit to a document, a
// term or a row.
func (m *Meter) Work(n int) bool {
	m.unreported += n
	if m.unreported >= workStep {
		m.Flush()
	}
	return m.Err == nil
}

// Flush reports the remaining work, and returns the first error.
func (m *Meter) Flush() error {
	if m.Err == nil && m.Spend != nil {
		m.Err = m.Spend(m.unreported)
	}
	m.unreported = 0
	return m.Err
}

// Hold counts memory, and reports whether the caller may allocate it.
func (m *Meter) Hold(bytes int) bool {
	m.Used += bytes
	if m.Used > m.charged && m.Err == nil {
		more := max(m.Used-m.charged, chargeStep)
		m.charged += more
		m.Err = m.Charge(more)
	}
	return m.Err == nil
}
