// Package jsonescape encodes and decodes the escape sequences in JSON strings (RFC 8259, section
// 7). It is shared by the JSON data type and the cjson library for Lua scripts.
//
//	text := jsonescape.Append(nil, '\n')           // `\n`
//	r, size := jsonescape.Decode([]byte(`\u00e9`)) // 'é', 6
//
// The caller decides which characters need to be escaped. For output that may reach a terminal,
// [NewEncoder] escapes every control character.
package jsonescape
