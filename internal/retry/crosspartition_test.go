package retry

import "testing"

// The test adds two scripts 30 seconds apart, and checks that each expires one minute after it was
// added. The script "other" is never added.
func TestCrossPartitionScripts_EntriesExpireAfterAMinute(t *testing.T) {
	const start = 1_800_000_000_000
	var c CrossPartitionScripts
	c.Add([]byte("early"), start)
	c.Add([]byte("late"), start+30_000)
	for _, test := range []struct {
		name    string
		afterMs int64
		want    bool
	}{
		{"early", 59_000, true},
		{"other", 59_000, false},
		{"early", 60_000, false},
		{"late", 60_000, true},
		{"late", 90_000, false},
	} {
		if got := c.Has([]byte(test.name), start+test.afterMs); got != test.want {
			t.Errorf("Has(%q) after %d ms = %v, want %v", test.name, test.afterMs, got, test.want)
		}
	}
}
