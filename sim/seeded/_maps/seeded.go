//go:build faketime

package maps

import (
	"internal/abi"
	"unsafe"
)

// seededHash hashes a map key, and returns the same hash for all pointers. The iteration order of
// pointer keys then depends on the order of insertion rather than on their addresses, which change
// whenever the program allocates more memory. Such maps are common: for example, a context stores
// its children in one.
func seededHash(typ *abi.MapType, key unsafe.Pointer, seed uintptr) uintptr {
	t := typ.Key
	// For a non-nil interface key, use its dynamic type. The key's first word points to that type
	// if the interface is empty, and to an itab otherwise.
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
