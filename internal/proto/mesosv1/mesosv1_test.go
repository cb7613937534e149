package mesosv1_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var known = offer.Framework{ID: "f-1", Name: "known", Roles: []string{"dev"}, Principal: "ops", User: "nobody"}

// TestCalls shows what calls mean to a master: "call" prints the messages that come of one in JSON, without what is empty.
func TestCalls(t *testing.T) {
	datadriven.Walk(t, "testdata/calls", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			call, err := mesosv1.ReadCall(mesosv1.JSON, []byte(d.Input))
			if err != nil { // in the words of the library, which change
				return "is not a call\n"
			}
			binary, err := proto.Marshal(call)
			require.NoError(t, err)
			same, err := mesosv1.ReadCall(mesosv1.Protobuf, binary)
			require.NoError(t, err)
			require.True(t, proto.Equal(call, same))
			if call.GetType() == mesosv1.Call_SUBSCRIBE {
				sub, err := call.Subscription()
				if err != nil {
					return err.Error() + "\n"
				}
				return shown(t, sub)
			}
			f := known
			messages, answers, err := call.Messages(&f)
			if err != nil {
				return err.Error() + "\n"
			}
			out := ""
			for _, m := range messages {
				out += shown(t, m)
			}
			for _, m := range answers {
				out += "at once: " + shown(t, m)
			}
			return out
		})
	})
}

// TestOperatorsCalls shows what calls of operators ask of a master.
func TestOperatorsCalls(t *testing.T) {
	datadriven.RunTest(t, "testdata/operator.txt", func(t *testing.T, d *datadriven.TestData) string {
		call, err := mesosv1.ReadOperatorCall(mesosv1.JSON, []byte(d.Input))
		require.NoError(t, err)
		changes, err := call.Changes()
		if err != nil {
			return err.Error() + "\n"
		}
		out := ""
		for i := range changes {
			out += shown(t, &changes[i])
		}
		return out
	})
}

// shown is a message on one line.
func shown(t *testing.T, m message.Message) string {
	b, err := json.Marshal(m)
	require.NoError(t, err)
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	var v any
	require.NoError(t, d.Decode(&v))
	if b, err = json.Marshal(filled(v)); err != nil {
		return err.Error()
	}
	return strings.TrimPrefix(reflect.TypeOf(m).Elem().String(), "message.") + " " + string(b) + "\n"
}

// filled leaves out what is empty.
func filled(v any) any {
	switch v := v.(type) {
	case map[string]any:
		out := map[string]any{}
		for k, x := range v {
			if x = filled(x); x != nil {
				out[k] = x
			}
		}
		if len(out) > 0 {
			return out
		}
	case []any:
		var out []any
		for _, x := range v {
			if x = filled(x); x != nil {
				out = append(out, x)
			}
		}
		if len(out) > 0 {
			return out
		}
	case string:
		if v != "" && v != (offer.UUID{}).String() && v != "0001-01-01T00:00:00Z" {
			return v
		}
	case json.Number:
		if v != "0" {
			return v
		}
	case bool:
		if v {
			return v
		}
	}
	return nil
}

