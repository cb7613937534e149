package histories

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer/resource"
)

// A wish is what the user has asked for.
type wish struct {
	Spec
	defined bool
	scale   int // the last number of instances above zero
}

// A backup is a snapshot, and what the user had asked for when she saved it.
type backup struct {
	snapshot []byte
	wish     wish
	onHold   bool  // it restores the hold too
	drained  []int // and the drains of these slaves
}

type user struct {
	cluster *frameworktest.Cluster
	world   *sim.World
	subject Subject
	checker *checker

	wish      wish
	backups   []backup
	revisions int
	healsAt   time.Time // when the last drain, outage or abandoned hold ends
	drainEnds [slaves]time.Time
	// Since the user last saw everything run:
	restored, slavesAway bool
	// undecided are the volumes with a dataset's last write that a restore has left unused. They have
	// no record, so the framework knows nothing of them whenever their slave is away.
	undecided []*sim.Volume
}

func (u *user) take(s step) {
	s.do(u, s.n)
	switch s.then {
	case settle:
		u.settle()
	case moment:
		u.wait(time.Duration(1+s.n) * 300 * time.Millisecond)
	case trouble:
		u.slavesAway = true
		u.cluster.Trouble(time.Duration(1+s.n) * 4 * time.Second)
	}
}

func (u *user) wait(d time.Duration) {
	u.world.Advance(d)
	if v := u.world.Failed(); v != nil {
		panic(&failure{rule: "rule " + v.Rule + " is broken", detail: v.Error()})
	}
}

// apply edits the definition, or creates one.
func (u *user) apply(edit func(*Spec)) {
	u.editWish(edit)
	u.subject.Apply(u.wish.Spec)
}

func (u *user) editWish(edit func(*Spec)) {
	w := &u.wish
	if !w.defined {
		*w = wish{defined: true, Spec: Spec{Instances: 1, Size: 100}}
	}
	edit(&w.Spec)
	if w.Instances > 0 {
		u.checker.vacancies += max(w.Instances-w.scale, 0)
		w.scale = w.Instances
	}
}

func (u *user) revise(s *Spec) {
	u.revisions++
	s.Revision = u.revisions
}

func instances(n int) int { return [...]int{1, 1, 1, 2, 2, 3}[n] }

func (u *user) scale(n int)  { u.apply(func(s *Spec) { s.Instances = instances(n) }) }
func (u *user) change(int)   { u.apply(u.revise) }
func (u *user) stop(int)     { u.apply(func(s *Spec) { s.Instances = 0 }) }
func (u *user) resize(n int) { u.apply(func(s *Spec) { s.Size = 80 + 40*n }) }

func (u *user) changeAndScale(n int) {
	u.apply(func(s *Spec) {
		u.revise(s)
		s.Instances = instances(n)
	})
}

func (u *user) prefer(n int) {
	u.apply(func(s *Spec) {
		u.revise(s)
		s.Rack = fmt.Sprint("r", n%slaves)
	})
}

func (u *user) startAnew(n int) {
	u.remove(n)
	u.settle()
	u.prefer(n)
	u.settle()
	for _, v := range u.checker.mounted() {
		if v.Slave != n%slaves {
			panic(&failure{rule: "a preference is ignored", detail: u.describe()})
		}
	}
}

func (u *user) setLinks(n int) { u.world.SetSlow(n%3 != 0) }

func (u *user) stopAndStart(n int) {
	u.stop(n)
	u.wait(time.Duration(n) * 2 * time.Second)
	u.apply(func(s *Spec) { s.Instances = max(u.wish.scale, 1) })
}

func (u *user) restart(int) {
	if u.wish.defined {
		u.subject.Restart(u.wish.Spec)
	}
}

func (u *user) rollBack(n int) {
	if !u.wish.defined {
		return
	}
	u.settle()
	before := u.wish
	u.change(n)
	u.wait(time.Duration(n) * 300 * time.Millisecond)
	u.wish = before
	u.subject.RollBack(before.Spec)
}

func (u *user) remove(int) {
	if !u.wish.defined {
		return
	}
	u.checker.deleting(func() {
		u.subject.Delete()
		u.cluster.Until(10*time.Minute, func() bool { return u.world.Running() == 0 })
	})
	u.wish = wish{}
}

// move copies a volume to another slave. One move in three is abandoned halfway.
func (u *user) move(n int) {
	if source, target := u.copyVolume(n); target != nil && n%3 == 0 {
		target.Counter = -1
	} else if target != nil {
		u.subject.(Mover).Finish(source.ID)
	}
}

