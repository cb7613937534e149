package node_test

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// found is a service as a program that has learnt from Mesos finds it: where, under what name, and at which port.
type found struct {
	Host, Name, Port string
	Number           int
}

// services reads a master's state as service discovery does.
func services(t require.TestingT, master string) (out []found) {
	var state struct {
		Leader     string
		Slaves     []struct{ ID, PID string }
		Frameworks []struct {
			Tasks []struct {
				State     string
				Slave     string `json:"slave_id"`
				Discovery struct {
					Name  string
					Ports struct {
						Ports []struct {
							Number int
							Name   string
						}
					}
				}
			}
		}
	}
	read(t, "http://"+master+"/master/state", &state)
	require.Equal(t, "master@"+master, state.Leader)
	hosts := map[string]string{}
	for _, s := range state.Slaves {
		host, _, err := net.SplitHostPort(strings.TrimPrefix(s.PID, "slave(1)@"))
		require.NoError(t, err)
		hosts[s.ID] = host
	}
	for _, f := range state.Frameworks {
		for _, task := range f.Tasks {
			for _, p := range task.Discovery.Ports.Ports {
				if task.State == "TASK_RUNNING" {
					out = append(out, found{hosts[task.Slave], task.Discovery.Name, p.Name, p.Number})
				}
			}
		}
	}
	return out
}

func read(t require.TestingT, url string, into any) {
	answer, err := http.Get(url)
	require.NoError(t, err)
	defer answer.Body.Close()
	require.Equal(t, http.StatusOK, answer.StatusCode, url)
	require.NoError(t, json.NewDecoder(answer.Body).Decode(into), url)
}

func TestATaskIsFoundWhereServiceDiscoveryForMesosLooksForIt(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()
	slaveAddress := freeAddress(t)
	masters := clustertest.Start(t, clustertest.Config{Configure: func(_ int, node *meros.Config) {
		node.Slave.Hostname = ""
		node.Slave.Resources = resource.Must("cpus:4;mem:4096;ports:[31000-31099]")
		node.Slave.Listen = slaveAddress
	}}).Masters()

	running := make(chan offer.Status, 1)
	launched := false
	nodes.Go(func() {
		_ = framework.Run(ctx, framework.Config{Name: "shop", Masters: masters}, framework.Funcs{
			OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
				if launched {
					return s.Decline(framework.IDs(offers))
				}
				launched = true
				return s.Launch(offers[0], offer.Task{ID: "t-1", Name: "cart", Resources: resource.Must("cpus:1;mem:64;ports:[31004-31004]"),
					Command:   &offer.Command{Shell: true, Value: "sleep 1000"},
					Discovery: &offer.Discovery{Name: "cart.shop", Ports: []offer.DiscoveryPort{{Number: 31004, Name: "http", Protocol: "tcp"}}}})
			},
			OnStatus: func(_ context.Context, _ *framework.Session, st offer.Status) error {
				if st.State == offer.Running {
					select {
					case running <- st:
					default: // told before
					}
				}
				return nil
			},
		})
	})
	var st offer.Status
	select {
	case st = <-running:
	case <-ctx.Done():
		t.Fatal("the task does not run")
	}
	require.EventuallyWithT(t, func(t *assert.CollectT) { // a master may show its state of a moment ago
		require.Equal(t, []found{{"127.0.0.1", "cart.shop", "http", 31004}}, services(t, masters[0]))
	}, time.Minute, 10*time.Millisecond)

	var there struct {
		Master     string `json:"master_hostname"`
		Frameworks []struct {
			Name      string
			Executors []struct {
				ID, Container string
				Tasks         []struct{ Name string }
			}
		}
	}
	read(t, "http://"+slaveAddress+"/slave(1)/state", &there)
	require.Equal(t, "127.0.0.1", there.Master)
	require.Equal(t, "shop", there.Frameworks[0].Name)
	require.Equal(t, "t-1", there.Frameworks[0].Executors[0].ID)
	require.Equal(t, st.Container.ID, there.Frameworks[0].Executors[0].Container)
	require.Equal(t, "cart", there.Frameworks[0].Executors[0].Tasks[0].Name)
}