// TestEvents shows what a framework is told, in the JSON of Mesos.
func TestEvents(t *testing.T) {
	at := time.Date(2030, 1, 1, 0, 0, 1, 500_000_000, time.UTC)
	speed := resource.Scalar(2500)
	healthy := false
	rs := resource.Must("cpus(dev):4;mem:1024;ports:[31000-31010]").Add(resource.Resources{{Name: "disk", Scalar: 1000,
		Reservations: []resource.Reservation{{Role: "dev", Type: resource.Dynamic, Principal: "ops"}}, Volume: &resource.Volume{ID: "v", ContainerPath: "data"}}})
	told := []struct {
		name    string
		m       message.Message
		dialect mesosv1.Dialect
	}{
		{"subscribed", &message.Subscribed{ID: "f-1", Heartbeat: 15 * time.Second}, mesosv1.Dialect{}},
		{"offers", &message.Offers{Offers: []offer.Offer{{ID: "o-1", FrameworkID: "f-1", SlaveID: "s-1", Hostname: "h1", Address: "10.0.0.1:5051", Role: "dev",
			Resources: rs, Attributes: []offer.Attribute{{Name: "rack", Text: "r1"}, {Name: "speed", Scalar: &speed}}, Domain: offer.Domain{Region: "r", Zone: "z"},
			Executors: []offer.ExecutorID{"e"}}}}, mesosv1.Dialect{}},
		{"refined offers", &message.Offers{Offers: []offer.Offer{{ID: "o-1", FrameworkID: "f-1", SlaveID: "s-1", Hostname: "h1", Role: "dev", Resources: rs}}}, mesosv1.Dialect{MultiRole: true, Refined: true}},
		{"rescind", &message.Rescind{Offers: []offer.OfferID{"o-1", "o-2"}}, mesosv1.Dialect{}},
		{"update", &message.Update{Status: &offer.Status{TaskID: "t", SlaveID: "s-1", State: offer.Failed, Source: offer.SourceExecutor, Time: at, UUID: offer.UUID{1},
			Healthy: &healthy, Exit: &offer.Exit{Code: 3}, Check: &offer.CheckResult{Kind: offer.CheckHTTP, Known: true, Status: 200}}}, mesosv1.Dialect{}},
		{"update with a reason of ours", &message.Update{Status: &offer.Status{TaskID: "t", State: offer.Gone, Reason: offer.ReasonLeaseExpired, Message: "late"}}, mesosv1.Dialect{}},
		{"operation", &message.OperationUpdate{Status: offer.OperationStatus{ID: "op", SlaveID: "s-1", State: offer.OperationFinished, UUID: offer.UUID{2}}}, mesosv1.Dialect{}},
		{"message", &message.FromExecutor{Slave: "s-1", Executor: "e", Data: []byte("hi")}, mesosv1.Dialect{}},
		{"failure", &message.Failure{Slave: "s-1", Executor: "e", Exit: &offer.Exit{Code: 1}}, mesosv1.Dialect{}},
		{"failure of a slave", &message.Failure{Slave: "s-1"}, mesosv1.Dialect{}},
		{"error", &message.Error{Message: "no", Final: true}, mesosv1.Dialect{}},
		{"refusal", &message.Error{Message: "not this"}, mesosv1.Dialect{}},
		{"inverse offers", &message.InverseOffers{Framework: "f-1", Rescinded: []offer.OfferID{"i-1"},
			Offers: []message.InverseOffer{{ID: "i-2", Slave: "s-1", Address: "10.0.0.1:5051", Unavailability: offer.Unavailability{Start: at, Duration: time.Second}}}}, mesosv1.Dialect{}},
		{"heartbeat", &message.Heartbeat{}, mesosv1.Dialect{}},
	}
	datadriven.RunTest(t, "testdata/events.txt", func(t *testing.T, d *datadriven.TestData) string {
		out := ""
		for _, x := range told {
			out += x.name + "\n"
			for _, e := range mesosv1.Events(x.m, x.dialect, func() *mesosv1.MasterInfo { return mesosv1.Master("m-1", "10.0.0.9:5050", "v1") }) {
				text, err := mesosv1.AppendRecord(nil, mesosv1.JSON, e)
				require.NoError(t, err)
				length, body, _ := strings.Cut(string(text), "\n")
				require.Equal(t, length, fmt.Sprint(len(body)))
				require.True(t, json.Valid([]byte(body)), body)
				out += "  " + body + "\n"
				binary, err := mesosv1.AppendRecord(nil, mesosv1.Protobuf, e)
				require.NoError(t, err)
				_, body, _ = strings.Cut(string(binary), "\n")
				same := &mesosv1.Event{}
				require.NoError(t, proto.Unmarshal([]byte(body), same))
				require.True(t, proto.Equal(e, same))
			}
		}
		return out
	})
}

// TestWhatIsManyTimesLargerInMemoryIsNotRead sends the smallest messages that there are, as many as fit.
func TestWhatIsManyTimesLargerInMemoryIsNotRead(t *testing.T) {
	const maxMessages = 131072
	operations := bytes.Repeat([]byte{0x12, 0}, maxMessages+1) // accept.operations
	accept := protowire.AppendBytes(protowire.AppendTag(nil, 4, protowire.BytesType), operations)
	_, err := mesosv1.ReadCall(mesosv1.Protobuf, accept)
	require.ErrorContains(t, err, "has more than 131072 objects in it")
	_, err = mesosv1.ReadCall(mesosv1.JSON, []byte(`{"type":"ACCEPT","accept":{"operations":[`+strings.Repeat("{},", maxMessages)+`{}]}}`))
	require.ErrorContains(t, err, "has more than 131072 objects in it")
	roles := &mesosv1.Call{Revive: &mesosv1.Call_Revive{Roles: make([]string, 300_000)}}
	binary, err := proto.Marshal(roles)
	require.NoError(t, err)
	text, err := protojson.Marshal(roles)
	require.NoError(t, err)
	for media, body := range map[mesosv1.Media][]byte{mesosv1.Protobuf: binary, mesosv1.JSON: text} {
		_, err = mesosv1.ReadCall(media, body)
		require.ErrorContains(t, err, "has too many entries")
	}
}

