package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestSingleton_SpansTheRolesOfItsSubmitter(t *testing.T) {
	p := &player{world: newWorld(t)}
	p.cfg.Core.Roles = []string{"a", "b", "c"}
	p.play([]string{"start"})
	p.settle()
	predecessors := func(id, role string, share *Share) []string {
		task := &core.Task{Role: role, Held: true, Task: offer.Task{ID: offer.TaskID(id), Name: "chain",
			Command: &offer.Command{Value: "true"}, Resources: resource.Must("cpus:1"),
			Labels: []resource.Label{{Key: singletonLabel, Value: "yes"}, {Key: userLabel, Value: "ann"}}}}
		p.request(Action{Share: share}, []Spec{{Task: task}}, func(_ Answer, err error) { require.NoError(t, err) })
		p.settle()
		return p.q.jobs[id].options.after
	}
	tenant := &Share{Roles: []string{"a", "b"}, MiB: 1}
	require.Empty(t, predecessors("first", "a", tenant))
	require.Empty(t, predecessors("other-tenant", "c", &Share{Roles: []string{"c"}, MiB: 1}))
	require.Equal(t, []string{"first"}, predecessors("second", "b", tenant))
	require.ElementsMatch(t, []string{"first", "other-tenant", "second"}, predecessors("operator", "a", nil))
	require.Equal(t, []string{"first"}, predecessors("second", "b", tenant), "a repeat has the same content")
}
