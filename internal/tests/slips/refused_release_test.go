//go:build integration

package slips

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// allowRoles sets a policy under which the nodes' frameworks may use these roles too.
func (p *product) allowRoles(roles ...string) {
	policy, local := access.Initial(), []string{"group:local"}
	policy.Rules = append(policy.Rules, access.Rule{Principals: local, Grant: "slave"}, access.Rule{Principals: local, Grant: "viewer"},
		access.Rule{Principals: local, Grant: "tenant", Roles: append(roles, "*", "db")})
	require.NoError(p.t, p.leadingMaster().SetPolicy(p.ctx(), policy))
}

// deploy restarts a replica with the framework "jobs".
func (p *product) deploy(n int, jobs service.Func) {
	p.register = func(node *meros.Node) { require.NoError(p.t, node.Register("jobs", jobs)) }
	p.replicas[n].stop()
	synctest.Wait()
	p.start(n)
}

// deployLauncher deploys a launcher that subscribes only after its master and slave are ready.
func (p *product) deployLauncher(n int, roles ...string) *launcher.Launcher {
	l, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(p.t, err)
	initialized := time.Now().Add(10 * time.Second)
	p.deploy(n, func(ctx context.Context, env service.Env) error {
		time.Sleep(time.Until(initialized))
		env.Framework.Roles = roles
		return l.Run(ctx, env.Framework)
	})
	return l
}

// registerKind adds a controller to the first replica.
func (p *product) registerKind(name string) *controller.Controller[struct{}, struct{}] {
	idle := func(*controller.Object[struct{}, struct{}], *controller.Pass) error { return nil }
	c, err := controller.New(controller.Kind[struct{}, struct{}]{Name: name, Reconcile: idle}, controller.Config{})
	require.NoError(p.t, err)
	require.NoError(p.t, p.nodes[0].Register(name, c.Serve))
	return c
}

// becomesReady probes a replica as a deploy does.
func (p *product) becomesReady(n int, within time.Duration) bool {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(250 * time.Millisecond) {
		if p.statuses("/ready")[n] == 200 {
			return true
		}
	}
	return false
}

func (p *product) callError(l *launcher.Launcher) error { return errorOf(l.Lookup(p.ctx(), "job")) }

func TestRefusedRelease_StopsItsDeploy(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		p.allowRoles()
		p.deployLauncher(0, "*", "new")
		assert.True(t, p.becomesReady(0, 20*time.Second), "no instance has ever run")
		time.Sleep(10 * time.Second)
		for n := range 2 {
			p.deployLauncher(n, "*")
			assert.True(t, p.becomesReady(n, 20*time.Second), "a leader, and then a standby")
			time.Sleep(10 * time.Second)
		}

		refused := p.deployLauncher(0, "*", "new")
		assert.False(t, p.becomesReady(0, 70*time.Second))
		assert.Equal(t, []int{503, 200, 200}, p.statuses("/ready"))
		assert.ErrorIs(t, p.callError(refused), launcher.ErrStopped)
		assert.Regexp(t, `refuse.*new`, p.callError(refused))

		p.deploy(2, func(context.Context, service.Env) error {
			return hosted.Mark(hosted.Denied, offer.Refuse(offer.ReasonLimitReached, "too many standbys"))
		})
		assert.True(t, p.becomesReady(2, 20*time.Second), "a limit is not the policy")

		p.allowRoles("new")
		assert.True(t, p.becomesReady(0, 10*time.Second), "the policy is repaired")

		p.allowRoles()
		time.Sleep(20 * time.Second)
		assert.ErrorIs(t, p.callError(refused), launcher.ErrStopped)
		assert.Equal(t, []int{200, 200, 200}, p.statuses("/ready"), "a later policy leaves running nodes ready")

		p.deployLauncher(1, "*", "new")
		assert.False(t, p.becomesReady(1, 25*time.Second), "an instance was connected just now")
		assert.True(t, p.becomesReady(1, 25*time.Second), "no instance is left to protect")

		assert.Regexp(t, `refuse.*object`, errorOf(p.registerKind("object").List(p.ctx())))
	})
}

func TestTeardown_IsNamedToCallers(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		jobs := p.deployLauncher(0, "*")
		objects := p.registerKind("object")
		time.Sleep(20 * time.Second)
		for _, name := range []string{"jobs", "object", "chronos", "marathon"} {
			p.tearDown(name)
		}
		synctest.Wait()

		assert.ErrorIs(t, p.callError(jobs), launcher.ErrStopped)
		assert.ErrorContains(t, p.callError(jobs), "torn down")
		assert.ErrorContains(t, errorOf(objects.List(p.ctx())), "torn down")
		for _, r := range p.replicas {
			assert.ErrorContains(t, p.await(func(done func(error)) { r.chronos.DeleteJob("job", done) }), "torn down")
			assert.ErrorContains(t, errorOf(r.marathon.Call(p.ctx(), marathon.Request{})), "torn down")
		}
	})
}
