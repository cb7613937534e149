package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestServiceClients_OnSecuredReplicasAndAWorker(t *testing.T) {
	testenv.Integration(t) // real elections
	t.Parallel()
	all := newReplicas(t).start()
	for _, r := range all {
		require.NoError(t, r.node.Register("marathon", marathon.Service(marathon.Config{})))
	}
	join := all[0].token(pki.TokenSpec{Join: true, Groups: []string{access.GroupSlave, access.GroupFramework}})
	creds, err := pki.Open(bounded(t), pki.Config{Dir: t.TempDir(), Token: join, Address: "127.0.0.1:1"})
	require.NoError(t, err)
	worker := newNode(t, meros.Config{NoMaster: true, NoSlave: true, Credentials: creds})
	require.NoError(t, worker.Register("cron", chronos.Service(chronos.Config{})))
	stopped := make(chan error, 1)
	go func() { stopped <- worker.Run(bounded(t)) }()

	app := spec.NewApp("db")
	app.Cmd = "true"
	job := chronos.NewJob("report", "true")
	job.Schedule = "30 2 * * *"
	for i, r := range all {
		cluster, err := meros.NewClient(r.node)
		require.NoError(t, err)
		defer cluster.Close()
		apps := marathon.NewClient(cluster, "marathon")
		_, err = apps.Put(bounded(t), app, false)
		require.NoError(t, err)
		require.NoError(t, chronos.NewClient(cluster, "cron").AddJob(bounded(t), job))
		if i < len(all)-1 {
			continue
		}

		app.ID = "stateful"
		app.Container = &spec.Container{Type: "MESOS",
			Volumes: []spec.Volume{{ContainerPath: "data", Mode: "RW", Persistent: &spec.Persistent{Size: 8, Type: "root"}}}}
		_, err = apps.Put(bounded(t), app, false)
		require.ErrorContains(t, err, "set Config.Framework.Roles")

		f, err := cluster.FindFramework(bounded(t), "cron")
		require.NoError(t, err)
		require.NoError(t, cluster.Teardown(bounded(t), f.ID))
	}
	require.ErrorIs(t, <-stopped, &offer.Refusal{Reason: offer.ReasonFrameworkCompleted}, "a worker stops")
}
