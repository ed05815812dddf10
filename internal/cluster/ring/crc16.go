package ring

// crc16 computes CRC-16/XMODEM (polynomial 0x1021, initial value 0), the checksum that the Redis
// Cluster specification prescribes. Because it runs for every request, it uses eight lookup tables
// to process eight bytes per iteration ("slicing by 8").
func crc16(p []byte) uint16 {
	var crc uint16
	// A CRC is linear, so a block's CRC is the XOR of the CRCs of its bytes, each followed by zeros
	// to the end of the block. Byte i therefore uses table 7-i. The running CRC is folded into the
	// first two bytes.
	for t := &crcTable; len(p) >= 8; p = p[8:] {
		crc = t[7][p[0]^byte(crc>>8)] ^ t[6][p[1]^byte(crc)] ^
			(t[5][p[2]] ^ t[4][p[3]] ^ t[3][p[4]] ^ t[2][p[5]] ^ t[1][p[6]] ^ t[0][p[7]])
	}
	// Process the remainder in the same way, two bytes at a time.
	for len(p) >= 2 {
		crc ^= uint16(p[0])<<8 | uint16(p[1])
		crc = crcTable[1][crc>>8] ^ crcTable[0][crc&0xff]
		p = p[2:]
	}
	if len(p) == 1 {
		crc = crc<<8 ^ crcTable[0][byte(crc>>8)^p[0]]
	}
	return crc
}

// crcTable holds the lookup tables for crc16. crcTable[n][b] is the CRC of the byte b followed by n
// zero bytes. The tables are read-only after initialization.
var crcTable = makeCRCTable()

func makeCRCTable() (t [8][256]uint16) {
	for b := range 256 {
		crc := uint16(b) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
		t[0][b] = crc
	}
	for b := range 256 {
		for n := 1; n < len(t); n++ {
			crc := t[n-1][b]
			// Extend the previous table's CRC by one zero byte.
			t[n][b] = crc<<8 ^ t[0][byte(crc>>8)]
		}
	}
	return t
}
