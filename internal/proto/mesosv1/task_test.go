package mesosv1_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// launchedTask returns the task that a scheduler's launch describes, or why it is refused.
func launchedTask(t *testing.T, info *mesosv1.TaskInfo) (offer.Task, error) {
	launch := &mesosv1.Offer_Operation{Type: mesosv1.Offer_Operation_LAUNCH.Enum(),
		Launch: &mesosv1.Offer_Operation_Launch{TaskInfos: []*mesosv1.TaskInfo{info}}}
	call := &mesosv1.Call{Type: mesosv1.Call_ACCEPT.Enum(), Accept: &mesosv1.Call_Accept{Operations: []*mesosv1.Offer_Operation{launch}}}
	out, answers, err := call.Messages(&offer.Framework{Roles: []string{"db"}})
	require.NoError(t, err)
	if len(answers) > 0 {
		return offer.Task{}, errors.New(answers[0].(*message.Update).Status.Message)
	}
	return out[0].(*message.Accept).Operations[0].Tasks[0], nil
}

// An executor gets the task that its scheduler launched.
func TestWriteTaskInvertsReadTask(t *testing.T) {
	command := &offer.Command{Value: "run", Arguments: []string{"run", "-v"}, User: "www", Environment: []offer.Variable{{Name: "A", Value: "b"}},
		URIs: []offer.URI{{Value: "file:///x.tgz", Extract: true, Cache: true, OutputFile: "y.tgz"}}}
	labels := []resource.Label{{Key: "k", Value: "v"}}
	check := offer.Check{Kind: offer.CheckHTTP, Port: 80, Path: "/ok", Delay: time.Second, Interval: 2 * time.Second, Timeout: 3 * time.Second}
	want := offer.Task{ID: "t", Name: "name", SlaveID: "s", Data: []byte("data"), Labels: labels, Resources: resource.Must("cpus:1;mem(db):2;ports:[1-2]"),
		Limits: []offer.Limit{{Name: "cpus", Amount: offer.NoLimit}, {Name: "mem", Amount: 4000}}, Kill: offer.KillPolicy{Grace: time.Minute},
		MaxCompletion: time.Hour, Check: &check, Health: &offer.HealthCheck{Check: check, Grace: 4 * time.Second, Failures: 5},
		Discovery: &offer.Discovery{Name: "cart", Ports: []offer.DiscoveryPort{{Number: 80, Name: "http", Protocol: "tcp"}}},
		Executor: &offer.Executor{ID: "e", Name: "x", Data: []byte("d"), Labels: labels, Resources: resource.Must("cpus:2"), Command: command,
			ShutdownGrace: time.Second, Image: &offer.Image{Reference: "docker.io/library/python"}}}

	stream := &mesosv1.ExecutorStream{Role: "db"}
	stream.Events(&message.ExecutorSubscribed{Slave: offer.Slave{ID: "s"}, Framework: offer.Framework{ID: "f"}})
	written := stream.Events(&message.ExecutorLaunch{Tasks: []offer.Task{want}})[0].Launch.Task
	require.NoError(t, proto.CheckInitialized(written))
	got, err := launchedTask(t, written)
	require.NoError(t, err)
	require.Equal(t, want, got)
}
