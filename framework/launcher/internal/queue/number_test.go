package queue

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
	"github.com/meros-project/meros/offer/resource"
)

func playing(t *testing.T) (p *player, do func(lines ...string)) {
	p = &player{world: newWorld(t), callers: map[string]*Request{}}
	return p, func(lines ...string) {
		for _, line := range lines {
			p.play(strings.Fields(line))
			p.settle()
		}
	}
}

func TestNumber_IsNeverReused(t *testing.T) {
	p, do := playing(t)
	do("start", "submit a,b", "finish b", "forget b", "takeover", "submit c")
	assert.EqualValues(t, 3, p.q.jobs["c"].number())
	page := p.q.list(&job.Query{Filter: job.Filter{Numbers: []uint64{3, 2, 1, 3, 0, 9}}})
	require.Len(t, page.Jobs, 2)
	assert.Equal(t, []string{"c", "a"}, []string{page.Jobs[0].ID, page.Jobs[1].ID})
	p.check()

	restore := func(after time.Duration) uint64 {
		q := New(p.cfg)
		effects, err := q.LoadOutline(p.now.Add(after), Whole(p.entries()), 1<<20, nil)
		require.NoError(t, err)
		for _, e := range effects {
			if c, is := e.(Commit); is && slices.ContainsFunc(c.Changes, func(c keyvalue.Change) bool { return c.Key == sequenceKey }) {
				return q.seq
			}
		}
		return 0
	}
	assert.Greater(t, restore(time.Hour), uint64(3+restoreSkip))
	assert.Equal(t, restore(time.Hour)+360_000, restore(2*time.Hour), "the same snapshot, whose numbers are ahead of the clock")
	assert.Equal(t, restore(240*time.Hour)+360_000, restore(241*time.Hour), "the same snapshot, an hour later")
	clear(p.store)
	assert.Greater(t, restore(time.Hour), uint64(restoreSkip), "a snapshot from before the first job")
}

func TestNumber_OpensFixture(t *testing.T) {
	p, do := playing(t)
	value, err := os.ReadFile("testdata/sequence-v1")
	require.NoError(t, err)
	p.store["launcher/sequence"] = value
	do("start", "submit a")
	assert.EqualValues(t, 42, p.q.jobs["a"].number())
}

func TestToken_OpensOnlyItsOwnRunningJob(t *testing.T) {
	p, do := playing(t)
	do("start")
	p.request(Action{}, []Spec{{Task: &core.Task{Array: &core.Array{First: 1, Last: 2}, Task: offer.Task{ID: "a", Resources: resource.Must("cpus:1"),
		Command: &offer.Command{Value: "true", Environment: []offer.Variable{
			{Name: jobvars.Number}, {Name: jobvars.ArrayNumber}, {Name: jobvars.Key, Value: "0123456789abcdef"}}}}}}}, func(Answer, error) {})
	p.settle()
	variables := func(id offer.TaskID) map[string]string {
		m := map[string]string{}
		for _, v := range p.running[id].Command.Environment {
			m[v.Name] = v.Value
		}
		return m
	}
	one, two := variables("a_1"), variables("a_2")
	assert.Equal(t, []string{"2", "1", ""}, []string{one[jobvars.Number], one[jobvars.ArrayNumber], one[jobvars.Key]})
	do("takeover")
	token := one[jobvars.Token]
	require.Len(t, p.q.holderOf(token).Jobs, 1)
	assert.Equal(t, "a_1", p.q.holderOf(token).Jobs[0].ID)
	for _, wrong := range []string{"", "2", "2.", "1" + token[1:], "3" + token[1:], token + "0"} {
		assert.Empty(t, p.q.holderOf(wrong).Jobs, wrong)
	}
	do("finish a_1")
	assert.Empty(t, p.q.holderOf(token).Jobs)
	assert.Len(t, p.q.holderOf(two[jobvars.Token]).Jobs, 1)
}
