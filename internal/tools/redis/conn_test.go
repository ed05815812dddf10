package redis

import "testing"

// SendBytes must not allocate, because the benchmark tool calls it for every request. It only
// appends the RESP encoding to the buffer c.out, so the test can use an unconnected Conn. The
// warm-up call that AllocsPerRun makes grows the buffer, which the measured calls reuse.
func TestSendBytes_EncodesACommandWithoutAllocating(t *testing.T) {
	var c Conn
	key := []byte("key")
	value := []byte("value")
	allocations := testing.AllocsPerRun(100, func() {
		c.out = c.out[:0]
		c.SendBytes("SET", key, value)
	})
	const want = "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n"
	if string(c.out) != want || allocations != 0 {
		t.Errorf("SendBytes wrote %q with %v allocations, want %q with none", c.out, allocations, want)
	}
}
