package wire

import (
	"strings"
	"testing"
)

func TestAdminReplyWithoutKeys_RemovesOnlyKeyPatterns(t *testing.T) {
	const reply = `{"epoch":7,"transactions":{"crossings":[` +
		`{"request":"MSET","writes":3,"keys":["salary:*"],"tagged":["{salary}:*"]}]}}`
	got, err := AdminReplyWithoutKeys([]byte(`{"op":"status"}`), []byte(reply))
	if text := string(got); err != nil || strings.Contains(text, "salary") ||
		!strings.Contains(text, `"epoch":7`) || !strings.Contains(text, `{"request":"MSET","writes":3}`) {
		t.Errorf("AdminReplyWithoutKeys = %s, %v, want the epoch and the MSET summary, but no key patterns", got, err)
	}
}
