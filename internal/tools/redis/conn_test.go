package redis

import "testing"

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
