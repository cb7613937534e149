package histories

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// An action is something that the user does, or that happens to her. N is a random number from 0 to 5.
type action struct {
	name string
	do   func(u *user, n int)
}

var (
	scale    = action{"scale", (*user).scale}
	save     = action{"save a snapshot", (*user).save}
	restore  = action{"restore a snapshot", (*user).restore}
	onHold   = action{"restore a backup on hold", (*user).restoreOnHold}
	twice    = action{"move twice", (*user).moveTwice}
	absence  = action{"stay away for over a week", (*user).stayAway}
	midway   = action{"scale, and save a snapshot meanwhile", (*user).scaleAndSave}
	remove   = action{"delete", (*user).remove}
	powerOff = action{"power off", (*user).powerOff}
	await    = action{"wait for the slaves", func(u *user, _ int) { u.wait(3 * time.Minute) }}

	failedApply   = action{"apply beside a failing app", (*user).applyBesideFailure}
	failedRemoval = action{"delete beside a failing app", (*user).removeBesideFailure}
	brokenRelease = action{"release a web app that never listens", (*user).releaseBroken}

	// Each history draws from about half of these groups, so that rare sequences come up.
	groups = [][]action{
		{scale, scale, {"change and scale", (*user).changeAndScale}},
		{{"change", (*user).change}, {"roll back", (*user).rollBack}},
		{{"restart", (*user).restart}},
		{{"stop", (*user).stop}, {"stop and start", (*user).stopAndStart}, scale},
		{{"resize", (*user).resize}},
		{{"move", (*user).move}},
		{remove, scale},
		{midway, restore},
		{save, restore, onHold},
		{save, {"move, and power the old slave off", (*user).moveAndLeave}, twice, restore, onHold},
		{{"drain", (*user).drain}, powerOff},
		{{"kill the framework", (*user).killFramework}},
	}
	// Every fifth history draws from these too.
	rareGroups = [][]action{
		{{"prefer a rack", (*user).prefer}, {"start anew on a preferred rack", (*user).startAnew}},
		{{"make the links slow or fast", (*user).setLinks}},
	}
)

// A pause is what happens between two actions.
type pause string

const (
	settle  pause = "wait until all runs"
	hurry   pause = "go on at once"
	moment  pause = "wait a moment"
	trouble pause = "faults strike"
)

type step struct {
	action
	n    int
	then pause
}

type history []step

// regressions have found faults, and run whatever the seeds are.
var regressions = []history{
	{{scale, 0, settle}, {save, 0, settle}, {twice, 4, moment}, {restore, 3, settle}, {restore, 2, settle}},
	{{scale, 0, settle}, {save, 0, settle}, {twice, 0, moment}, {onHold, 3, settle}},
	// The restored record is of a launch that was to create the volume.
	{{midway, 0, settle}, {remove, 0, settle}, {scale, 0, settle}, {restore, 2, settle}},
	// The restored record is of a volume that was deleted.
	{{scale, 3, settle}, {save, 0, settle}, {remove, 0, settle}, {restore, 1, settle}, {restore, 0, settle}},
	// The second snapshot is saved on hold.
	{{save, 3, settle}, {onHold, 2, moment}, {save, 2, settle}, {restore, 1, settle}, {scale, 3, settle}},
	// The automatic rollback of another app must keep a new database, and revert an old one.
	{{failedApply, 0, settle}, {failedApply, 4, settle}, {failedApply, 3, settle}},
	// A rollback or a cancel brings the database back, with or without its data.
	{{scale, 3, settle}, {failedRemoval, 0, settle}, {failedRemoval, 1, settle}, {failedRemoval, 5, settle}},
	// An old instance could answer the check of a new one on its host.
	{{brokenRelease, 0, settle}, {brokenRelease, 1, settle}, {brokenRelease, 2, settle}, {brokenRelease, 3, settle}},
	// The slave with the newer copy returns late.
	{{scale, 0, settle}, {save, 0, settle}, {twice, 0, settle},
		{action{"power the database's slave off", (*user).powerOffHost}, 5, hurry}, {restore, 2, settle}},
}

// Each planted history must break ruleOutdated.
var planted = []history{
	// A restore has left an orphan, and slaves were away since.
	{{scale, 0, settle}, {save, 0, settle}, {twice, 0, moment}, {restore, 3, hurry}, {await, 0, settle},
		{action{"lose the writes beside an orphan", (*user).spoilBesideOrphan}, 0, trouble}},
	// A slave was away during a restore, but no problem reports a conflict.
	{{scale, 0, settle}, {save, 0, settle}, {powerOff, 0, hurry}, {restore, 3, hurry}, {await, 0, hurry},
		{action{"lose the writes", (*user).spoil}, 0, settle}},
}

func (h history) String() string {
	var b strings.Builder
	for _, s := range h {
		fmt.Fprintf(&b, "\t%s (%d); %s\n", s.name, s.n, s.then)
	}
	return b.String()
}

func generate(seed uint64) history {
	const length = 14
	const absenceEvery = 50 // seeds: a week costs as much as dozens of histories
	random := rand.New(rand.NewPCG(seed, 60))
	actions := []action{scale}
	drawn := groups
	if seed%5 == 0 {
		drawn = slices.Concat(groups, rareGroups)
	}
	for _, group := range drawn {
		if random.IntN(2) == 0 {
			actions = append(actions, group...)
		}
	}
	if seed%3 == 0 {
		actions = append(actions, failedApply, failedRemoval, remove)
	}
	pauses := []pause{settle, settle, hurry, hurry, moment, trouble}
	h := make(history, length)
	for i := range h {
		h[i] = step{actions[random.IntN(len(actions))], random.IntN(6), pauses[random.IntN(len(pauses))]}
	}
	if seed%absenceEvery == 0 {
		h[1+random.IntN(length/2)].action = absence
	}
	if seed%5 == 2 {
		h = append(h, step{brokenRelease, random.IntN(6), settle})
	}
	return h
}
