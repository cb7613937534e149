package volumes

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A slave that returns with a new identity, as after meros gone, no longer offers its volumes. Their
// directories are left behind. They may be the last copy, so nothing here moves or deletes them.

const (
	leftBehindCode  = "volumes-left-behind"
	leftBehindEvery = 10 * time.Second
)

// A foundVolume is the directory of a volume.
type foundVolume struct {
	ID   string `json:"volume"`
	Role string `json:"role"`
	Dir  string `json:"directory"`
}

// findVolumes lists the directories of volumes. It follows no links.
func (s *Set) findVolumes() (found []foundVolume) {
	root := s.rolesDir()
	roles, _ := os.ReadDir(root) // it may be missing
	for _, roleDir := range roles {
		role, err := url.PathUnescape(roleDir.Name())
		if err != nil || !roleDir.IsDir() {
			continue
		}

		dirs, _ := os.ReadDir(filepath.Join(root, roleDir.Name()))
		for _, dir := range dirs {
			if dir.IsDir() {
				found = append(found, foundVolume{ID: dir.Name(), Role: role, Dir: filepath.Join(root, roleDir.Name(), dir.Name())})
			}
		}
	}
	return found
}

// leftBehind returns the directories with data that the slave found at its start, and does not offer.
func (s *Set) leftBehind(view *slavecore.View) []foundVolume {
	return slices.DeleteFunc(slices.Clone(s.found), func(v foundVolume) bool {
		if slices.ContainsFunc(view.Slave.Resources, func(r resource.Resource) bool { return isVolume(&r, v.Role, v.ID) }) {
			return true
		}
		empty, _ := isEmptyVolume(v.Dir)
		return empty
	})
}

// listLeftBehind returns those that the caller may see, by the rules of the trash.
func (s *Set) listLeftBehind(ctx context.Context, view *slavecore.View) []foundVolume {
	if !seesTrash(ctx) {
		return nil
	}
	return slices.DeleteFunc(s.leftBehind(view), func(v foundVolume) bool {
		return !access.Can(ctx, access.Reserve, access.Object{Role: v.Role})
	})
}

// WatchLeftBehind reports the volumes that were left behind, until none is left or ctx ends.
func (s *Set) WatchLeftBehind(ctx context.Context) {
	for ; len(s.found) > 0 && ctx.Err() == nil; retry.Sleep(ctx, leftBehindEvery) {
		view := s.env.View(ctx)
		if view == nil {
			continue
		}

		left := s.leftBehind(view)
		if len(left) == 0 {
			s.env.Report.ClearProblem(leftBehindCode)
			return
		}
		s.env.Report.SetProblem(leftBehindProblem(left))
	}
}

// listDirs names as many directories as a problem's text can hold, and at least one.
func listDirs(dirs []string) string {
	const room = offer.MaxProblemText - 100
	text := dirs[0]
	for n := 1; n < len(dirs); n++ {
		if len(text)+len(dirs[n]) > room {
			return fmt.Sprintf("%s, and %d more", text, len(dirs)-n)
		}
		text += ", " + dirs[n]
	}
	return text
}

func leftBehindProblem(left []foundVolume) offer.Problem {
	var dirs []string
	for _, v := range left {
		dirs = append(dirs, v.Dir)
	}

	return offer.Problem{Code: leftBehindCode, Severity: offer.SeverityInfo,
		Message: "has data of volumes that it no longer offers: " + listDirs(dirs),
		Advice: "If a lost volume waits for these data, meros volumes prints the command that restores them. " +
			"Otherwise remove each directory once you have checked that you do not need its data."}
}
