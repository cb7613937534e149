package marathoncore

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

func TestProblems_TenantsTakeTurns(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "a"}})
	w.begin()
	for n := range offer.MaxProblems + 10 { // one tenant, although each app has a group of its own
		w.request(marathontypes.Request{Do: marathontypes.Create, Body: fmt.Appendf(nil, `{"id":"/a%d/web","role":"a","cmd":"x"}`, n)})
	}
	w.request(marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"/b/web","cmd":"x"}`)})
	w.pass(time.Minute)
	require.Len(t, w.c.problems, offer.MaxProblems)
	require.Equal(t, "/b/web", w.c.problems[1].Subject)
}

func TestProblems_ARestoreIsNoOutage(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	after := func(d time.Duration) (list []string) {
		w.pass(d)
		for _, p := range w.c.problems {
			list = append(list, p.Code+" "+string(p.Severity))
		}
		return list
	}
	w.epoch = 1
	w.begin()
	do("create", `{"id":"web","cmd":"serve","instances":3}`)
	do("place", "")
	do("run", "web1 web2 web3")
	do("save", "")
	do("next-leader", "")
	do("kill-done", "web1 web2 web3")
	do("place", "")
	do("run", "web4 web5 web6")

	do("restore", "")
	do("unknown", "web4 web5 web6")
	for _, name := range []string{"web1", "web2", "web3"} {
		w.status(w.id(name), offer.Gone)
	}
	require.Equal(t, []string{"service-restored warning"}, after(20*time.Second))
	require.Equal(t, 9, w.counts["web"], "no ID is used twice")
	do("place", "")
	require.Equal(t, []string{"service-restored warning", "service-unavailable warning"}, after(time.Minute))
	do("run", "web7 web8 web9")
	require.Empty(t, after(20*time.Second))
}

func TestProblems_AdviceForLackOfRoom(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	advice := func(code string) string {
		w.pass(2 * time.Minute)
		require.Len(t, w.c.problems, 1)
		require.Equal(t, code, w.c.problems[0].Code)
		return w.c.problems[0].Advice
	}
	w.begin()
	do("create", `{"id":"web","cmd":"old"}`)
	require.Equal(t, "See what it waits for with meros explain /web.", advice("service-unavailable"))
	do("place", "")
	do("run", "web1")
	w.pass(time.Minute)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"cmd":"new"}`)})
	require.Contains(t, advice("deployment-stuck"), "lower minimumHealthCapacity")
	do("place", "")
	require.Contains(t, advice("deployment-stuck"), "Correct the new version")
}

func TestProblems_AnAppLacksInstancesOnHold(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	shortageAfter := func(d time.Duration) string {
		w.pass(d)
		for _, p := range w.c.problems {
			if p.Code == "service-unavailable" {
				return string(p.Severity) + ": " + p.Message
			}
		}
		return ""
	}
	w.epoch = 1
	w.begin()
	do("create", `{"id":"web","cmd":"serve","instances":2}`)
	do("place", "")
	do("run", "web1 web2")
	do("save", "")
	w.run(t, &datadriven.TestData{Cmd: "restore", CmdArgs: []datadriven.CmdArg{{Key: "hold"}}})
	require.Empty(t, shortageAfter(20*time.Second), "slaves may still return")
	do("run", "web1 web2")
	require.Empty(t, shortageAfter(time.Minute))
	do("end", "web1")
	require.Contains(t, shortageAfter(10*time.Second), "warning: has 1 of 2")
	do("end", "web2")
	require.Contains(t, shortageAfter(10*time.Second), "critical: has 0 of 2")
}

func TestProblems_ASlowStartIsANoticeWithinItsGrace(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	do := func(cmd, input string) { w.run(t, &datadriven.TestData{Cmd: cmd, Input: input}) }
	after := func(d time.Duration) (list []string) {
		w.pass(d)
		for _, p := range w.c.problems {
			list = append(list, p.Code+" "+string(p.Severity))
		}
		return list
	}
	const check = `"healthChecks":[{"protocol":"COMMAND","command":{"value":"ok"},"gracePeriodSeconds":120}]`
	w.begin()
	do("create", `{"id":"web","cmd":"old"}`)
	do("place", "")
	do("run", "web1")

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{` + check + `}`)})
	do("create", `{"id":"new","cmd":"slow",`+check+`}`)
	do("place", "")
	do("run", "web2 new1")
	require.ElementsMatch(t, []string{"service-unavailable info", "deployment-stuck info"}, after(75*time.Second))
	require.ElementsMatch(t, []string{"service-unavailable critical", "deployment-stuck warning"}, after(50*time.Second))
}
