package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

func soleReplica(t *testing.T, isolators ...string) *replica {
	r := newReplicas(t)[0]
	r.cfg.Masters = r.cfg.Masters[:1]
	r.cfg.NoSlave = false
	r.cfg.Slave.Isolators, r.cfg.Slave.Leave = isolators, true
	return r
}

// runScript asks for a task by a demand and by plain offers, and returns its last status.
func runScript(ctx context.Context, cfg framework.Config, script string, beforeLaunch func() error) (last offer.Status) {
	resources, _ := resource.Parse("cpus:0.1;mem:32")
	task := offer.Task{ID: "t", Resources: resources, Command: &offer.Command{Shell: true, Value: script}}
	launched := false
	err := framework.Run(ctx, cfg, framework.Funcs{
		OnSubscribed: func(_ context.Context, s *framework.Session) error {
			return s.Declare(offer.Demand{ID: "one", Units: []offer.Unit{{Resources: resources, Count: 1}}})
		},
		OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
			if launched {
				return nil
			}
			launched = true
			if beforeLaunch != nil {
				if err := beforeLaunch(); err != nil {
					return err
				}
			}
			return s.Launch(offers[0], task)
		},
		OnStatus: func(_ context.Context, s *framework.Session, st offer.Status) error {
			last = st
			if !st.State.Terminal() {
				return nil
			}
			return s.Teardown()
		},
	})
	if err != nil {
		last.Message = err.Error()
	}
	return last
}

func TestReplicas_UnconfinedSlaveRefusesTenants(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	r := soleReplica(t, "process")
	require.NoError(t, r.start().outcome())
	admin := r.token(adminToken)
	join := r.token(pki.TokenSpec{Join: true, Principal: "team", Groups: []string{access.GroupFramework}})
	creds, err := pki.Open(bounded(t), pki.Config{Dir: t.TempDir(), Token: join})
	require.NoError(t, err)
	tenant := framework.Config{Name: "team", Masters: r.cfg.Masters, TLS: creds.TLS(), TLSDomain: creds.Domain()}

	ctx, cancel := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	waiting.Go(func() { runScript(ctx, tenant, "true", nil) })
	t.Cleanup(waiting.Wait)
	defer cancel()
	r.awaitText("/queue", admin, "no master beside it")
	r.awaitText("/problems", admin, "slave-refuses-tenants")
	cancel()

	// The role becomes a tenant's between the offer and the launch.
	policy := access.Initial()
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"group:a"}, Grant: "tenant", Roles: []string{"a"}, Jobs: []string{"a-*"}})
	service := r.node.Framework("service")
	service.Roles = []string{"a/b"}
	status := runScript(bounded(t), service, "true", func() error { return r.node.Master().SetPolicy(t.Context(), policy) })
	require.Contains(t, status.Message, "runs no tasks of tenants")
	require.Equal(t, offer.Finished, runScript(bounded(t), r.node.Framework("own"), "true", nil).State)

	r.cfg.AllowUnconfinedTenants = true
	require.NoError(t, r.stop().start().outcome())
	require.Equal(t, offer.Finished, runScript(bounded(t), tenant, "true", nil).State)
}

func TestReplicas_ConfinedTasksCannotReadTheSecret(t *testing.T) {
	testenv.Integration(t) // it needs root, or unprivileged user namespaces
	t.Parallel()
	for _, layout := range []string{".", "..data"} { // a file, and a Kubernetes volume
		r := soleReplica(t, "process", "namespace")
		volume := filepath.Join(r.cfg.Dir, "volume")
		require.NoError(t, os.MkdirAll(filepath.Join(volume, layout), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(volume, layout, "value"), []byte(firstSecret), 0o644))
		require.NoError(t, os.WriteFile(volume+".public", []byte("text"), 0o644))
		r.cfg.Secret, r.cfg.SecretFile = "", filepath.Join(volume, "secret")
		require.NoError(t, os.Symlink(filepath.Join(layout, "value"), r.cfg.SecretFile))
		require.NoError(t, r.start().outcome())
		script := fmt.Sprintf("grep -q text %[1]s.public && ! grep -q . %[1]s/secret %[1]s/%s/value %s/master/pki/state.json", volume, layout, r.cfg.Dir)
		status := runScript(bounded(t), r.node.Framework("own"), script, nil)
		require.Equal(t, offer.Finished, status.State, status.Message)
	}
}

func TestReplicas_AnExistingSlaveKeepsItsHostname(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	machine, err := os.Hostname()
	require.NoError(t, err)
	for _, first := range []string{machine, "", "another-machine"} {
		r := soleReplica(t, "process")
		r.cfg.Slave.Hostname, r.cfg.Slave.Leave = first, false
		require.NoError(t, r.start().outcome())
		id := r.node.Slave().ID()
		r.cfg.Slave.Hostname, r.cfg.Slave.Leave = "", true
		require.NoError(t, r.stop().start().outcome())
		require.Equal(t, id, r.node.Slave().ID())
	}
}

func TestReplicas_OnlyTheFirstTakesAnotherMachinesSlave(t *testing.T) {
	t.Parallel()
	cfg := releasedNode(t)
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, "master")))
	cfg.Secret = firstSecret
	cfg.Masters = []string{freeAddress(t), cfg.Listen}
	cfg.Slave.Hostname = ""
	require.ErrorContains(t, newNode(t, cfg).Run(bounded(t)), `on host "host-1"`)
}
