package rows

import "github.com/prakashpandey/vegadb/internal/protocol/resp"

// A meter reports work and memory in steps of at least these sizes, so that most rows cause no call.
const (
	workStep   = 256
	chargeStep = 4 << 10
)

// meter counts the work and the memory of a request, and keeps its first error. After an error,
// expressions return meaningless values, and loops end.
type meter struct {
	spend  func(work int) error // may be nil
	charge func(bytes int) error
	err    error

	unreported int // work
	used       int // bytes; a caller that frees memory lowers it
	charged    int // bytes; at least the peak of used
}

func (m *meter) fail(format string, args ...any) value {
	if m.err == nil {
		m.err = resp.Errf(format, args...)
	}
	return value{}
}

// work counts work, in units of about one row, and reports whether the request may continue.
func (m *meter) work(n int) bool {
	m.unreported += n
	if m.unreported >= workStep {
		m.finish()
	}
	return m.err == nil
}

// finish reports the remaining work, and returns the first error.
func (m *meter) finish() error {
	if m.err == nil && m.spend != nil {
		m.err = m.spend(m.unreported)
	}
	m.unreported = 0
	return m.err
}

// hold counts memory, and reports whether the caller may allocate it.
func (m *meter) hold(bytes int) bool {
	m.used += bytes
	if m.used > m.charged && m.err == nil {
		more := max(m.used-m.charged, chargeStep)
		m.charged += more
		m.err = m.charge(more)
	}
	return m.err == nil
}

// copyText charges and copies bytes. Large values also count as work.
func (m *meter) copyText(b []byte) string {
	if !m.hold(len(b)) || !m.work(len(b)/bytesPerWork) {
		return ""
	}
	return string(b)
}

// bytesPerWork is the length of a text that takes about as long to process as a row.
const bytesPerWork = 1024
