package marathoncore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

func TestSecrets_Change(t *testing.T) {
	const secrets = `"secrets":{"a":{"source":"store:db","onChange":"Restart"},"b":{"source":"store:key"}}`
	for do, body := range map[marathontypes.Verb]string{marathontypes.Create: `{"id":"web","cmd":"x",` + secrets + `}`,
		marathontypes.CreatePod: `{"id":"web","containers":[{"name":"c","exec":{"command":{"shell":"x"}}}],` + secrets + `}`} {
		w := newWorld(t, marathontypes.Config{Seed: 1})
		w.begin()
		require.False(t, w.c.UsesStoredSecrets())
		old := w.now.Add(-time.Hour)
		require.Contains(t, w.request(marathontypes.Request{Do: do, Body: []byte(body)}), "launch")
		require.True(t, w.c.UsesStoredSecrets())
		id := string(w.waits[0].Task.ID)
		w.place(1)
		w.status(id, offer.Running)
		w.pass(time.Minute)
		restarts := func(list ...offer.SecretInfo) bool {
			w.step(SecretsListed{list})
			return len(w.c.Deployments()) > 0
		}
		outdated := func() []string { return w.c.Apps("/", true)[0].Tasks[0].OutdatedSecrets }
		db, key := offer.SecretInfo{Name: "db", Updated: old}, offer.SecretInfo{Name: "key", Updated: old}
		require.False(t, restarts(db, key))
		require.Empty(t, outdated())
		key.Updated = w.now
		require.False(t, restarts(db, key), "it has not asked for that")
		require.Equal(t, []string{"key"}, outdated())
		db.Updated = w.now.Add(time.Second)
		require.False(t, restarts(db, key), "the masters' clock is ahead")
		w.pass(2 * time.Second)
		require.False(t, restarts(db), "a secret is missing")
		require.True(t, restarts(db, key))
		require.Len(t, w.waits, 1, "a new instance")

		w.request(marathontypes.Request{Do: marathontypes.Cancel, ID: w.c.Deployments()[0].ID})
		w.pass(time.Minute)
		require.False(t, restarts(db, key), "a restart that was rolled back is not repeated")
		require.Equal(t, []string{"db", "key"}, outdated())
	}
}

func TestStopSignal_ReachesTheTask(t *testing.T) {
	w := newWorld(t, marathontypes.Config{Seed: 1})
	w.begin()
	w.putApp(nil, "/web", `"stopSignal":"sigquit"`)
	w.request(marathontypes.Request{Do: marathontypes.CreatePod, Body: []byte(`{"id":"pod","containers":[{"name":"c","stopSignal":"INT","exec":{"command":{"shell":"x"}}}]}`)})
	require.Equal(t, []int{3, 2}, []int{w.waits[0].Task.StopSignal, w.waits[1].Task.StopSignal})
	require.Contains(t, w.putApp(nil, "/web", `"stopSignal":"halt"`), "must be a signal such as SIGQUIT")
	require.Contains(t, w.putApp(nil, "/web", `"secrets":{"a":{"source":"store:db","onChange":"reload"}}`), "must be ignore, or restart")
}

func TestSecrets_ConcurrentRestarts(t *testing.T) {
	const stuck = 55
	for limit, want := range map[int]int{0: 50, 120: 5} {
		w := newWorld(t, marathontypes.Config{Seed: 1, MaxDeployments: limit})
		w.begin()
		for n := range 60 {
			w.putApp(nil, fmt.Sprintf("/app%dx", n), `"secrets":{"a":{"source":"store:db","onChange":"restart"}}`)
			w.play(fmt.Sprintf("place; run app%dx1", n))
		}
		for n := range stuck {
			w.putApp(nil, fmt.Sprint("/stuck", n), `"instances":1`)
		}
		w.pass(time.Second)

		changed := SecretsListed{[]offer.SecretInfo{{Name: "db", Updated: w.now}}}
		for range 2 {
			for range 20 {
				w.step(changed)
			}
			require.Equal(t, want, len(w.c.deployments)-stuck, "MaxDeployments %d", limit)
			w.play("next-leader")
		}
	}
}