// moveAndLeave powers the old slave off before it can destroy the old volume.
func (u *user) moveAndLeave(n int) {
	if source, target := u.copyVolume(n); target != nil {
		u.slavesAway = true
		u.cluster.LoseSlave(source.Slave, u.lasting(time.Duration(2+n)*30*time.Second))
		u.subject.(Mover).Finish(source.ID)
	}
}

// moveTwice leaves the first copy behind, and destroys the second.
func (u *user) moveTwice(n int) {
	u.moveAndLeave(n)
	u.wait(10 * time.Second)
	if source, target := u.copyVolume(n); target != nil {
		u.subject.(Mover).Finish(source.ID)
		u.wait(10 * time.Second)
	}
}

// copyVolume begins a move to the next slave. The target is nil if that fails.
func (u *user) copyVolume(n int) (source, target *sim.Volume) {
	mover, can := u.subject.(Mover)
	mounted := u.checker.mounted()
	if !can || len(mounted) == 0 {
		return nil, nil
	}
	source = mounted[n%len(mounted)]
	id := mover.Hold(source.ID, u.world.SlaveID((source.Slave+1)%slaves))
	u.lasting(30 * time.Second)
	u.wait(time.Second)
	target = u.volume(id)
	if target == nil || source.Used > resource.Units(int64(u.wish.Size)) {
		return nil, nil
	}
	target.Content = source.Content
	return source, target
}

func (u *user) volume(id string) *sim.Volume {
	all := u.world.Volumes()
	if i := slices.IndexFunc(all, func(v *sim.Volume) bool { return v.ID == id }); i >= 0 {
		return all[i]
	}
	return nil
}

func (u *user) save(int) {
	saved := backup{snapshot: u.world.SaveSnapshot(), wish: u.wish, onHold: u.world.OnHold()}
	for n, end := range u.drainEnds {
		if u.world.Now().Before(end) {
			saved.drained = append(saved.drained, n)
		}
	}
	u.backups = append(u.backups, saved)
}

// scaleAndSave saves in the middle of the deployment, when a slave first makes a volume or runs a
// process for it. Such a state lasts only for milliseconds.
func (u *user) scaleAndSave(n int) {
	activity := func() [2]int { return [2]int{len(u.world.Volumes()), u.world.Running()} }
	u.settle()
	before, saved := activity(), false
	var watch func()
	watch = func() {
		switch {
		case saved:
		case activity() == before:
			u.world.After(time.Millisecond, watch)
		default:
			u.save(n)
			saved = true
		}
	}
	watch()
	u.scale(n)
	u.wait(2 * time.Second)
	saved = true
}

// restore returns to one of the last three backups. It restarts the framework with the masters in
// half of the cases.
func (u *user) restore(n int) { u.restoreWith(n, u.world.RestoreSnapshot) }

// restoreOnHold resumes the cluster after a while. The user goes on meanwhile.
func (u *user) restoreOnHold(n int) {
	u.restoreWith(n, func(snapshot []byte) {
		u.world.RestoreOnHold(snapshot)
		u.resumeLater(n)
	})
}

// resumeLater allows for the framework's wait for slaves. Until its end, a task that the backup lacks
// may run in the place of one that is down, and the database would only look settled.
func (u *user) resumeLater(n int) {
	hold := time.Duration(1+n) * 25 * time.Second
	u.world.After(hold, u.world.Resume)
	u.lasting(hold + 30*time.Second)
}

func (u *user) restoreWith(n int, restore func(snapshot []byte)) {
	if len(u.backups) == 0 {
		return
	}
	saved := u.backups[max(len(u.backups)-1-n/2, 0)]
	restore(saved.snapshot)
	if saved.onHold {
		u.resumeLater(n)
	}
	for _, slave := range saved.drained { // so that the drain ends again
		u.drain(slave)
	}
	if n%2 == 0 {
		u.subject.Kill(time.Second)
	}
	u.wish = saved.wish
	u.restored = true
	u.checker.rolledBack(u.wish.scale)
	u.wait(10 * time.Second)
	u.lasting(30 * time.Second)
}

func (u *user) lasting(d time.Duration) time.Duration {
	if end := u.world.Now().Add(d); end.After(u.healsAt) {
		u.healsAt = end
	}
	return d
}

func (u *user) drain(n int) {
	u.drainEnds[n%slaves] = u.world.Now().Add(time.Minute)
	u.cluster.DrainSlave(n, u.lasting(time.Minute))
}

func (u *user) powerOff(n int) {
	u.slavesAway = true
	u.cluster.LoseSlave(n, u.lasting(time.Duration(1+n)*20*time.Second))
}

func (u *user) powerOffHost(n int) {
	u.slavesAway = true
	u.cluster.LoseSlave(u.checker.mounted()[0].Slave, u.lasting(time.Duration(1+n)*20*time.Second))
}

