package grader

import (
	"bytes"
	"reflect"
	"strings"
)

// containsText reports whether text occurs anywhere in the memory reachable from root. Replies
// alone cannot prove that a group has really deleted a shard, so the grader searches the group's
// memory. Reflection makes this work for any choice of data structures.
func containsText(root any, text string) bool {
	s := search{text: text, visited: map[reference]bool{}}
	return s.find(reflect.ValueOf(root))
}

// search is the state of one traversal. It tracks the visited pointers and maps so that it
// terminates on cyclic data.
type search struct {
	text    string
	visited map[reference]bool
}

// reference identifies a visited pointer or map. It includes the type, because a struct and its
// first field have the same address.
type reference struct {
	address uintptr
	typ     reflect.Type
}

// find reports whether s.text occurs in a string or byte slice that is reachable from v.
func (s search) find(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Map {
		r := reference{v.Pointer(), v.Type()}
		if s.visited[r] {
			return false
		}
		s.visited[r] = true
	}
	found := false
	switch v.Kind() {
	case reflect.String:
		found = strings.Contains(v.String(), s.text)
	case reflect.Pointer, reflect.Interface:
		found = s.find(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			found = found || s.find(v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
			return bytes.Contains(v.Bytes(), []byte(s.text))
		}
		for i := range v.Len() {
			found = found || s.find(v.Index(i))
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			found = found || s.find(entries.Key()) || s.find(entries.Value())
		}
	}
	return found
}
