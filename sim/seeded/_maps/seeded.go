//go:build faketime

package maps

import (
	"internal/abi"
	"unsafe"
)

// seededHash gives all pointers the same hash. Their order in a map then follows from the order of
// insertions and not from their addresses, which change when a program allocates more. A context
// keeps its children in such a map, for example.
func seededHash(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	t := typ.Key
	if i := t.InterfaceType(); i != nil && *(*unsafe.Pointer)(key) != nil {
		if t = *(**abi.Type)(key); len(i.Methods) > 0 {
			t = (*(**abi.ITab)(key)).Type
		}
	}
	switch t.Kind() {
	case abi.Pointer, abi.UnsafePointer, abi.Chan:
		return seed
	}
	return typ.Hasher(key, seed)
}
