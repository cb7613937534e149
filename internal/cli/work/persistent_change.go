package work

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer/resource"
)

// afterInterruption is what an interrupted command leaves behind.
var afterInterruption = map[string]string{
	"save":    "no whole archive was written",
	"restore": "the volume keeps its old data, unless all of the archive had been sent",
	"recover": "no data are lost; meros volumes shows whether the entry is still in the trash",
	"move":    "no data are lost; meros volumes shows where they are",
	"adopt":   "meros volumes shows whether the volume is still orphaned",
	"delete":  "meros volumes shows whether the volume is still there",
}

// volumeCommand returns a command whose first argument names a volume. Named is that name in full.
func volumeCommand(use, short, long string, whole bool, run func(inv *volumeList, v *volume, named string, args []string) error) *cobra.Command {
	cmd := restCommand(use, short, []string{marathonName}, func(cmd *cobra.Command, s *restSession, args []string) error {
		inv, err := findVolumes(cmd.Context(), cmd, s)
		if err != nil {
			return err
		}
		v, named, err := inv.find(args[0], whole)
		if err != nil && cmd.Name() == "save" && strings.HasPrefix(args[0], volumeapi.EntryPrefix) {
			v = &volume{ID: args[0]}
			inv.entry, err = inv.findEntry(args[0])
		}
		switch {
		case err != nil && cmd.Name() == "recover":
			inv.offerEntriesOf(args[0])
			return fmt.Errorf("%w; VOLUME receives the data, so run meros apply --await-data FILE first, or name its successor", err)
		case err != nil:
			return err
		case inv.unasked != nil && (cmd.Name() != "save" || cmd.Flags().Changed("stop")):
			return inv.unasked
		case v.State == "deleting" || v.State == "filling":
			return fmt.Errorf("%v is %s: Marathon takes care of it", v, v.State)
		}

		err = run(inv, v, named, args)
		if errors.Is(err, errDryRun) {
			return nil
		}
		if err != nil && cmd.Context().Err() != nil {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "interrupted: %s", afterInterruption[cmd.Name()])
			return cmdutil.Interrupted(cmd.Context())
		}
		return err
	})
	cmd.Long = long + "\n\nVOLUME is a volume's ID, or the name of an app or an object that has only one."
	cmdutil.AddCommandTimeout(cmd, "", "that acts as an interrupt does")
	return cmd
}

func newVolumeDelete() *cobra.Command {
	const long = `Destroy a volume and its data. For a Marathon app this destroys all volumes of the instance, which
restarts on empty ones. The data wait in the trash, for meros volumes recover or meros volumes purge.`
	cmd := volumeCommand("delete VOLUME", "Destroy a volume and its data", long, true, func(inv *volumeList, v *volume, named string, args []string) error {
		if v.awaitedByObject() {
			return inv.startWithoutData(v)
		}
		what := v.String()
		if v.set != nil && len(v.set.Paths) > 1 {
			what += fmt.Sprintf(" and the other volumes of its instance, %q in all", v.set.Paths)
		}
		if v.set != nil && v.host.State != "connected" && v.host.State != "gone" {
			return fmt.Errorf("slave %s is %s; if it will not come back, run meros gone %s first", v.Hostname, v.host.State, v.Slave)
		}
		what += "; " + inv.wayBack(v, 0)
		if goOn, err := confirmDestruction(inv.cmd, args[0], named, "This destroys "+what); !goOn {
			return err
		}

		v.controller = nil // no hold: an object's volume is deleted only while no task has it
		return inv.withHold(v, marathonapi.VolumeRequest{}, func(ctx context.Context, h *volumeHold) error {
			err := h.stop(ctx)
			if err == nil && v.set != nil {
				_, err = h.send(inv.cmd.Context(), marathonapi.VolumeRequest{Action: "delete", Gone: v.host.State == "gone"})
			} else if err == nil {
				err = inv.destroy(ctx, v)
			}
			if err == nil {
				cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "deleted %s", what)
			}
			return err
		})
	})
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

// destroy has the masters destroy a volume. With an orphan's last volume goes all that was reserved for
// its instance, whose ID is a label of the reservation. Other reservations are their frameworks'.
func (inv *volumeList) destroy(ctx context.Context, v *volume) error {
	operate := func(verb string, rs resource.Resources) error {
		return inv.master.Do(ctx, http.MethodPost, "/operate", map[string]any{"verb": verb, "slave_id": v.Slave, "resources": rs}, nil)
	}
	disk := v.disk[0]
	err := operate("destroy-volumes", v.disk)
	if e, refused := errors.AsType[*client.Error](err); refused && e.Status == http.StatusForbidden {
		return fmt.Errorf("%w; no app of yours has this volume, so ask an operator to run meros volumes delete %s", err, v.ID)
	}
	if err != nil || v.State != "orphaned" || len(disk.Reservations[len(disk.Reservations)-1].Labels) == 0 {
		return err
	}
	rest := v.all.Filter(func(r resource.Resource) bool {
		return (r.Volume == nil || r.Volume.ID != v.ID) &&
			slices.EqualFunc(r.Reservations, disk.Reservations, func(x, y resource.Reservation) bool { return x.Compare(y) == 0 })
	})
	if !rest.Volumes().Empty() {
		rest = nil
	}
	disk.Volume = nil
	if err := operate("unreserve", rest.Add(resource.Resources{disk})); err != nil {
		return errors.Join(errors.New("the volume is destroyed, but its reservation remains"), err)
	}
	return nil
}