func (u *user) killFramework(n int) { u.subject.Kill(u.lasting(time.Duration(n) * time.Second)) }

func (u *user) stayAway(n int) {
	d := time.Duration(8+n*n/3) * 24 * time.Hour
	u.subject.Kill(d)
	u.wait(d + time.Minute)
}

// settle waits until the wish has come true, and follows the advice of problems meanwhile.
func (u *user) settle() {
	u.wait(max(u.healsAt.Sub(u.world.Now()), 0))
	end := u.world.Now().Add(15 * time.Minute)
	for calm := 0; calm < 3; {
		u.wait(2 * time.Second)
		defined, steady := u.subject.State()
		switch {
		case defined == u.wish.defined && steady && u.world.Running() == u.wish.Instances:
			calm++
		case u.world.Now().Before(end):
			calm = 0
			u.followAdvice()
		case u.wish.defined && !defined:
			panic(&failure{rule: "the definition is lost", detail: u.describe()})
		default:
			panic(&failure{rule: "the database does not run", detail: u.describe()})
		}
	}
	f := u.checker.review()
	// Nobody can know of the volumes on a slave that is away during a restore.
	if f != nil && (u.restored || len(u.undecided) > 0) && u.slavesAway {
		u.wait(time.Minute)
		if u.orphanReported() || u.conflictExplains(f) {
			f = nil
		}
	}
	if f != nil {
		f.detail += "\n" + u.describe()
		panic(f)
	}
	u.reviewUndecided()
	u.restored, u.slavesAway = false, false
}

func (u *user) orphanReported() bool { return strings.Contains(u.problems(), "volume-orphaned") }

// conflictExplains reports whether a restore has led to a start on an outdated copy, and a problem
// says that this very volume is in conflict with a newer one.
func (u *user) conflictExplains(f *failure) bool {
	namesVolume := func(problem string) bool {
		return strings.HasPrefix(problem, "critical volume-conflict:") && strings.Contains(problem, f.volume)
	}
	return u.restored && f.rule == ruleOutdated && slices.ContainsFunc(strings.Split(u.problems(), "\n"), namesVolume)
}

// reviewUndecided adds volumes only after a restore. An outdated copy explains no wrong start.
func (u *user) reviewUndecided() {
	before := u.undecided
	u.undecided = nil
	if !u.orphanReported() {
		return
	}
	for _, v := range u.world.Volumes() {
		unusedData := u.checker.isLatest(v) && !u.world.Mounted(v)
		if unusedData && (u.restored || slices.Contains(before, v)) {
			u.undecided = append(u.undecided, v)
		}
	}
}

func (u *user) spoilBesideOrphan(n int) {
	if _, moves := u.subject.(Mover); moves && !u.orphanReported() {
		panic(&failure{rule: "the planted bug needs an orphan", detail: u.describe()})
	}
	u.spoil(n)
}

// spoil is a planted bug: the instances lose their writes, and restart.
func (u *user) spoil(n int) {
	for _, v := range u.checker.mounted() {
		v.Counter = -1
	}
	u.change(n)
}

var advice = regexp.MustCompile(`critical .*?meros volumes (adopt|delete) (\S+\.0)\b(?:.*?meros volumes adopt (\S+\.0)\b)?`)

// followAdvice runs the command that a problem names. Only a restore may make one necessary.
func (u *user) followAdvice() {
	match := advice.FindStringSubmatch(u.problems())
	if match == nil || !u.checker.everRestored {
		return
	}
	verb, id := match[1], match[2]
	if other := u.volume(match[3]); other != nil && u.checker.isLatest(other) {
		id = other.ID
	}
	switch v := u.volume(id); {
	case verb == "delete":
		u.subject.GiveUp(id)
	case v == nil:
	case u.checker.isLatest(v):
		u.checker.dataset(v).current = true
		u.subject.Adopt(id)
	default:
		u.world.DestroyVolume(v)
	}
	u.wait(10 * time.Second)
}

func (u *user) problems() string {
	var b strings.Builder
	if view := u.world.Leading(); view != nil {
		for _, p := range view.Problems() {
			fmt.Fprintf(&b, "%s %s: %s %s. %s\n", p.Severity, p.Code, p.Subject, p.Message, p.Advice)
		}
	}
	return b.String()
}

func (u *user) describe() string {
	text := fmt.Sprintf("wanted %+v\n%s", u.wish, u.problems())
	for _, v := range u.world.Volumes() {
		text += fmt.Sprintf("volume %+v, mounted: %t\n", *v, u.world.Mounted(v))
	}
	return text
}
