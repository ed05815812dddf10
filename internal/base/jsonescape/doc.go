// Package jsonescape writes and reads the escape sequences of JSON strings (RFC 8259, section 7), for the JSON type
// and for the cjson library of scripts:
//
//	text := jsonescape.Append(nil, '\n')           // `\n`
//	r, size := jsonescape.Decode([]byte(`\u00e9`)) // 'é', 6
//
// The caller decides which characters need an escape.
package jsonescape
