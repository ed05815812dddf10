package json_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// node is the reference model of a JSON value. It is a scalar, an array or an object.
type node struct {
	text     string // a scalar's JSON text, or "[" or "{" for a container
	names    []string
	children []*node
}

func (n *node) write(b *strings.Builder) {
	b.WriteString(n.text)
	for i, child := range n.children {
		if i > 0 {
			b.WriteByte(',')
		}
		if n.text == "{" {
			b.WriteString(`"` + n.names[i] + `":`)
		}
		child.write(b)
	}
	if n.text == "[" || n.text == "{" {
		// In ASCII, each closing bracket is two positions after its opening bracket.
		b.WriteByte(n.text[0] + 2)
	}
}

func (n *node) String() string {
	var b strings.Builder
	n.write(&b)
	return b.String()
}

// model applies random edits both to a stored document and to a simple tree of nodes, so that
// TestEdits_MatchTheModel can compare the two. db is an in-memory store, and db.want(reply,
// args...) runs a command on it and requires the given raw RESP reply.
//
// The store keeps a value of up to 2 KiB inline, inside its parent. A larger value is called long,
// and moves into separate records. The generated values vary widely in size, so that strings,
// arrays and objects keep moving between the two forms.
type model struct {
	*rand.Rand
	db        *database
	root      *node
	nameCount int
}

// newName returns a unique member name, which is occasionally very long.
func (m *model) newName() string {
	m.nameCount++
	if m.IntN(500) == 0 {
		return strings.Repeat("n", 3000) + strconv.Itoa(m.nameCount)
	}
	return "name-" + strconv.Itoa(m.nameCount)
}

// newValue returns a random value that contains roughly size scalars.
func (m *model) newValue(size int) *node {
	switch {
	// A size above 1 produces a container, which is built after the switch.
	case size > 1:
	case m.IntN(200) == 0:
		return &node{text: `"` + strings.Repeat("s", m.IntN(3000)) + `"`}
	case m.IntN(10) == 0:
		return &node{text: [...]string{"[", "{", "null", `"text"`}[m.IntN(4)]}
	default:
		return &node{text: strconv.Itoa(m.IntN(1000))}
	}
	n := &node{text: [...]string{"[", "[", "{"}[m.IntN(3)]}
	// Divide size among the children. In half of the containers, maxPart is 1, so each child has
	// size 1.
	for maxPart := 1 + m.IntN(2)*m.IntN(size); size > 0; {
		part := min(1+m.IntN(maxPart), size, max(size-1, 1))
		n.children = append(n.children, m.newValue(part))
		if n.text == "{" {
			n.names = append(n.names, m.newName())
		}
		size -= part
	}
	return n
}

func (m *model) newSize() int { return [...]int{1, 1, 1, 1, 5, 5, 200, 1500}[m.IntN(8)] }

// pathTo returns the path to child i of n, given the path to n.
func (n *node) pathTo(path string, i int) string {
	if n.text == "{" {
		return path + "." + n.names[i]
	}
	return fmt.Sprintf("%s[%d]", path, i)
}

// pick returns a random container in the document, along with its path.
func (m *model) pick() (*node, string) {
	n := m.root
	path := "$"
	for len(n.children) > 0 && m.IntN(3) > 0 {
		i := m.IntN(len(n.children))
		if text := n.children[i].text; text != "[" && text != "{" {
			break
		}
		n, path = n.children[i], n.pathTo(path, i)
	}
	return n, path
}

