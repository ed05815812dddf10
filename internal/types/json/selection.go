package json

// selection evaluates JSONPaths against a document. A parsed path consists of leading steps, each a
// single member name or array index, followed by segments, which may select many values. For
// example, $.a[0]..b has the steps a and 0 and the descending segment ..b. A segment's selectors
// (names, indexes, slices, wildcards or filters) choose among a container's children.
//
// Matches are visited in the order specified by RFC 9535. Each method stops and returns false as
// soon as its callback returns false or the command has failed, for example because doc.work found
// that it exceeded its work limit.
type selection struct {
	doc *document
	// trail holds the steps from the end of path.steps to the value currently being visited.
	trail []step
}

// The total length of the paths to all matches is limited to stepsPerByte steps for each byte of
// the document, plus spareSteps. A path that never selects the same value twice always stays below
// this limit. The limit is needed because each ".." or selector list can multiply the number of
// matches.
const (
	stepsPerByte = maxDepth
	spareSteps   = 1 << 18
)

// eachInDocument calls found for each value that p selects, starting from the document's root. It
// fails the command if there are too many matches.
func (s *selection) eachInDocument(p *path, found func(v value) bool) {
	remaining := spareSteps + stepsPerByte*s.doc.size
	s.each(s.doc.root, p, func(v value) bool {
		remaining -= int64(len(p.steps) + len(s.trail))
		if remaining < 0 {
			return s.doc.fail(errManyMatches)
		}
		return found(v)
	})
}

// each calls found for each value that p selects, starting from v.
func (s *selection) each(v value, p *path, found func(v value) bool) bool {
	v = s.doc.find(v, p.steps)
	return v == nil || s.walk(v, p.segments, found)
}

// walk applies the first segment to v and recurses into the selected children with the remaining
// segments. For a descending segment, it then also recurses into every child with the same
// segments.
func (s *selection) walk(v value, segments []segment, found func(v value) bool) bool {
	switch {
	case !s.doc.work(1):
		return false
	case len(segments) == 0:
		return found(v)
	case !v.isContainer():
		return true
	}
	rest := segments[1:]
	visit := func(to step, child value) bool {
		s.trail = append(s.trail, to)
		more := s.walk(child, rest, found)
		s.trail = s.trail[:len(s.trail)-1]
		return more
	}
	for i := range segments[0].selectors {
		if !s.doc.work(1) || !s.apply(&segments[0].selectors[i], v, visit) {
			return false
		}
	}
	// The visit closure reads rest, so this makes it apply the current segment again to each child.
	rest = segments
	return !segments[0].descends || s.doc.eachChild(v, visit)
}

// apply calls visit for each child of the container v that the selector matches.
func (s *selection) apply(sel *selector, v value, visit func(to step, child value) bool) bool {
	d := s.doc
	switch {
	case sel.kind == selectAll:
		return d.eachChild(v, visit)
	case sel.kind == selectFilter:
		return d.eachChild(v, func(to step, child value) bool {
			return !s.eval(sel.filter, child) || visit(to, child)
		})
	case sel.name != nil:
		child := d.member(v, sel.name)
		return child == nil || visit(sel.step, child)
	case sel.kind == selectChild:
		i, ok := d.resolveIndex(v, sel.index)
		return !ok || visit(step{index: i}, d.element(v, i))
	case !v.is(Array):
		return true
	}
	// The selector is a slice of the form [index:end:stride].
	n := d.length(v)
	from := clampIndex(int64(sel.index), n)
	to := clampIndex(int64(sel.end), n)
	more := true
	d.eachElement(v, from, func(i int, child value) bool {
		if i < to && (i-from)%sel.stride == 0 {
			more = visit(step{index: i}, child)
		}
		return more && i+1 < to
	})
	return more
}

// clampIndex converts an index, which counts from the end if negative, to an absolute index between
// 0 and n inclusive.
func clampIndex(index int64, n int) int {
	if index < 0 {
		index += int64(n)
	}
	return int(min(max(index, 0), int64(n)))
}
