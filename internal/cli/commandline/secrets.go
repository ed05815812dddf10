package commandline

import (
	"os"
	"regexp"
	"runtime"
	"strings"
	"unsafe"
)

// TakeArgs returns the process's arguments without the program name, and then overwrites the
// passwords in the originals, which every user of the machine can read in the process list. It must
// be called only once, because os.Args no longer has the passwords afterward.
func TakeArgs() []string {
	originals := os.Args[1:]
	args := make([]string, len(originals))
	for i, arg := range originals {
		args[i] = strings.Clone(arg)
	}
	if runtime.GOOS == "windows" { // it shows a command line only to its owner and to administrators
		return args
	}
	for i, masked := range maskSecrets(args) {
		if masked != args[i] {
			// On Unix, os.Args points to the writable memory that the process list shows.
			copy(unsafe.Slice(unsafe.StringData(originals[i]), len(originals[i])), masked)
		}
	}
	return args
}

// secretFlag matches the flags whose value is a password, in any of our programs and in redis-server.
const secretFlag = `--(?:[a-z-]*pass|masterauth|primaryauth)`

var (
	// secretIsNext matches an argument that is followed by a password. -a may end a group of flags.
	secretIsNext = regexp.MustCompile(`(?i)^(?:` + secretFlag + `|-[a-z0-9]*a)\s*$`)
	// secretsFollow matches a word of a Redis command after which any argument may be a password.
	secretsFollow = regexp.MustCompile(`(?i)^(?:auth2?|setuser|requirepass|masterauth|primaryauth)$`)
	// secretInside matches an argument that contains a password, which is in its one matching group:
	// the value of a flag, an ACL rule such as >password, or the credentials of a URL.
	secretInside = regexp.MustCompile(
		`(?is)^` + secretFlag + `[=\s](.*)|^-[a-z0-9]*?a(.*)|://(.*)@|(?:^|[\s"'=])[<>#!](.*)`)
)

// maskSecrets returns args with every byte of a password replaced by an asterisk. When in doubt, it
// masks too much, which affects only the process list.
func maskSecrets(args []string) []string {
	masked := make([]string, len(args))
	inCommand := false
	for i, arg := range args {
		start, end := 0, len(arg)
		if isValue := i > 0 && secretIsNext.MatchString(args[i-1]); !isValue && !inCommand {
			start, end = findSecret(arg)
		}
		masked[i] = arg[:start] + strings.Repeat("*", end-start) + arg[end:]
		inCommand = inCommand || secretsFollow.MatchString(arg)
	}
	return masked
}

// findSecret returns the range of the password in arg, which is empty if there is none.
func findSecret(arg string) (start, end int) {
	groups := secretInside.FindStringSubmatchIndex(arg)
	for i := 2; i < len(groups); i += 2 {
		if groups[i] >= 0 {
			return groups[i], groups[i+1]
		}
	}
	return 0, 0
}

// urlCredentials matches the credentials of a URL in a message, even if the password has an
// unescaped slash.
var urlCredentials = regexp.MustCompile(`://(?:[^\s/]*:\S*|[^\s/]+)@`)

// HideURLCredentials masks the credentials of every URL in an error message. Errors quote invalid
// input, and a URL can be given by mistake wherever an address, a file or a command is expected.
func HideURLCredentials(message string) string {
	return urlCredentials.ReplaceAllStringFunc(message, func(found string) string {
		if strings.EqualFold(found, "://user:password@") { // the message explains the syntax
			return found
		}
		return "://***@"
	})
}
