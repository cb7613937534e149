package work

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestOnlyInstance(t *testing.T) {
	t.Parallel()
	instance := func(app, digit string, state offer.State) (task client.Task) {
		task.ID, task.State = offer.TaskID(app+"."+digit+"84fb46b-9fe3-4aff-8b5a-111c601e3d1a"), state
		return task
	}
	tasks := []client.Task{instance("shop_w", "1", offer.Failed), instance("shop_w", "2", offer.Running), instance("shop_w.old", "3", offer.Running),
		instance("web", "4", offer.Running), instance("web", "5", offer.Running)}
	for _, name := range []string{"/shop/w", "shop/w", "/Shop/W/"} {
		found, err := onlyInstance(name, tasks, client.ErrNotFound)
		require.NoError(t, err, name)
		require.Equal(t, tasks[1].ID, found.ID)
	}
	_, err := onlyInstance("/shop", tasks, client.ErrNotFound)
	require.ErrorIs(t, err, client.ErrNotFound)
	_, err = onlyInstance("/web", tasks, client.ErrNotFound)
	require.ErrorContains(t, err, string(tasks[3].ID))
	require.ErrorContains(t, err, string(tasks[4].ID))
}
