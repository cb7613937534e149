package work

import (
	"cmp"
	"fmt"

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

// nameLeftBehind prints how to reuse some of the directories that findTrash has found, and returns their number.
func (inv *volumeList) nameLeftBehind(selects func(leftVolume) bool) (n int) {
	for _, l := range inv.leftBehind {
		if !selects(l) {
			continue
		}
		n++
		cmdutil.PrintNotice(inv.cmd.ErrOrStderr(), "a former slave has left %v; to reuse them, run there: tar -C %s -cf old.tar . && meros volumes restore %s old.tar",
			l, cmdutil.ShellWord(l.Directory), cmdutil.ShellWord(inv.heirOf(l)))
	}
	return n
}

// heirOf returns the ID of the volume that a directory's data belong in, or a placeholder if that is in doubt.
func (inv *volumeList) heirOf(l leftVolume) string {
	var heirs []string
	for _, v := range inv.volumes {
		switch {
		case !l.mayBeOf(v) || v.State == "deleting":
		case v.ID == l.Volume:
			return v.ID
		default:
			heirs = append(heirs, v.ID)
		}
	}

	if len(heirs) != 1 {
		return "VOLUME"
	}
	return heirs[0]
}
