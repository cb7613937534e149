package mesosv1

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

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
	written := (&ExecutorStream{Role: "db", slave: "s", framework: "f"}).writeTask(&want)
	require.NoError(t, proto.CheckInitialized(written))
	got, err := readTask(written, "")
	require.NoError(t, err)
	require.Equal(t, want, got)
}
