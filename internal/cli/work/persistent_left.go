package work

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// nameLeftBehind prints what to do with some of the directories that findTrash has found, and returns their number.
func (inv *volumeList) nameLeftBehind(selects func(volumeapi.LeftVolume) bool) (n int) {
	for _, l := range inv.LeftBehind {
		if !selects(l) {
			continue
		}
		n++
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "a former slave has left %v; %s", l, inv.adviceFor(l))
	}
	return n
}

// adviceFor advises a restore only into a lost volume, as any other may have newer data.
func (inv *volumeList) adviceFor(l volumeapi.LeftVolume) string {
	heir := inv.heirOf(l)
	switch {
	case heir != "":
		return fmt.Sprintf("to reuse them in the lost volume, run there: tar -C %s -cf old.tar . && meros volumes restore %s old.tar",
			cmdutil.ShellWord(l.Directory), cmdutil.ShellWord(heir))
	case inv.MarathonErr != nil:
		return "keep them until Marathon can say whether a volume waits for them"
	}
	return "no volume waits for them, but they may be the only copy: remove that directory once you have checked that you do not need them"
}

// heirOf returns the ID of the lost volume that a directory's data belong in, a placeholder if that
// is in doubt, or "" if there is none. A volume that waits for its data is listed as lost.
func (inv *volumeList) heirOf(l volumeapi.LeftVolume) string {
	var heirs []*volumeapi.Volume
	for _, v := range inv.Volumes {
		if !l.MayBeOf(v) || v.State == volumeapi.Deleting {
			continue
		}
		if v.ID == l.Volume {
			heirs = []*volumeapi.Volume{v}
			break
		}
		heirs = append(heirs, v)
	}

	switch {
	case !slices.ContainsFunc(heirs, func(v *volumeapi.Volume) bool { return v.State == volumeapi.Lost }):
		return ""
	case len(heirs) > 1:
		return "VOLUME"
	}
	return heirs[0].ID
}
