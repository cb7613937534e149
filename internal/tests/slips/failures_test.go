//go:build integration

package slips

import (
	"context"
	"fmt"
	"io"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// statuses returns each node's answer to a GET.
func (p *product) statuses(path string) (all []int) {
	for _, node := range p.nodes {
		in, out := httptest.NewRequest("GET", "http://"+masterAddress+path, nil), httptest.NewRecorder()
		in.RemoteAddr = "127.0.0.1:99"
		node.Handler().ServeHTTP(out, in)
		all = append(all, out.Code)
	}
	return all
}

func (p *product) problems() string { return p.must("", "GET /problems") }

func (p *product) volumeIDs() []string {
	found := regexp.MustCompile(`"persistence":\{"id":".*?"`).FindAllString(p.must("", "GET /slaves"), -1)
	slices.Sort(found)
	return slices.Compact(found)
}

func (p *product) tearDown(name string) {
	f, err := p.replicas[0].masters.FindFramework(p.ctx(), name)
	require.NoError(p.t, err)
	require.NoError(p.t, p.replicas[0].masters.Teardown(p.ctx(), f.ID))
	time.Sleep(70 * time.Second) // more than the longest delay of a retry
}

func TestFailure_Teardown(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		p.tearDown("chronos")
		assert.Equal(t, []int{200, 200, 200}, p.statuses("/ready"))
		assert.Equal(t, []int{503, 503, 503}, p.statuses(cron+"/ping"))
		assert.Regexp(t, "framework-failed.*It was torn down", p.problems())

		began := time.Now()
		assert.ErrorContains(t, errorOf(p.replicas[0].jobs().Jobs(p.ctx())), "chronos has failed")
		assert.Less(t, time.Since(began), time.Second)

		p.restart()
		assert.NoError(t, errorOf(p.replicas[0].jobs().Jobs(p.ctx())))
	})
}

func TestFailure_UnreadableStore(t *testing.T) {
	for n, name := range []string{"marathon", "chronos"} {
		withProduct(t, func(t *testing.T, p *product) {
			key := []string{"app/web@1", "j/job"}[n]
			require.NoError(t, errorOf(store.Put(p.ctx(), p.find("/service/"+name, true).stores[n], key, []byte("{"), store.Any)))
			p.restart()
			for range 20 {
				require.Equal(t, []int{503, 503, 503}, p.statuses("/ready"))
				time.Sleep(3 * time.Second)
			}
			assert.Equal(t, []int{200, 200, 200}, p.statuses("/health"))
			assert.Regexp(t, key+".*framework-failed", p.problems())

			p.tearDown(name)
			assert.Equal(t, []int{200, 200, 200}, p.statuses("/ready"))
			assert.Equal(t, []int{503, 503, 503}, p.statuses("/service/"+name+"/ping"), "no retry undoes the teardown")
		})
	}
}

func TestFailure_OwnSchedulerCannotDecodeItsStore(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		damaged := framework.Funcs{OnSubscribed: func(context.Context, *framework.Session) error {
			return fmt.Errorf("entry bill/7 is %w: %w", store.ErrDamaged, io.ErrUnexpectedEOF)
		}}
		bills := service.Scheduler(func(service.Env) (framework.Scheduler, error) { return damaged, nil })
		p.register = func(node *meros.Node) { require.NoError(t, node.Register("bills", bills)) }
		p.restart()

		for range 20 {
			require.Equal(t, []int{503, 503, 503}, p.statuses("/ready"))
			time.Sleep(3 * time.Second)
		}
		assert.Equal(t, []int{200, 200, 200}, p.statuses("/health"))
		assert.Regexp(t, "bill/7.*framework-failed", p.problems())
	})
}

// The store gets the keys that earlier releases wrote for such IDs.
func TestFailure_StoredIDs(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		p.must(apps, "PUT /v2/apps/ann {"+dbApp+"}", "PUT /v2/apps/web {"+dbApp+"}")
		settle()
		volumes := p.volumeIDs()
		require.Len(t, volumes, 4)

		state := p.find(apps, true).stores[0]
		entries, err := store.All(p.ctx(), state, "")
		require.NoError(t, err)
		rename := strings.NewReplacer("app/ann@", "app/ann@example.com@", `"/ann"`, `"/ann@example.com"`, "app/web@", "appweb@", `"/web"`, `"web"`)
		for _, e := range entries {
			require.NoError(t, store.Delete(p.ctx(), state, e.Key, store.Any))
			require.NoError(t, errorOf(store.Put(p.ctx(), state, rename.Replace(e.Key), []byte(rename.Replace(string(e.Value))), store.Any)))
		}
		p.restart()

		c := p.replicas[0].apps()
		all, err := c.Apps(p.ctx())
		require.NoError(t, err)
		require.Len(t, all, 1)
		assert.NoError(t, errorOf(c.Scale(p.ctx(), "/ann@example.com", 0, true)))
		assert.Regexp(t, "not starting a stored app.*app=web", p.log.String())

		p.must(apps, "PUT /v2/apps/web {"+dbApp+"}")
		settle()
		p.must(apps, "DELETE /v2/apps/web")
		time.Sleep(time.Minute)
		assert.Equal(t, volumes, p.volumeIDs())
	})
}

