package apply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/master/client"
)

// planRemovals finds the volumes of the members that a group removes, and refuses without Prune.
func (a *Applier) planRemovals(ctx context.Context, d *definition) error {
	listVolumes := sync.OnceValues(func() ([]marathonapi.Volumes, error) {
		sets, _, err := a.marathon.Volumes(ctx)
		return sets, err
	})
	for i := range d.changes {
		c := &d.changes[i]
		if c.Action != actionRemove {
			continue
		}

		switch sets, err := listVolumes(); {
		case err == nil:
			c.Destroys = marathonapi.DescribeVolumes(sets, c.ID, a.NameSlave)
		case !errors.Is(err, client.ErrNotFound):
			return fmt.Errorf("nothing was applied: ask Marathon for the volumes of %s: %w", c.ID, err)
		case bytes.Contains(c.Before, []byte(`"persistent"`)): // Marathon of release 3 or older lists no volumes
			c.Destroys = []string{"the persistent volumes of " + c.ID}
		}

		if !a.Prune && !a.DryRun {
			var loss string
			if len(c.Destroys) > 0 {
				loss = ", and destroy " + strings.Join(c.Destroys, ", ") + "; data do not follow a renamed ID"
			}
			a.problems = append(a.problems, d.problem("", "would remove %s, which it does not list%s (allowed: with --prune)", c.ID, loss))
		}
	}
	return nil
}

// Destroyed describes the volumes that applying destroys, and lists their apps.
func (a *Applier) Destroyed() (volumes, apps []string) {
	for _, c := range a.Changes() {
		if len(c.Destroys) > 0 {
			volumes = append(volumes, c.Destroys...)
			apps = append(apps, c.ID)
		}
	}
	return volumes, apps
}
