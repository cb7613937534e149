package work

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// A leftVolume is the directory of a volume that its slave has left behind with a former identity.
type leftVolume struct {
	Volume    string
	Role      string
	Directory string

	hostname string
}

func (l leftVolume) String() string {
	return fmt.Sprintf("the data of %s in %s on %s", cmp.Or(ownerOfVolume(l.Volume), l.Volume), l.Directory, l.hostname)
}

// mayBeOf reports whether the directory has, or may have, earlier data of a volume.
func (l leftVolume) mayBeOf(v *volume) bool {
	owner := ownerOfVolume(l.Volume)
	return l.Role == v.Role && (l.Volume == v.ID || owner != "" && owner == ownerOfVolume(v.ID))
}

// nameLeftBehind prints what to do with some of the directories that findTrash has found, and returns their number.
func (inv *volumeList) nameLeftBehind(selects func(leftVolume) bool) (n int) {
	for _, l := range inv.leftBehind {
		if !selects(l) {
			continue
		}
		n++
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "a former slave has left %v; %s", l, inv.adviceFor(l))
	}
	return n
}

// adviceFor advises a restore only into a lost volume, as any other may have newer data.
func (inv *volumeList) adviceFor(l leftVolume) string {
	heir := inv.heirOf(l)
	switch {
	case heir != "":
		return fmt.Sprintf("to reuse them in the lost volume, run there: tar -C %s -cf old.tar . && meros volumes restore %s old.tar",
			cmdutil.ShellWord(l.Directory), cmdutil.ShellWord(heir))
	case inv.unasked != nil:
		return "keep them until Marathon can say whether a volume waits for them"
	}
	return "no volume waits for them, but they may be the only copy: remove that directory once you have checked that you do not need them"
}

// heirOf returns the ID of the lost volume that a directory's data belong in, a placeholder if that
// is in doubt, or "" if there is none. A volume that waits for its data is listed as lost.
func (inv *volumeList) heirOf(l leftVolume) string {
	var heirs []*volume
	for _, v := range inv.volumes {
		if !l.mayBeOf(v) || v.State == "deleting" {
			continue
		}
		if v.ID == l.Volume {
			heirs = []*volume{v}
			break
		}
		heirs = append(heirs, v)
	}

	switch {
	case !slices.ContainsFunc(heirs, func(v *volume) bool { return v.State == "lost" }):
		return ""
	case len(heirs) > 1:
		return "VOLUME"
	}
	return heirs[0].ID
}
