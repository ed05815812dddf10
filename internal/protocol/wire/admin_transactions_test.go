package wire

import (
	"strings"
	"testing"
)

// A cluster status reply lists the requests that crossed partitions ("crossings"), along with
// patterns for their keys. Key names can be sensitive, so AdminReplyWithoutKeys must remove the
// "keys" and "tagged" fields and leave the rest of the reply intact.
func TestAdminReplyWithoutKeys_RemovesOnlyKeyPatterns(t *testing.T) {
	const reply = `{"epoch":7,"transactions":{"crossings":[` +
		`{"request":"MSET","writes":3,"keys":["salary:*"],"tagged":["{salary}:*"]}]}}`
	got, err := AdminReplyWithoutKeys([]byte(`{"op":"status"}`), []byte(reply))
	if text := string(got); err != nil || strings.Contains(text, "salary") ||
		!strings.Contains(text, `"epoch":7`) || !strings.Contains(text, `{"request":"MSET","writes":3}`) {
		t.Errorf("AdminReplyWithoutKeys = %s, %v, want the epoch and the MSET summary, but no key patterns", got, err)
	}
}
