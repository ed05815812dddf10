package wire

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// testNodeID is a well-formed node ID: 32 lowercase hex digits.
const testNodeID = "00112233445566778899aabbccddeeff"

// The body of an ADMIN request is a JSON object whose "op" field selects a cluster operation.
// Decode must accept exactly the fields that the operation uses, and return a specific error for a
// missing, malformed or extra field. A nil want means that the body is valid.
func TestAdminRequests_RequireExactlyTheFieldsOfTheirOperation(t *testing.T) {
	for _, c := range []struct {
		body string
		want *Error
	}{
		{`{"op":"status"}`, nil},
		{` {"op":"rebalance"} ` + "\n", nil},
		{`{"op":"drain","node":"` + testNodeID + `"}`, nil},
		{`{"op":"remove","node":"` + testNodeID + `","force":true}`, nil},
		{`{"op":"transfer","node":"` + testNodeID + `","partition":0}`, nil},
		{`{"op":"split","partition":3}`, nil},
		{`{"op":"verify"}`, nil},
		{`{"op":"replace","node":"` + testNodeID + `","partition":3,"force":true}`, nil},
		{`{"op":"replace","partition":3}`, ErrAdminNode},
		{`{"op":"split"}`, ErrAdminPartition},
		{`{"op":"split","node":"` + testNodeID + `","partition":3}`, ErrAdminExtra},
		{`{"op":"settings"}`, nil},
		{`{"op":"settings","key":"replicas","value":"5"}`, nil},
		{`{"op":"settings","key":"zone"}`, nil}, // an empty value is allowed
		{`{"op":"users"}`, nil},
		{`{"op":"users","document":"user a"}`, nil},
		{``, ErrAdminRequest},
		// JSON null decodes without an error but sets no field, so it is rejected for its missing
		// op.
		{`null`, ErrAdminOp},
		{`[]`, ErrAdminRequest},
		{`{"op":"status"}{}`, ErrAdminRequest},
		{`{"op":"status","unknown":1}`, ErrAdminRequest},
		{`{"op":"explode"}`, ErrAdminOp},
		{`{}`, ErrAdminOp},
		{`{"op":"status","node":"` + testNodeID + `"}`, ErrAdminExtra},
		{`{"op":"undrain","node":"` + testNodeID + `","force":true}`, ErrAdminExtra},
		{`{"op":"drain","node":"` + testNodeID + `","partition":1}`, ErrAdminExtra},
		{`{"op":"drain"}`, ErrAdminNode},
		{`{"op":"drain","node":"0011"}`, ErrAdminNode},
		{`{"op":"drain","node":"` + strings.ToUpper(testNodeID) + `"}`, ErrAdminNode},
		{`{"op":"transfer","node":"` + testNodeID + `"}`, ErrAdminPartition},
		{`{"op":"transfer","node":"` + testNodeID + `","partition":-1}`, ErrAdminPartition},
		// Partitions are numbered from 0 to maxPartitions-1, which is 16383.
		{`{"op":"transfer","node":"` + testNodeID + `","partition":16384}`, ErrAdminPartition},
		{`{"op":"settings","value":"x"}`, ErrAdminKey},
		{`{"op":"users","document":"` + strings.Repeat("x", MaxAdminRequest) + `"}`, ErrAdminTooLarge},
	} {
		var r AdminRequest
		err := r.Decode([]byte(c.body))
		if (c.want == nil) != (err == nil) || (c.want != nil && err != error(c.want)) {
			t.Errorf("Decode(%.80s) = %v, want %v", c.body, err, c.want)
		}
	}
}

// The test generates random valid requests, setting only the fields that each operation allows, and
// checks that Decode reverses Append.
func TestAdminRequests_RoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		r := AdminRequest{Op: rapid.SampledFrom(AdminOps()).Draw(t, "op")}
		switch r.Op {
		case AdminDrain, AdminUndrain, AdminAvoid, AdminRemove, AdminTransfer, AdminReplace:
			r.Node = rapid.StringMatching(`[0-9a-f]{32}`).Draw(t, "node")
		case AdminSettings:
			// Draw 1 to 20 runes. The -1 puts no limit on the length in bytes.
			r.Key = rapid.StringN(1, 20, -1).Draw(t, "key")
			r.Value = rapid.String().Draw(t, "value")
		case AdminUsers:
			r.Document = rapid.String().Draw(t, "document")
		}
		switch r.Op {
		case AdminRemove:
			r.Force = rapid.Bool().Draw(t, "force")
		case AdminTransfer, AdminSplit, AdminReplace:
			p := rapid.IntRange(0, maxPartitions-1).Draw(t, "partition")
			r.Partition = &p
		}
		var got AdminRequest
		if err := got.Decode(r.Append(nil)); err != nil || !reflect.DeepEqual(r, got) {
			t.Fatalf("round trip = %+v, %v, want %+v", got, err, r)
		}
	})
}

func TestStatus_RoundTripsThroughJSON(t *testing.T) {
	s := ClusterStatus{ClusterID: testNodeID, Node: testNodeID, Epoch: 7, Replicas: 3,
		Meta: MetaStatus{Leader: testNodeID, Term: 2, Voters: []string{testNodeID}},
		Nodes: []NodeStatus{
			{ID: testNodeID, Addr: "127.0.0.1:8342", State: NodeActive, Capacity: 1, Leads: 1, Replicas: 1},
		},
		Partitions: []PartitionStatus{
			{Leader: testNodeID, Term: 3, Replicas: []ReplicaStatus{{Node: testNodeID, ID: 1, Role: ReplicaVoter}},
				Target: []string{testNodeID}},
		},
		Moves: []MoveStatus{{Partition: 0, To: testNodeID, Step: MoveCatchingUp, Percent: 12.5, SecondsLeft: -1}},
	}
	text, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	var got ClusterStatus
	if err := json.Unmarshal(text, &got); err != nil || !reflect.DeepEqual(s, got) {
		t.Fatalf("JSON round trip = %+v, %v, want %+v", got, err, s)
	}
}

// FuzzAdminRequest checks that decoding allocates no more than a small multiple of the input size,
// and that every accepted request round-trips.
func FuzzAdminRequest(f *testing.F) {
	f.Add([]byte(`{"op":"transfer","node":"` + testNodeID + `","partition":3}`))
	f.Add([]byte(`{"op":"users","document":"user a on"}`))
	f.Add([]byte(`{"op":"settings","key":"replicas","value":"\u0033"}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		checkAllocLimit(t, allocSlack+20*uint64(len(body)), func() {
			var r AdminRequest
			if r.Decode(body) != nil {
				return
			}
			var again AdminRequest
			if err := again.Decode(r.Append(nil)); err != nil || !reflect.DeepEqual(r, again) {
				t.Fatalf("round trip = %+v, %v, want %+v", again, err, r)
			}
		})
	})
}
