package archtest

import (
	"bytes"
	"flag"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// This file guards against accidental changes to the protocol between nodes, which would break
// clusters that run mixed versions during an upgrade. It extracts the Go declarations that define
// the messages and compares them with a golden file. The golden file can be regenerated only while
// the newest protocol version is unreleased.

var updateMessages = flag.Bool("update-messages", false, "regenerate testdata/messages.txt for a new "+
	"version of the peer protocol")

// messagesFile is a golden file that lists the messages nodes can send each other. Its first line
// gives the peer protocol version that the list belongs to.
const messagesFile = "testdata/messages.txt"

// messages locates the declarations that define the messages between nodes and the contents of the
// Raft logs. Each element gives a directory and a pattern that matches the names of the relevant
// constants, types and functions.
var messages = []struct{ dir, names string }{
	{"internal/cluster/transport", `^(purpose|reply|hello$|helloReply$|helloSize|helloReplySize|callHeader|frameHeader|snapshotHeader|bodyTag|endTag|WrongVersion|BadRequest|WrongCluster|WrongNode|OwnAddress|CopyRunning|DuplicateID|NotAdmitted|Busy$)`},
	{"internal/node/peers", `^((Frame|Call)[A-Z]\w*[^r]|CallTransfer|CallPinLeader|Declining|DiskFull|OverMemory|Pressure|leadersAddrOffset|leaderBytes)$`},
	{"internal/node/members", `^(clusterInfo|verdict|joinReply|peerInfo)$`},
	{"internal/node/replicas", `^(corruptEntryBytes|transferRequest)$`},
	{"internal/node/verifier", `^(hashRequest|hashReply)$`},
	{"internal/node/snapshots", `^(transferHeader|MemoryRequest|memoryReply)$`},
	{"internal/cluster/raftgroup", `^(isPeerMessage$|msg[A-Z]|type[A-Z]|Record[A-Z][a-z]+$|roundEntry$)`},
	{"internal/cluster/meta", `^(newOps|envelope|CommandVersion|StateVersion|NodeInfo|NodeRoom|ReplicaSize|Join|UpdateMember|MarkDown|MarkUp|Drain|Undrain|Avoid|Remove|Forget|SetExcluded|SetTargets|GroupTarget|Report|GroupReport|SetSetting|SetUsers|EditUsers|SetLibraries|EditLibraries|Library|SetReplicas|Replica|StartVerification|RecordHashes|ReplicaHash|ReplaceReplica|AddScript|AddLateScript|FlushScripts|RaiseDatabases)$`},
	{"internal/protocol/wire", `^(UsersUpdate|ReplacedUsers|PendingScript)$`},
	{"internal/cluster/statemachine", `^stateFormat$`},
	{"internal/storage/snapshot", `^formatVersion$`},
	{"internal/changelog", `^fileVersion$`},
	{"internal/cluster/exchange", `^(frameBundle|Prepare|Finish|Fence|Reserve|Renew|Release|Fetch|Confirm|ConfirmRead|ResolveTokens|Sessions|List|Count|Execute|IdleTimes|AwaitReservable|Definitions|Search|Pause|Resume|Cursor|\w*Within|Window)$`},
	{"internal/engine/search", `^((action|outcome)[A-Z]|cursor(Fetch|Advance|Delete|Request)$)`},
	{"internal/search/rows", `^(Search|Obsolete|Aggregate|Hybrid|TagValues)$`},
	{"internal/cluster/fitness", `^(Ping|Standing|StandingBytes|causeNames|flag[A-Z].*|.*Claim)$`},
	{"internal/cluster/relay", `^(Report|Update|Entry|Cursor)$`},
	{"internal/cluster/txn",
		`^(kind[A-Z]|Prepare$|Finish$|Fence$|Reply$|Yes$|Stale$|Old$|Occupied$|Moved$|Conflict$|Repeated$)`},
	{"internal/command", `^(op[A-Z]|entry(Has|Steps|RESP|Once)|If[A-Z]|KeepTTL|ReturnOld|hasExpiry|Expire[A-Z]{2}$|formats$)`},
}

func TestMessagesBetweenNodes_ChangeOnlyWithThePeerProtocolVersion(t *testing.T) {
	current := declaredMessages(t)
	old, err := os.ReadFile(messagesFile)
	if err != nil && !*updateMessages {
		t.Fatal(err)
	}
	first, list, _ := strings.Cut(string(old), "\n")
	recorded, _ := strconv.Atoi(strings.TrimPrefix(first, "version "))
	switch {
	// The golden file is up to date.
	case list == current && recorded == int(clusterversion.Newest):
		return
	// Deployed nodes speak this version, so not even -update-messages may change it.
	case clusterversion.Newest == clusterversion.Released:
		t.Errorf("the messages between nodes have changed:\n"+
			"%sThe current version has been released, so add a new one to package clusterversion",
			difference(list, current))
	case *updateMessages:
		if err := os.WriteFile(messagesFile, fmt.Appendf(nil, "version %d\n%s", clusterversion.Newest, current),
			0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("the messages between nodes have changed:\n"+
			"%sUse the new form only at cluster version %d, and record it with: go test ./test/archtest "+
			"-run MessagesBetweenNodes -update-messages",
			difference(list, current), clusterversion.Newest)
	}
}

// declaredMessages returns the declarations selected by messages, sorted, one per line and without
// comments.
func declaredMessages(t *testing.T) string {
	t.Helper()
	var lines []string
	for _, m := range messages {
		names := regexp.MustCompile(m.names)
		found := 0
		paths, err := filepath.Glob(filepath.Join(root, m.dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for _, line := range declarations(t, file, names) {
				lines = append(lines, m.dir+": "+line+"\n")
				found++
			}
		}
		if found == 0 {
			t.Fatalf("no message is declared in %s; update the messages table", m.dir)
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// declarations formats the declarations in file whose names match the pattern.
func declarations(t *testing.T, file *ast.File, names *regexp.Regexp) (lines []string) {
	t.Helper()
	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil && names.MatchString(d.Name.Name) {
				lines = append(lines, source(t, d))
			}
		case *ast.GenDecl:
			for i, spec := range d.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					if names.MatchString(spec.Name.Name) {
						lines = append(lines, "type "+source(t, spec))
					}
				case *ast.ValueSpec:
					if !names.MatchString(spec.Names[0].Name) {
						continue
					}
					line := fmt.Sprintf("%s %s", d.Tok, source(t, spec))
					// The value comes from iota. Record the constant's position, so that reordering
					// the constants is detected.
					if len(spec.Values) == 0 {
						line += fmt.Sprintf(" (%d)", i)
					}
					lines = append(lines, line)
				}
			}
		}
	}
	// Timeouts may match the patterns, but are not messages.
	return slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(line, " time.") })
}

// source formats a declaration on a single line.
func source(t *testing.T, node ast.Node) string {
	t.Helper()
	var b bytes.Buffer
	if err := format.Node(&b, token.NewFileSet(), node); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(b.String()), " ")
}

// difference lists the lines that were removed from old or added in current, marked with "-" and
// "+".
func difference(old, current string) string {
	var out strings.Builder
	for _, side := range []struct{ mark, text, other string }{{"-", old, current}, {"+", current, old}} {
		others := strings.Split(side.other, "\n")
		for _, line := range strings.Split(side.text, "\n") {
			if !slices.Contains(others, line) {
				fmt.Fprintf(&out, "%s %s\n", side.mark, line)
			}
		}
	}
	return out.String()
}
