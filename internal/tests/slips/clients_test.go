//go:build integration

package slips

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestMarathonClient_Deploys(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		c := p.find(apps, false).apps()
		wait := func(result marathon.Change, err error) error {
			t.Helper()
			require.NoError(t, err)
			return c.Wait(p.ctx(), result)
		}
		app := newApp("web", 2)
		app.StopSignal, app.UpgradeStrategy.RollbackAfterSeconds = "SIGQUIT", 20
		first, err := c.Put(p.ctx(), app, false)
		require.NoError(t, err)
		assert.True(t, first.Created)
		assert.Empty(t, first.Warnings)
		require.NoError(t, wait(c.Put(p.ctx(), app, false)), "a repeated request")
		read, err := c.App(p.ctx(), "web")
		require.NoError(t, err)
		assert.Equal(t, 2, read.TasksAvailable)

		leader := p.find(apps, true)
		leader.stop()
		read.StopSignal = ""
		second, err := c.Put(p.ctx(), read.App, false)
		p.startAgain(leader) // the deployment waits for the end of any old instance there
		require.NoError(t, wait(second, err))
		all, err := c.Apps(p.ctx())
		require.NoError(t, err)
		assert.Empty(t, all[0].StopSignal, "Put replaces")
		assert.NoError(t, c.Wait(p.ctx(), first), "it succeeded before it was replaced")

		app.CPUs = resource.Units(1000)
		assert.ErrorIs(t, wait(c.Put(p.ctx(), app, false)), marathon.ErrRolledBack)
		assert.NoError(t, wait(c.Restart(p.ctx(), "web", true)))
		assert.NoError(t, wait(c.Scale(p.ctx(), "web", 0, false)))
		assert.NoError(t, wait(c.Delete(p.ctx(), "web")))
		assert.ErrorIs(t, errorOf(c.App(p.ctx(), "web")), client.ErrNotFound)

		assert.ErrorIs(t, wait(c.Put(p.ctx(), app, false)), context.DeadlineExceeded)
		var locked *marathon.Error
		require.ErrorAs(t, errorOf(c.Scale(p.ctx(), "web", 1, false)), &locked)
		assert.Equal(t, 409, locked.Status)

		stopped, err := c.Scale(p.ctx(), "web", 0, true)
		require.NoError(t, err)
		require.NoError(t, errorOf(c.Scale(p.ctx(), "web", 1, true)))
		assert.NoError(t, c.Wait(p.ctx(), stopped), "it succeeded, though the app has never run")
	})
}

func TestMarathonClient_Definitions(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		c := p.replicas[0].apps()
		db := newApp("db", 0)
		db.Access = offer.AccessCluster
		db.Networks = []spec.Network{{Mode: spec.Bridged}}
		db.Container = &spec.Container{Type: "MESOS", PortMappings: []spec.Mapping{{ContainerPort: 80, Protocol: "tcp"}},
			Volumes: []spec.Volume{{ContainerPath: "data", Mode: "RW", Persistent: &spec.Persistent{Size: 8, Type: "root"}}}}
		require.NoError(t, errorOf(c.Put(p.ctx(), db, false)))
		read, err := c.App(p.ctx(), "db")
		require.NoError(t, err)
		assert.True(t, read.UnreachableStrategy.Disabled, "the default for volumes")
		assert.Equal(t, db.Access, read.Access)
		before := p.observe()
		require.NoError(t, errorOf(c.Put(p.ctx(), read.App, false)))
		assert.Empty(t, changes(before, p.observe()))

		tiny := newApp("tiny", 0)
		tiny.CPUs, tiny.Mem, tiny.Disk = 2, 256, 16384
		assert.Regexp(t, `Units\(2\).*Units\(256\).*Units\(16384\)`, fmt.Sprint(errorOf(c.Put(p.ctx(), tiny, false))))
		assert.ErrorContains(t, errorOf(c.Put(p.ctx(), &spec.App{ID: "db", Cmd: "serve"}, false)), "spec.NewApp")
	})
}

func TestMarathonClient_MissingServiceIsNoMissingApp(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		c := marathon.NewClient(p.replicas[0].masters, "other")
		_, err := c.App(p.ctx(), "web")
		assert.ErrorContains(t, err, "no framework of that name")
		assert.NotErrorIs(t, err, client.ErrNotFound)
	})
}
