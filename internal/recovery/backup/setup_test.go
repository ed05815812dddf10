package backup

import "testing"

func TestShellWord_KeepsALocationLiteral(t *testing.T) {
	for text, want := range map[string]string{
		"s3://my-bucket/vegadb_1.x": "s3://my-bucket/vegadb_1.x",
		"/my backups/$(id);*":       `'/my backups/$(id);*'`,
		"/ann's":                    `'/ann'\''s'`,
		"":                          `''`,
	} {
		if got := ShellWord(text); got != want {
			t.Errorf("ShellWord(%q) = %s, want %s", text, got, want)
		}
	}
}
