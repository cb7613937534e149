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
	"github.com/meros-project/meros/internal/base/poolnames"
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

// addTargetFlags adds the flags that checkTarget, checkAttributes and upload read.
func addTargetFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("reclaimable", false, "accept an ephemeral slave, or one that its provider may take back, with the data")
	cmd.Flags().Bool("allow-attribute-loss", false, "accept a slave that drops extended attributes, as older ones do")
	cmd.Flags().Bool("numeric-owner", false, "keep the numbers of owners and ignore their names, for an app with an image or a numeric user")
}

// checkTarget refuses a slave that is too old, reclaimable or ephemeral. Naming a slave lifts the
// rules that keep volumes off those.
func (inv *volumeList) checkTarget(to client.Slave) error {
	if to.Old {
		return fmt.Errorf("slave %s is too old to receive a volume; upgrade it, or choose another", to.Hostname)
	}

	accepted, _ := inv.cmd.Flags().GetBool("reclaimable")
	anyPermanent := slices.ContainsFunc(inv.connected, func(s client.Slave) bool { return !s.Ephemeral })
	switch {
	case accepted:
	case to.Attributes[poolnames.Reclaimable] == "true":
		return fmt.Errorf("slave %s is reclaimable: its provider may take it back, with the data; choose another, or add --reclaimable", to.Hostname)
	case to.Ephemeral && anyPermanent:
		return fmt.Errorf("slave %s is ephemeral: it will not return once it is lost, nor will the data; choose another, or add --reclaimable", to.Hostname)
	}
	return nil
}

// printVolumeCopy tells a script where the data are now, since a new volume has a new ID.
func printVolumeCopy(cmd *cobra.Command, id string, host client.Slave, copied int64) error {
	return cmdutil.PrintIfJSON(cmd, map[string]any{"id": id, "slave_id": host.ID, "hostname": host.Hostname, "copied_bytes": copied})
}

// planRestore returns the hold for replacing v's content. It has a target if v no longer exists.
func (inv *volumeList) planRestore(v *volume) (first marathonapi.VolumeRequest, err error) {
	to, _ := inv.cmd.Flags().GetString("to")
	gone := v.host.State == "gone" || v.State == "lost" && v.disk.Empty()
	first.Target = gone
	switch {
	case to != "" && !gone && v.host.State != "connected":
		return first, fmt.Errorf("slave %s is %s; if it will not come back, run meros gone %s first", v.Hostname, v.host.State, v.Slave)
	case to != "" && !gone:
		return first, cmdutil.BadFlag("to", to, "is only for a volume whose slave is gone; use meros volumes move")
	case to != "":
		host, err := inv.master.FindSlave(inv.cmd.Context(), to)
		if err == nil {
			err = inv.checkTarget(host)
		}
		if err != nil {
			return first, cmdutil.WithHint(err, "meros slaves")
		}
		first.Slave = host.ID
	case !gone:
		if err = inv.checkReach(v); err != nil && v.host.State != "connected" {
			return first, fmt.Errorf("%w; if it will not come back, run meros gone %s first", err, v.Slave)
		}
	}
	return first, err
}

// A volumeWriter replaces the content of a volume. It returns the bytes that it has copied, and a
// description of the new content.
type volumeWriter func(ctx context.Context, host client.Slave, id string) (int64, string, error)

// fillVolume stops v's instance, writes v or the hold's target, and lets the instance start on that.
// check may refuse the slave.
func (inv *volumeList) fillVolume(v *volume, first marathonapi.VolumeRequest, check func(client.Slave) error, write volumeWriter) error {
	if !first.Target {
		if err := check(v.host); err != nil {
			return err
		}
	}
	return inv.withHold(v, first, func(ctx context.Context, h *volumeHold) (err error) {
		host, id := v.host, v.ID
		if err = h.stop(ctx); err == nil && first.Target {
			if host, err = h.awaitTarget(ctx); err == nil {
				err = check(host)
			} else if host.ID != "" || first.Slave != "" {
				err = fmt.Errorf("%w, or choose another slave with --to", err)
			}
			id = fmt.Sprint(h.Target, ".", v.n)
		}
		if err != nil {
			return err
		}

		copied, content, err := write(ctx, host, id)
		if err != nil {
			return err
		}
		if err := h.finish(marathonapi.VolumeRequest{Filled: []int{v.n}, Restored: true, Gone: first.Target}); err != nil {
			return err
		}
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "restored volume %s on %s: %s", id, host.Hostname, content)
		return printVolumeCopy(inv.cmd, id, host, copied)
	})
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
