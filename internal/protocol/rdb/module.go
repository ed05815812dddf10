package rdb

import (
	"bytes"
	"math"
	"slices"
	"strings"
)

// knownModules are the names of the modules' types that VegaDB has. The values of all others are
// an UnsupportedError.
var knownModules = []string{"MBbloom--", JSONType}

// ModuleValue is the value of a module: a sequence of numbers and strings, whose meaning only the
// module knows.
type ModuleValue struct {
	Name    string // of the type, nine characters
	Version int    // of the module's format, below 1024
	Items   []Item
}

// Unsupported returns the error for a value whose module or version VegaDB cannot read.
func (m *ModuleValue) Unsupported() error {
	return UnsupportedError{Code: codeModule, Module: m.Name, Version: m.Version}
}

// Item is a number or a string in a ModuleValue.
type Item struct {
	Kind   ItemKind
	Number uint64 // an integer, or the bits of a floating-point number
	Text   []byte
}

// ItemKind is the type of an Item.
type ItemKind uint8

// The kinds of items, with their numbers in the format.
const (
	itemEnd ItemKind = iota
	ItemSigned
	ItemUnsigned
	ItemFloat
	ItemDouble
	ItemText
)

// Unsigned returns the item for an integer.
func Unsigned(n uint64) Item { return Item{Kind: ItemUnsigned, Number: n} }

// Double returns the item for a floating-point number.
func Double(f float64) Item { return Item{Kind: ItemDouble, Number: math.Float64bits(f)} }

// moduleItems has the shape of each kind of item, from ItemSigned on.
const moduleItems = "ll48t"

// The ID of a module's type has nine of these letters, 6 bits each, and then 10 bits of version.
const (
	moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	versionBits   = 10
)

// moduleName returns the name in the ID of a module's type.
func moduleName(id uint64) string {
	var name [9]byte
	for i := range name {
		name[i] = moduleLetters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

func (d *decoder) skipModuleData() {
	for kind := d.length(); kind != 0; kind = d.length() {
		if kind > uint64(len(moduleItems)) {
			d.fail(errBad)
			return
		}
		d.skip(moduleItems[kind-1 : kind])
	}
}

// module reads the value of a module.
func (d *decoder) module() *ModuleValue {
	id := d.length()
	m := &ModuleValue{Name: moduleName(id), Version: int(id & (1<<versionBits - 1))}
	if !slices.Contains(knownModules, m.Name) {
		d.fail(m.Unsupported())
	}
	m.Items = d.moduleItems()
	return m
}

// moduleItems reads the items of a module up to their end.
func (d *decoder) moduleItems() (items []Item) {
	for kind := d.length(); kind != 0 && d.mayRead(1); kind = d.length() {
		item := Item{Kind: ItemKind(min(kind, math.MaxUint8))}
		switch item.Kind {
		case ItemSigned, ItemUnsigned:
			item.Number = d.length()
		case ItemFloat:
			item.Number = uint64(uint32(signed(d.take(4))))
		case ItemDouble:
			item.Number = d.u64()
		case ItemText:
			item.Text = d.text()
		default:
			d.fail(errBad)
		}
		items = append(items, item)
	}
	return items
}

func (m *ModuleValue) encode(e *encoder) {
	var id uint64
	for i := range len(m.Name) {
		id = id<<6 | uint64(strings.IndexByte(moduleLetters, m.Name[i]))
	}
	e.begin(codeModule)
	e.buf = appendLength(e.buf, id<<versionBits|uint64(m.Version))
	for _, item := range m.Items {
		e.buf = append(e.buf, byte(item.Kind))
		switch item.Kind {
		case ItemSigned, ItemUnsigned:
			e.buf = appendLength(e.buf, item.Number)
		case ItemFloat:
			e.buf = le.AppendUint32(e.buf, uint32(item.Number))
		case ItemDouble:
			e.buf = le.AppendUint64(e.buf, item.Number)
		case ItemText:
			e.text(item.Text)
		}
	}
	e.buf = append(e.buf, byte(itemEnd))
}

// Bytes returns the size of the items: 8 bytes for each, and the strings.
func (m *ModuleValue) Bytes() (n int) {
	for _, item := range m.Items {
		n += 8 + len(item.Text)
	}
	return n
}

func (m *ModuleValue) equal(other *ModuleValue) bool {
	sameItem := func(a, b Item) bool {
		return a.Kind == b.Kind && a.Number == b.Number && bytes.Equal(a.Text, b.Text)
	}
	return m.Name == other.Name && slices.EqualFunc(m.Items, other.Items, sameItem)
}
