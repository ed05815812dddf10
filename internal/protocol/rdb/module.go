package rdb

import (
	"bytes"
	"math"
	"slices"
	"strings"
)

// knownModules lists the module type names that VegaDB supports. Decoding a value of any other
// module type fails with an UnsupportedError.
var knownModules = []string{BloomType, JSONType}

// A ModuleValue is a value whose type is defined by a Redis module. It is a sequence of numbers and
// strings that only the module can interpret.
type ModuleValue struct {
	Name    string // type name, nine characters long
	Version int    // the module's encoding version, below 1024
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

// The item kinds. Their values are the codes used in the file format.
const (
	itemEnd ItemKind = iota
	ItemSigned
	ItemUnsigned
	ItemFloat
	ItemDouble
	ItemText
)

// Unsigned returns an Item that holds an unsigned integer.
func Unsigned(n uint64) Item { return Item{Kind: ItemUnsigned, Number: n} }

// Double returns an Item that holds a float64.
func Double(f float64) Item { return Item{Kind: ItemDouble, Number: math.Float64bits(f)} }

// moduleItems lists the layout of each item kind, starting with ItemSigned, in the notation of
// shapes: two lengths, 4 bytes, 8 bytes and a string.
const moduleItems = "ll48t"

// A module type ID consists of nine characters from moduleLetters, 6 bits each, followed by a
// 10-bit version.
const (
	moduleLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	versionBits   = 10
)

// moduleName extracts the type name from a module type ID.
func moduleName(id uint64) string {
	var name [9]byte
	for i := range name {
		// The first character is in the top 6 bits.
		name[i] = moduleLetters[id>>(58-6*i)&63]
	}
	return string(name[:])
}

// skipModuleData advances past a module's items and their end marker.
func (d *decoder) skipModuleData() {
	for kind := d.length(); kind != 0; kind = d.length() {
		if kind > uint64(len(moduleItems)) {
			d.fail(ErrBadValue)
			return
		}
		d.skip(moduleItems[kind-1 : kind])
	}
}

// module reads a module value.
func (d *decoder) module() *ModuleValue {
	id := d.length()
	m := &ModuleValue{Name: moduleName(id), Version: int(id & (1<<versionBits - 1))}
	if !slices.Contains(knownModules, m.Name) {
		d.fail(m.Unsupported())
	}
	m.Items = d.moduleItems()
	return m
}

// moduleItems reads a module's items up to and including the end marker.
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
			d.fail(ErrBadValue)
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

// Bytes returns the size of the value, counted as 8 bytes per item plus the length of the strings.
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
