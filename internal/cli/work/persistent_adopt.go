package work

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
)

func newVolumeAdopt() *cobra.Command {
	const long = `Give an orphaned volume, with the other volumes of its instance, back to the app or object of its name.
A waiting instance starts on them. If all instances of an app have volumes, one restarts on the adopted
ones, and its own are kept as spares.

Of two copies of the same data, the adopted one gets the highest generation and the other becomes an
orphan. To decide a conflict for the copy that is in use, adopt that copy. Nothing is destroyed.`
	return volumeCommand("adopt VOLUME", "Give an orphaned volume back to its app or object", long, true, func(inv *volumeList, v *volumeapi.Volume, _ string, _ []string) (err error) {
		defer inv.CloseIdle()
		ctx, owner := inv.cmd.Context(), frameworknames.AppOfVolume(v.ID)
		switch {
		case v.Set != nil && v.Standing != volumeapi.Conflict:
			return fmt.Errorf("%v is no orphan (allowed: the ID of a volume that meros volumes lists as orphaned, or in conflict)", v)
		case v.Controller != nil:
			kind, name, _, _ := kindapi.ParseTaskID(offer.TaskID(v.Task()))
			owner = kind + "/" + name
			err = v.Controller(ctx, http.MethodPost, "/v1/objects/"+url.PathEscape(name)+"/adopt/"+url.PathEscape(v.Task()), nil, nil)
		case owner != "" && inv.Marathon != nil:
			_, err = inv.Marathon.ChangeVolumes(ctx, owner, marathonapi.VolumeRequest{Action: "adopt", ID: v.Task()})
		default:
			return fmt.Errorf("%v is no orphan of Marathon or of a controller that runs", v)
		}
		if err == nil {
			cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "%s has adopted %v", owner, v)
		}
		return err
	})
}