// change makes one random edit, which adds, replaces or removes children of a container.
func (m *model) change() {
	n, path := m.pick()
	count := len(n.children)
	// Choose the first, the last or a random child, so that both ends are exercised often.
	i := [...]int{0, max(count-1, 0), m.IntN(max(count, 1))}[m.IntN(3)]
	switch choice := m.IntN(3); {
	case choice == 0 || count == 0:
		m.add(n, path, m.IntN(count+1))
	case choice == 1:
		m.db.want(resptest.Bulk("["+n.children[i].String()+"]"), "JSON.GET", "k", n.pathTo(path, i))
		n.children[i] = m.newValue(m.newSize())
		m.db.want(ok, "JSON.SET", "k", n.pathTo(path, i), n.children[i].String())
	case n.text == "[":
		m.removeElements(n, path, i)
	default:
		m.removeMember(n, path, i)
	}
	// Recreate an empty root if necessary, because JSON.DEL deletes the key in that case, although
	// JSON.ARRPOP does not.
	if len(m.root.children) == 0 {
		m.db.do("JSON.SET", "k", "$", m.root.String(), "NX")
	}
}

func (m *model) add(n *node, path string, at int) {
	if n.text == "{" {
		name := m.newName()
		v := m.newValue(m.newSize())
		n.names = append(n.names, name)
		n.children = append(n.children, v)
		m.db.want(ok, "JSON.SET", "k", path+"."+name, v.String())
		return
	}
	args := []string{"JSON.ARRINSERT", "k", path, strconv.Itoa(at)}
	var added []*node
	for range m.newSize() {
		added = append(added, m.newValue(1))
		args = append(args, added[len(added)-1].String())
	}
	n.children = slices.Insert(n.children, at, added...)
	m.db.want(fmt.Sprintf("*1\r\n:%d\r\n", len(n.children)), args...)
}

// removeElements removes elements from the array n with JSON.ARRTRIM, JSON.DEL or JSON.ARRPOP.
func (m *model) removeElements(n *node, path string, i int) {
	switch end := i + 1 + m.IntN(len(n.children)-i); m.IntN(8) {
	case 0:
		// Half of the time, keep the start of the array and trim only its end.
		i *= m.IntN(2)
		n.children = n.children[i:end]
		m.db.want(fmt.Sprintf("*1\r\n:%d\r\n", end-i), "JSON.ARRTRIM", "k", path, strconv.Itoa(i), strconv.Itoa(end-1))
	case 1, 2:
		end = min(end, i+150)
		n.children = slices.Delete(n.children, i, end)
		m.db.want(fmt.Sprintf(":%d\r\n", end-i), "JSON.DEL", "k", fmt.Sprintf("%s[%d:%d]", path, i, end))
	default:
		m.db.want("*1\r\n"+resptest.Bulk(n.children[i].String()), "JSON.ARRPOP", "k", path, strconv.Itoa(i))
		n.children = slices.Delete(n.children, i, i+1)
	}
}

// removeMember removes member i. It accepts either resulting order, because an inline object moves
// its last member into the gap whereas a long object preserves the order.
func (m *model) removeMember(n *node, path string, i int) {
	m.db.want(":1\r\n", "JSON.DEL", "k", n.pathTo(path, i))
	n.names = slices.Delete(n.names, i, i+1)
	n.children = slices.Delete(n.children, i, i+1)
	if last := len(n.names) - 1; last > i && m.db.do("JSON.GET", "k", path) != resptest.Bulk("["+n.String()+"]") {
		n.names = slices.Insert(n.names[:last], i, n.names[last])
		n.children = slices.Insert(n.children[:last], i, n.children[last])
	}
}

// The test applies the same random edits to the stored document at key "k" and to the model. After
// every tenth edit, wantDocument checks that both have the same JSON text and that the store has
// leaked no records. suite.Long selects the longer run of the test suite.
func TestEdits_MatchTheModel(t *testing.T) {
	seeds := 3
	changes := 100
	if suite.Long {
		seeds = 12
		changes = 400
	}
	for seed := range uint64(seeds) {
		m := &model{Rand: rand.New(rand.NewPCG(seed, 1)), db: newDatabase(t)}
		// Start with about 2, 3,000 or 6,000 scalars, depending on the seed.
		m.root = m.newValue(2 + int(seed%3)*3000)
		m.db.want(ok, "JSON.SET", "k", "$", m.root.String())
		for i := range changes {
			m.change()
			if i%10 == 9 {
				m.db.wantDocument("k", m.root.String())
			}
		}
	}
}