func TestFailure_Policy(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		m, policy := p.leadingMaster(), access.Initial()
		allow := func(r access.Rule) error {
			r.Principals = []string{"group:local"}
			policy.Rules = append(policy.Rules, r)
			return m.SetPolicy(p.ctx(), policy)
		}
		require.ErrorContains(t, m.SetPolicy(p.ctx(), policy), "own slave")
		require.ErrorContains(t, allow(access.Rule{Grant: "slave"}), "own framework")
		require.NoError(t, allow(access.Rule{Grant: "tenant", Roles: []string{"*"}}), "it needs no admin's rights")

		var led atomic.Bool
		require.NoError(t, p.nodes[0].Register("late", func(ctx context.Context, env service.Env) error {
			env.Framework.Roles = []string{"late"}
			return framework.Run(ctx, env.Framework, framework.Funcs{OnSubscribed: func(context.Context, *framework.Session) error {
				led.Store(true)
				return nil
			}})
		}))
		settle()
		require.False(t, led.Load())
		require.NoError(t, m.SetPolicy(p.ctx(), nil))
		settle()
		settle()
		assert.True(t, led.Load())
		assert.Contains(t, p.problems(), "framework-failed")
		time.Sleep(time.Minute)
		assert.NotContains(t, p.problems(), "framework-failed")
	})
}

func TestFailure_FullStoreIsRetriedWithBackoff(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		began, starts := time.Now(), make(chan int, 100)
		require.NoError(t, p.nodes[0].Register("full", func(context.Context, service.Env) error {
			starts <- int(time.Since(began).Seconds())
			return fmt.Errorf("save: %w", store.ErrFull)
		}))
		time.Sleep(125 * time.Second)
		require.Len(t, starts, 8)
		for _, want := range []int{0, 1, 3, 7, 15, 31, 63, 123} {
			assert.Equal(t, want, <-starts)
		}
	})
}

func TestFailure_Launch(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		launching := func(tasks ...offer.Task) service.Func {
			return service.Scheduler(func(service.Env) (framework.Scheduler, error) {
				return framework.Funcs{OnOffers: func(_ context.Context, s *framework.Session, offers []offer.Offer) error {
					return s.Launch(offers[0], tasks...)
				}}, nil
			})
		}
		require.NoError(t, p.nodes[0].Register("idle", launching()))
		require.NoError(t, p.nodes[0].Register("wrong", service.RestartOnPanic(launching(offer.Task{ID: "a/b"}))))
		time.Sleep(30 * time.Second)
		assert.Regexp(t, "restarting the scheduler after an invalid call.*a/b", p.log.String())
	})
}

func TestOperatorCalls_Literals(t *testing.T) {
	withProduct(t, func(t *testing.T, p *product) {
		m := p.leadingMaster()
		unsorted := resource.Quantities{{Name: "mem", Amount: resource.Units(64)}, {Name: "gpus"}, {Name: "cpus", Amount: resource.Units(1)}}
		require.NoError(t, m.SetQuota(p.ctx(), "web", nil, unsorted))
		assert.Contains(t, p.must("", "GET /quota"), "gpus")
		require.NoError(t, m.SetWeight(p.ctx(), "web", resource.Units(2)))
		assert.NotContains(t, p.log.String(), "lack its unit")

		assert.ErrorContains(t, m.SetWeight(p.ctx(), "web", 2), "resource.Units(2)")
		assert.ErrorContains(t, p.replicas[0].masters.SetWeight(p.ctx(), "web", 2), "resource.Units(2)")
		require.NoError(t, m.Drain(p.ctx(), "s-1", offer.Drain{MaxGrace: 30}))
		assert.Regexp(t, "field=Drain.MaxGrace value=30ns", p.log.String())
	})
}
