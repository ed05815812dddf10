package index

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// A Scope holds the limits, filters and callbacks that the caller provides for one search. The zero
// value is sufficient to match and score a query that does not use vectors.
type Scope struct {
	Meter
	Slots      func(slot int) bool // selects the hash slots to search; nil means all
	Outdated   []string            // keys in those slots to exclude; scoring then requires Statistics
	Statistics *Statistics         // cluster-wide statistics for scoring; if nil, this index's are used

	// Load calls use with the version of the document that the index has seen for key. If it
	// cannot, it sets Err.
	Load func(key string, use func(Document))

	// Yield, if not nil, is called between result rows, so that a long search does not have to
	// block writers. Yield may call detach once, which copies the data that the search still needs
	// out of the index. The bytes argument is the size of that copy. From then on, the search
	// accesses documents only through Load, so the index may be modified.
	Yield func(bytes int, detach func())
}

// A Meter accounts for the work and memory of all stages of a search, and records the first error.
// Once there is an error, loops exit early and their results are undefined.
type Meter struct {
	// Spend is called with the work done, and Charge with the growth in memory usage. An error from
	// either one aborts the search.
	//
	// Charge must be set for any operation that calls Hold, because Hold does not check for nil.
	// Index.Tags and the processing of result rows (package rows) call Hold. Matching and scoring
	// do not, so a Scope that is used only for them may leave Charge nil.
	Spend  func(work int) error // may always be nil
	Charge func(bytes int) error

	Err  error
	Used int // in bytes; a caller that frees memory decreases it

	unreported int // work not yet passed to Spend
	charged    int // bytes passed to Charge; at least the peak of Used
}

// A Meter reports work and memory in increments of at least these sizes, so that most rows do not
// trigger a callback.
const (
	workStep   = 1024
	chargeStep = 4 << 10
)

// Failf records an error with the code ERR, unless an error has already been recorded.
func (m *Meter) Failf(format string, args ...any) {
	if m.Err == nil {
		m.Err = resp.Errf(format, args...)
	}
}

// Work accounts for n units of work and reports whether the search may continue. One unit
// corresponds to visiting a document, a term or a row.
func (m *Meter) Work(n int) bool {
	m.unreported += n
	if m.unreported >= workStep {
		m.Flush()
	}
	return m.Err == nil
}

// Flush passes any unreported work to Spend and returns the first error.
func (m *Meter) Flush() error {
	if m.Err == nil && m.Spend != nil {
		m.Err = m.Spend(m.unreported)
	}
	m.unreported = 0
	return m.Err
}

// Hold accounts for bytes of additional memory and reports whether the caller may allocate them. It
// calls Charge only when Used exceeds the amount that has already been charged.
func (m *Meter) Hold(bytes int) bool {
	m.Used += bytes
	if m.Used > m.charged && m.Err == nil {
		more := max(m.Used-m.charged, chargeStep)
		m.charged += more
		m.Err = m.Charge(more)
	}
	return m.Err == nil
}
