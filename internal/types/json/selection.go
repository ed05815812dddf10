package json

// selection evaluates paths in a document, in the order of RFC 9535.
type selection struct {
	doc *document
	// trail leads from the end of path.steps to the value that is being visited.
	trail []step
}

// The steps to all matches of a path may be stepsPerByte for each byte of the document, and spareSteps more.
// A path that selects no value twice needs fewer. But each ".." or list of selectors can multiply the matches.
const (
	stepsPerByte = maxDepth
	spareSteps   = 1 << 18
)

// eachInDocument calls found for the values that a path selects from the root.
func (s *selection) eachInDocument(p *path, found func(v value) bool) {
	left := spareSteps + stepsPerByte*s.doc.size
	s.each(s.doc.root, p, func(v value) bool {
		left -= int64(len(p.steps) + len(s.trail))
		if left < 0 {
			return s.doc.fail(errManyMatches)
		}
		return found(v)
	})
}

// each calls found for the values that a path selects in v.
func (s *selection) each(v value, p *path, found func(v value) bool) bool {
	v = s.doc.find(v, p.steps)
	return v == nil || s.walk(v, p.segments, found)
}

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
	rest = segments
	return !segments[0].descends || s.doc.eachChild(v, visit)
}

// apply calls visit for the children of a container that a selector selects.
func (s *selection) apply(by *selector, v value, visit func(to step, child value) bool) bool {
	d := s.doc
	switch {
	case by.kind == selectAll:
		return d.eachChild(v, visit)
	case by.kind == selectFilter:
		return d.eachChild(v, func(to step, child value) bool {
			return !s.holds(by.filter, child) || visit(to, child)
		})
	case by.name != nil:
		child := d.member(v, by.name)
		return child == nil || visit(by.step, child)
	case by.kind == selectChild:
		i, ok := d.resolve(v, by.index)
		return !ok || visit(step{index: i}, d.element(v, i))
	case !v.is(Array):
		return true
	}
	n := d.length(v)
	from := clampIndex(int64(by.index), n)
	to := clampIndex(int64(by.end), n)
	more := true
	d.eachElement(v, from, func(i int, child value) bool {
		if i < to && (i-from)%by.stride == 0 {
			more = visit(step{index: i}, child)
		}
		return more && i+1 < to
	})
	return more
}

// clampIndex converts an index that may be negative to a place from 0 to n.
func clampIndex(index int64, n int) int {
	if index < 0 {
		index += int64(n)
	}
	return int(min(max(index, 0), int64(n)))
}