// TestPartsAddUpToOneMessage joins parts that go on with a list, begin another beside it and one further up, and add nothing.
func TestPartsAddUpToOneMessage(t *testing.T) {
	type (
		state  = mesosv1.OperatorResponse_GetState
		tasks  = mesosv1.OperatorResponse_GetTasks
		agents = mesosv1.OperatorResponse_GetAgents
	)
	task := func(name string) []*mesosv1.Task {
		return []*mesosv1.Task{{Name: &name, TaskId: &mesosv1.TaskID{Value: &name}, FrameworkId: &mesosv1.FrameworkID{Value: &name}, AgentId: &mesosv1.AgentID{Value: new("s-1")}, State: mesosv1.TaskState_TASK_RUNNING.Enum()}}
	}
	parts := []*mesosv1.OperatorResponse{
		{Type: mesosv1.OperatorResponse_GET_STATE.Enum()},
		{GetState: &state{GetTasks: &tasks{}}},
		{GetState: &state{GetTasks: &tasks{Tasks: task("a")}}},
		{GetState: &state{GetTasks: &tasks{Tasks: append(task("b"), task("c")...)}}},
		{GetState: &state{GetTasks: &tasks{CompletedTasks: task("d"), UnreachableTasks: task("e")}}},
		{GetState: &state{GetExecutors: &mesosv1.OperatorResponse_GetExecutors{}}},
		{GetState: &state{GetAgents: &agents{RecoveredAgents: []*mesosv1.AgentInfo{mesosv1.AgentOf(&offer.Slave{ID: "s-1", Hostname: "h", Address: "h:5051"})}}}},
		{GetHealth: &mesosv1.OperatorResponse_GetHealth{Healthy: proto.Bool(true)}},
		{GetQuota: &mesosv1.OperatorResponse_GetQuota{Status: &mesosv1.QuotaStatus{Configs: []*mesosv1.QuotaConfig{{Role: proto.String("r"), Limits: mesosv1.AmountsOf(resource.Quantities{{Name: "cpus"}})}}}}},
	}
	for _, m := range []mesosv1.Media{mesosv1.JSON, mesosv1.Protobuf} {
		for n := 1; n <= len(parts); n++ {
			whole, same, j := &mesosv1.OperatorResponse{}, &mesosv1.OperatorResponse{}, &mesosv1.Joiner{Media: m}
			var b []byte
			for _, p := range parts[:n] {
				proto.Merge(whole, p)
				b = j.Append(b, p)
			}
			if b = j.End(b); m == mesosv1.Protobuf {
				require.NoError(t, proto.Unmarshal(b, same))
			} else {
				require.NoError(t, protojson.Unmarshal(b, same), "%s", b) // which takes no field twice
			}
			require.True(t, proto.Equal(whole, same), "%s", b)
		}
	}
}

func TestFormsAreChosenAsClientsSay(t *testing.T) {
	for header, want := range map[string]mesosv1.Media{"": mesosv1.JSON, "*/*": mesosv1.JSON, "application/json": mesosv1.JSON, "application/x-protobuf": mesosv1.Protobuf,
		"application/x-protobuf, application/json;q=0.5": mesosv1.JSON, "text/html": "", "application/json;q=0": ""} {
		m, ok := mesosv1.Accepted(header)
		require.Equal(t, want, m, header)
		require.Equal(t, want != "", ok, header)
	}
	for header, want := range map[string]bool{"application/json; charset=utf-8": true, "application/x-protobuf": true, "text/plain": false, "": false} {
		_, ok := mesosv1.MediaOf(header)
		require.Equal(t, want, ok, header)
	}
}

// FuzzCalls has strangers' bytes end in a call or in an error, in both forms.
func FuzzCalls(f *testing.F) {
	f.Add([]byte(`{"type":"ACCEPT","accept":{"offer_ids":[{"value":"o"}],"operations":[{"type":"LAUNCH_GROUP","launch_group":{"executor":{"executor_id":{"value":"e"}},"task_group":{"tasks":[{"name":"a","task_id":{"value":"a"},"agent_id":{"value":"s"}}]}}}]}}`), true)
	f.Add([]byte("\x10\x05"), false)
	f.Fuzz(func(t *testing.T, b []byte, text bool) {
		m := mesosv1.Protobuf
		if text {
			m = mesosv1.JSON
		}
		if call, err := mesosv1.ReadOperatorCall(m, b); err == nil {
			_, _ = call.Changes()
		}
		call, err := mesosv1.ReadCall(m, b)
		if err != nil {
			return
		}
		if call.GetType() == mesosv1.Call_SUBSCRIBE {
			_, _ = call.Subscription()
			return
		}
		_, _, _ = call.Messages(&offer.Framework{ID: "f-1", Roles: []string{"*"}})
	})
}
