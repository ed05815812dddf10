package resp

// ParseInt parses a decimal 64-bit integer as strictly as Redis does. It allows a minus sign, but
// rejects a plus sign, spaces, leading zeros, "-0" and overflow. Each integer therefore has exactly
// one accepted spelling, and formatting the result reproduces the input.
func ParseInt(s []byte) (v int64, ok bool) {
	// The longest int64 is a minus sign and 19 digits.
	if len(s) == 0 || len(s) > 20 {
		return 0, false
	}
	negative := s[0] == '-'
	if negative {
		s = s[1:]
		if len(s) == 0 || s[0] == '0' {
			return 0, false
		}
	}
	if s[0] == '0' {
		return 0, len(s) == 1
	}
	if len(s) > 19 {
		return 0, false
	}
	var u uint64 // 19 digits always fit: 10^19 < 2^64
	for _, c := range s {
		// A byte below '0' wraps around, so one comparison rejects every nondigit.
		d := uint64(c) - '0'
		if d > 9 {
			return 0, false
		}
		u = u*10 + d
	}
	if negative {
		if u > 1<<63 {
			return 0, false
		}
		return -int64(u), true
	}
	if u > 1<<63-1 {
		return 0, false
	}
	return int64(u), true
}
