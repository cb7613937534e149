package histories

import (
	"regexp"
	"time"
)

const never = time.Duration(-1)

// cancelTime leaves half of the deployments to the automatic rollback.
func cancelTime(n int) time.Duration {
	return [...]time.Duration{never, 0, never, 20 * time.Millisecond, never, 10 * time.Second}[n]
}

func (u *user) applyBesideFailure(n int) {
	deployer, can := u.subject.(Deployer)
	if !can {
		return
	}
	u.settle()

	before := u.wish
	u.editWish(u.revise)
	if !before.defined { // a cancel would be a request to remove it
		deployer.DeployBesideFailure(&u.wish.Spec, never)
		return
	}
	deployer.DeployBesideFailure(&u.wish.Spec, cancelTime(n))
	u.wish = before
}

var startEmpty = regexp.MustCompile(`critical volume-missing: .*meros volumes recover .*meros volumes delete (\S+\.0)\b`)

// removeBesideFailure gives up the volumes that a problem names. Any other empty start is wrong.
func (u *user) removeBesideFailure(n int) {
	deployer, can := u.subject.(Deployer)
	if !can || !u.wish.defined {
		return
	}
	u.settle()

	u.checker.deleting(func() { deployer.DeployBesideFailure(nil, cancelTime(n)) })
	for range u.wish.scale + 1 {
		u.wait(40 * time.Second)
		if match := startEmpty.FindStringSubmatch(u.problems()); match != nil {
			u.checker.vacancies++
			u.subject.GiveUp(match[1])
		}
	}
	for _, v := range u.checker.mounted() { // the cancel may have come in time
		u.checker.dataset(v).deleted = false
	}
}
