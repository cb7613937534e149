package poolcore

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// A rig is a pool at its minimum of two machines, each with one task. It is for the states of slaves
// that the simulator cannot bring about.
type rig struct {
	*Core
	slaves []mastercore.PoolSlave
}

func newRig(t *testing.T) *rig {
	c, err := New(time.Unix(1<<30, 0), Config{Reign: 1})
	require.NoError(t, err)
	_, err = c.Set(c.now, pool.Pool{Name: "p", Min: 2, Max: 9, Types: []pool.Type{{Name: "a", Resources: "cpus:1;mem:64"}}})
	require.NoError(t, err)
	c.Step(c.now, Listed{Pool: "p"})
	r := &rig{Core: c}
	for i, e := range only[Create](r.look()) {
		c.Step(c.now, Created{Pool: "p", Key: e.Request.Key, Machine: pool.Machine{ID: "i"}})
		r.slaves = append(r.slaves, mastercore.PoolSlave{ID: offer.SlaveID(rune('a' + i)), Pool: "p", Machine: e.Request.Key, Present: true, Work: 1})
	}
	require.Len(t, r.slaves, 2)
	r.look()
	return r
}

func (r *rig) look() []Effect {
	return r.Step(r.now.Add(SurveyEvery), Surveyed{Survey: &mastercore.Survey{Forecast: &planner.Forecast{}, PoolSlaves: r.slaves}})
}

func only[T Effect](effects []Effect) (list []T) {
	for _, e := range effects {
		if e, ok := e.(T); ok {
			list = append(list, e)
		}
	}
	return list
}

func TestCore_ReclaimedSlaveIsReplacedAndRemovedOnceEmpty(t *testing.T) {
	r := newRig(t)
	r.slaves[0].Reclaimed, r.slaves[0].Unfit = true, true
	effects := r.look()
	assert.Len(t, only[Create](effects), 1)
	assert.Empty(t, only[Operate](effects))
	r.slaves[0].Work = 0
	assert.Equal(t, []Operate{{message.Operate{Verb: message.VerbDeactivate, Slave: "a"}}}, only[Operate](r.look()))
	r.slaves[0].Inactive = true
	require.Len(t, only[Release](r.look()), 1)
	assert.Empty(t, only[Operate](r.look()), "its history is still being fetched")
	r.Step(r.now, Released{"p", r.slaves[0].Machine})
	assert.Contains(t, only[Operate](r.look()), Operate{message.Operate{Verb: message.VerbMarkGone, Slave: "a"}})
	r.slaves = r.slaves[1:]
	assert.Len(t, only[Delete](r.look()), 1)
}

func TestCore_SlaveThatLosesItsAttributesKeepsItsMachine(t *testing.T) {
	r := newRig(t)
	r.slaves[0].Pool, r.slaves[0].Machine = "", ""
	assert.Empty(t, only[Delete](r.look()))
	assert.Equal(t, pool.Busy, r.Statuses(r.now)[0].Machines[0].State)
}

func TestCore_MachineWithoutAnIDFixesTheProvider(t *testing.T) {
	r := newRig(t)
	def := r.pools[0].def
	for _, m := range r.pools[0].machines {
		m.ID = ""
	}
	def.Provider = "other"
	_, err := r.Set(r.now, def)
	require.ErrorContains(t, err, "cannot change while the pool has machines")
}

func TestCore_UnfitFleetDoesNotGrow(t *testing.T) {
	r := newRig(t)
	r.slaves[0].Unfit, r.slaves[1].Unfit = true, true
	r.pools[0].def.Min = 3
	assert.Empty(t, only[Create](r.look()))
	r.slaves[0].Unfit = false
	assert.Len(t, only[Create](r.look()), 1)
}

func TestCore_AbandonedPoolIsAdoptedWhenItIsSetAgain(t *testing.T) {
	r := newRig(t)
	def := r.pools[0].def
	effects, err := r.Delete(r.now, "p", pool.Abandon)
	require.NoError(t, err)
	assert.Empty(t, only[Delete](append(effects, r.look()...)))
	require.Len(t, r.Problems(), 1)
	assert.Equal(t, "pool-unknown", r.Problems()[0].Code)
	_, err = r.Set(r.now, def)
	require.NoError(t, err)
	r.Step(r.now, Listed{Pool: "p", Machines: []pool.Machine{{Key: r.slaves[0].Machine}, {Key: r.slaves[1].Machine}}})
	assert.Empty(t, only[Create](r.look()))
	assert.Len(t, r.Slaves(), 2)
	assert.Empty(t, r.Problems())
}

// A provider need not list types. Such a machine must not be free, or the cost limit would not hold.
func TestCore_AdoptedMachineOfUnknownTypeHasTheHighestPrice(t *testing.T) {
	r := newRig(t)
	r.pools[0].def.Types = append(r.pools[0].def.Types, pool.Type{Name: "b", Price: 5}, pool.Type{Name: "c", Price: 2})
	r.Step(r.now, Listed{Pool: "p", Machines: []pool.Machine{{Key: "untyped"}, {Key: "typed", Type: "c"}, {Key: "free", Type: "a"}}})
	var costs []float64
	for _, m := range r.Statuses(r.now.Add(time.Hour))[0].Machines[2:] {
		costs = append(costs, m.Cost)
	}
	assert.Equal(t, []float64{5, 2, 0}, costs)
}

func TestStore_ReadsARefusedOrder(t *testing.T) {
	text, err := os.ReadFile("testdata/refused-order.json")
	require.NoError(t, err)
	var stored struct {
		State   state
		Machine record
	}
	require.NoError(t, json.Unmarshal(text, &stored))
	again, err := json.Marshal(stored)
	require.NoError(t, err)
	assert.JSONEq(t, string(text), string(again))

	p, now := group{state: stored.State}, stored.Machine.Created
	assert.Equal(t, 20*time.Minute, p.suspended(now, "a").Wait)
	assert.Zero(t, p.suspended(now.Add(time.Hour), "a"))
	assert.Zero(t, p.suspended(now.AddDate(-1, 0, 0), "a"), "the clock that stored it was ahead")
}

func TestShownReason_NamesTheJob(t *testing.T) {
	stored := reasonFor(&planner.Waiting{ID: "train#1a", Framework: "meros-batch", Role: "ml"})
	assert.Equal(t, `for demand "train#1a" of "meros-batch" in role ml`, stored, "open orders are found by this text")
	assert.Equal(t, `for "train" of "meros-batch" in role ml`, shownReason(stored))

	for id, want := range map[offer.DemandID]string{"a#b#1": `"a#b"`, `a"#b#1`: `"a\"#b"`, "request-1f": `"request-1f"`} {
		stored := reasonFor(&planner.Waiting{ID: id, Framework: "team#1", Role: "ml"})
		assert.Equal(t, "for "+want+` of "team#1" in role ml`, shownReason(stored))
	}
}
