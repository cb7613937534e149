package work

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/volumes"
)

// errDryRun is how a dry run declines to confirm a step.
var errDryRun = errors.New("dry run")

// A volumeCall turns the callbacks and the result of one call of package volumes into output.
type volumeCall struct {
	*volumes.Client
	cmd     *cobra.Command
	v       *volumeapi.Volume
	options volumes.Options
	copying func(path string) string // names a copy in a line of progress
}

func (inv *volumeList) newCall(v *volumeapi.Volume, flags volumes.Options, copying string) *volumeCall {
	c := &volumeCall{Client: volumes.New(inv.Masters, inv.config), cmd: inv.cmd, v: v, options: flags}
	c.copying = func(string) string { return copying }
	c.options.On = v.Slave
	c.options.AllowUnheld = v.Set == nil && !v.AwaitedByObject() // an operator may be cleaning up after a framework
	c.options.Progress = c.printProgress
	return c
}

// onStep sets what to print or ask once the checks have passed.
func (c *volumeCall) onStep(confirm func(volumes.Step) error) {
	c.options.Confirm = func(step volumes.Step) error {
		if step.Volume.State == volumes.InUse { // only its slave may have known the task
			c.v.Owner = step.Volume.Owner
		}
		return confirm(step)
	}
}

func (c *volumeCall) notice(format string, args ...any) {
	cmdutil.PrintNotice(c.cmd.ErrOrStderr(), format, args...)
}

func (c *volumeCall) printProgress(p volumes.Progress) {
	switch {
	case p.Phase == volumes.Stopping:
		c.notice("stopping the instance of %s on %s", c.v.OwnerName(), c.v.Hostname)
	case p.Phase == volumes.Waiting:
		cmdutil.PrintLine(c.cmd.ErrOrStderr(), "the new volume: %s", p.Why)
	case p.Bytes == 0: // a short copy prints nothing
	case p.Phase == volumes.Checking:
		c.notice("checking: %s", byteSize(p.Bytes))
	case p.Total >= p.Bytes:
		c.notice("%s: %s of %s", c.copying(p.Path), byteSize(p.Bytes), byteSize(p.Total))
	default:
		c.notice("%s: %s", c.copying(p.Path), byteSize(p.Bytes))
	}
}

// conclude prints what matters even after a failure, and adds advice to the error.
func (c *volumeCall) conclude(result volumes.Result, err error) (volumes.Result, error) {
	for _, warning := range result.Warnings {
		c.notice("warning: %s", warning)
	}
	if result.Replaced != "" {
		c.notice("the replaced data are in the trash while the disk has room; an operator brings them back with: meros volumes recover %s %s",
			result.ID, result.Replaced)
	}
	if errors.Is(err, volumeapi.ErrUploadInDoubt) {
		c.notice("the slave's answer is missing: volume %s holds either its old data or all of the new", result.ID)
	}
	return result, c.advise(err)
}

// printVolumeCopy tells a script where the data are now, since a new volume has a new ID.
func (c *volumeCall) printVolumeCopy(r volumes.Result) error {
	return cmdutil.PrintIfJSON(c.cmd, map[string]any{"id": r.ID, "slave_id": r.Slave, "hostname": r.Hostname, "copied_bytes": r.Bytes})
}

// confirm is confirmDestruction for a step.
func (c *volumeCall) confirm(typed, named, what string) error {
	if goOn, err := confirmDestruction(c.cmd, typed, named, what); !goOn {
		return cmp.Or(err, errDryRun)
	}
	return nil
}
