package work

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

const appWayBack = "to undo a deletion, apply the definition again and recover the data; " + cmdutil.VolumeWayBack

func deleteApp(cmd *cobra.Command, app *foundApp, force bool, _ []string) (marathonapi.Time, error) {
	what := fmt.Sprintf("This deletes the %s %s, with its %d running instances", app.Kind, app.ID, app.Running)
	switch named, err := nameAppVolumes(cmd, app); {
	case errors.Is(err, client.ErrNotFound): // Marathon of release 3 or older lists no volumes
		what += " and any persistent volumes"
	case err != nil:
		return "", fmt.Errorf("nothing was changed: ask Marathon for the volumes of %s: %w", app.ID, err)
	case named > 0:
		what += " and the data of these volumes"
	}
	if err := cmdutil.ConfirmDeletion(cmd, strings.ToLower(cmd.Flags().Arg(0)), app.ID, what); err != nil {
		return "", err
	}
	return app.marathon.Delete(cmd.Context(), app.Ref, force)
}

// nameAppVolumes prints the volumes that are destroyed with an app, and returns their number.
func nameAppVolumes(cmd *cobra.Command, app *foundApp) (named int, err error) {
	sets, _, err := app.marathon.Volumes(cmd.Context())
	volumes := marathonapi.DescribeVolumes(sets, app.ID)
	for _, volume := range volumes {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "deleting %s destroys %s", app.ID, volume)
	}
	if len(volumes) > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s", appWayBack)
	}
	return len(volumes), err
}
