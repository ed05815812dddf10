package command

import "testing"

// A log entry is unconditional if its result is known before it is applied. This is true only for a
// single put without a condition. The put must not return the old value, which depends on the data,
// and must not belong to a client session, in which it could turn out to be a retry of an earlier
// write.
//
// Each case builds an entry by encoding a header with Begin or BeginSession, and appending
// operations to it.
func TestUnconditional_IsTrueOnlyForAPlainPut(t *testing.T) {
	key := []byte("k")
	value := []byte("v")
	twoPuts := AppendPut(AppendPut(Begin(nil), key, value, PutOp{}), key, value, PutOp{})
	SetCount(twoPuts, 2)
	for name, c := range map[string]struct {
		entry []byte
		want  bool
	}{
		"put":             {AppendPut(Begin(nil), key, value, PutOp{}), true},
		"put with expiry": {AppendPut(Begin(nil), key, value, PutOp{ExpireAt: 5}), true},
		"put if absent":   {AppendPut(Begin(nil), key, value, PutOp{Flags: IfAbsent}), false},
		"put if version":  {AppendPut(Begin(nil), key, value, PutOp{Flags: IfVersion, IfVersion: 3}), false},
		"put, return old": {AppendPut(Begin(nil), key, value, PutOp{Flags: ReturnOld}), false},
		"of a session":    {AppendPut(BeginSession(nil, Session{Seq: 1}), key, value, PutOp{}), false},
		"delete":          {AppendDelete(Begin(nil), key, DeleteOp{}), false},
		"increment":       {AppendIncr(Begin(nil), key, 1, 0), false},
		"batch":           {twoPuts, false},
		"nothing":         {Begin(nil), false},
		"nil entry":       {nil, false},
	} {
		if got := Unconditional(c.entry); got != c.want {
			t.Errorf("Unconditional(%s) = %v, want %v", name, got, c.want)
		}
	}
}
