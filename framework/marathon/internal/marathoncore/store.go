package marathoncore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// The store's keys and key prefixes.
const (
	epochKey         = "epoch"        // how many leaders there were
	leaderEpochKey   = "leader-epoch" // of a recent master, in decimal
	appPrefix        = "app"          // app/group/name@MILLISECONDS: a version
	groupPrefix      = "group"        // group/name@MILLISECONDS: its settings, or null
	instancePrefix   = "instance/"
	failurePrefix    = "failure"
	volumePrefix     = "home/"   // by instance
	targetPrefix     = "target/" // volumes that a hold fills
	lossPrefix       = "lost"    // by app
	deploymentPrefix = "deployment/"
)

func entry(key string, value any) Change {
	b, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Sprintf("marathon: %s: %v", key, err)) // all of it came from JSON, or is made of plain values
	}
	return Change{Key: key, Value: b}
}

func versionKey(id string, at spec.Time) string {
	return appPrefix + id + "@" + strconv.FormatInt(int64(at), 10)
}

// A storedVersion is a version of an app or a pod. With neither, it records a deletion.
type storedVersion struct {
	Since spec.Time        `json:"since"`
	Gone  spec.Time        `json:"gone,omitzero"` // the deletion time, if the store was too full for a new version
	App   json.RawMessage  `json:"app,omitempty"`
	Pod   json.RawMessage  `json:"pod,omitempty"`
	Info  spec.VersionInfo `json:"Info,omitzero"`
	// Available is set once the version was fully available.
	Available bool       `json:"available,omitempty"`
	Created   spec.Time  `json:"created,omitzero"`
	HostRoots []string   `json:"hostRoots,omitempty"`
	Rejected  rejections `json:"rejected,omitempty"`
	// HeldSince is in milliseconds. A version that was never fully available has it even if it is zero,
	// unless an earlier release stored the version.
	HeldSince   *int64 `json:"heldSince,omitempty"`
	Unpublished bool   `json:"unpublished,omitempty"`
}

// A privateVersion is how a version with private ports is stored. It is an array, which made earlier
// releases stop instead of starting open instances.
type privateVersion [1]*storedVersion

// entry is a version as it is stored. With gone set it is no longer than without.
func (v *version) entry(id string, gone spec.Time) Change {
	s := storedVersion{Since: v.configVersion, Gone: gone, Rejected: v.rejected}
	if v.def != nil {
		if gone == 0 {
			s.Info, s.Available = v.def.VersionInfo, v.available
			s.Created = v.created
		}
		if gone == 0 && !v.available {
			s.HeldSince = new(int64(v.heldSince))
		}
		s.HostRoots, s.Unpublished = v.def.HostRoots, v.def.Unpublished
		if v.def.Pod != nil {
			s.Pod = entry("", v.def.Pod).Value
		} else {
			s.App = entry("", v.def).Value
		}
		if v.def.Access.Private() {
			return entry(versionKey(id, v.at), privateVersion{&s})
		}
	}
	return entry(versionKey(id, v.at), s)
}

func groupKey(id string, at spec.Time) string {
	return groupPrefix + id + "@" + strconv.FormatInt(int64(at), 10)
}

func (d *deployment) entry() Change {
	if d.cache.stored == nil {
		plan := *d
		plan.Step = 0
		d.cache.stored = bytes.TrimSuffix(entry("", &plan).Value, []byte("}"))
	}
	step := fmt.Appendf(nil, `"step":%d}`, d.Step)
	return Change{Key: deploymentPrefix + d.ID, Value: bytes.Join([][]byte{d.cache.stored, step}, []byte(","))}
}

// A storedInstance is an instance that may be running.
type storedInstance struct {
	App     string      `json:"app"`
	Version spec.Time   `json:"version"`
	At      core.Placed `json:"at"`
	Started time.Time   `json:"started,omitzero"`
	Doomed  bool        `json:"doomed,omitempty"`
	Wiped   bool        `json:"wiped,omitempty"`
	Moved   bool        `json:"moved,omitempty"` // it reuses volumes, which may hold data
	Ready   bool        `json:"ready,omitempty"` // it has passed its readiness check
	// Parts are where the containers of a pod are, in their order.
	Parts []core.Placed `json:"parts,omitempty"`
	// Done lists the containers that have finished while others still run.
	Done []int `json:"done,omitempty"`
	standing
}

func (i *instance) entry() Change {
	s := storedInstance{App: i.app.id, Version: i.version.at, At: i.at, Started: i.started, Doomed: i.terminating, Wiped: i.wiped, Moved: i.inheritsData()}
	s.Ready = i.ready && len(i.def().ReadinessChecks) > 0
	s.standing = i.volumes
	if i.pendingKill != nil { // later writes must not undo the pending kill
		s.Doomed, s.Wiped = true, s.Wiped || i.pendingKill.wipe
		s.Spare = s.Spare || i.pendingKill.scalesAway(i)
	}
	for _, p := range i.parts {
		s.Parts = append(s.Parts, p.at)
		if p.ended != nil && p.ended.State == offer.Finished {
			s.Done = append(s.Done, p.number)
		}
	}
	return entry(instancePrefix+i.id, s)
}

// load restores the state from the store. An unreadable entry ends this leadership, because the
// instances that it describes would be killed as unknown.
func (c *Core) load(ev Loaded) {
	var storedLeaderEpoch uint64
	epoch, width := uint64(0), 20 // a fixed width lets a leader start on a full store
	var versions, instances, targets, rest []Entry
	for _, e := range ev.Entries {
		switch {
		case e.Key == epochKey:
			epoch, _ = strconv.ParseUint(string(e.Value), 10, 64)
			width = len(e.Value)
		case e.Key == leaderEpochKey:
			storedLeaderEpoch, _ = strconv.ParseUint(string(e.Value), 10, 64)
		case strings.HasPrefix(e.Key, instancePrefix):
			instances = append(instances, e)
		case strings.HasPrefix(e.Key, appPrefix+"/"):
			versions = append(versions, e)
		case strings.HasPrefix(e.Key, targetPrefix):
			targets = append(targets, e)
		default:
			rest = append(rest, e)
		}
	}
	c.rnd = rand.New(rand.NewPCG(c.cfg.Seed, epoch+1))
	for _, list := range [][]Entry{versions, rest, instances} {
		for _, e := range list {
			if err := c.loadEntry(e); err != nil {
				c.effect(Fail{fmt.Sprintf("the stored key %.200q is damaged: %v", e.Key, err)})
				return
			}
		}
	}
	slices.SortFunc(c.deployments, func(a, b *deployment) int { return int(a.Version - b.Version) })
	c.mustCommit([]Change{{Key: epochKey, Value: fmt.Appendf(nil, "%0*d", width, epoch+1)}}, false)
	c.detectRestore(storedLeaderEpoch, ev.LeaderEpoch, ev.OnHold)
	c.loadTargets(targets)
	c.resume()
	c.surveyNow() // there may be volumes of apps that the store lacks
	c.loaded = true
}

func (c *Core) loadEntry(e Entry) error {
	read := func(to any) error { return json.Unmarshal(e.Value, to) }
	switch {
	case strings.HasPrefix(e.Key, appPrefix+"/"):
		return c.loadVersion(e)
	case strings.HasPrefix(e.Key, groupPrefix+"/"):
		return c.loadGroup(e)
	case strings.HasPrefix(e.Key, deploymentPrefix):
		d := &deployment{}
		c.deployments = append(c.deployments, d)
		return read(d)
	case strings.HasPrefix(e.Key, failurePrefix+"/"):
		if a, ok := c.apps.Get(e.Key[len(failurePrefix):]); ok {
			a.failure = &marathontypes.Failure{}
			return read(a.failure)
		}
	case strings.HasPrefix(e.Key, instancePrefix):
		return c.loadInstance(e)
	case strings.HasPrefix(e.Key, volumePrefix):
		return c.loadIdleVolume(e)
	case strings.HasPrefix(e.Key, lossPrefix+"/"):
		return c.loadLoss(e)
	}
	return nil // of a later version of this program
}

func (c *Core) loadVersion(e Entry) error {
	id, at, err := versionOf(e.Key[len(appPrefix):])
	if err != nil {
		return err
	}
	var s storedVersion
	var to any = &s
	if bytes.HasPrefix(e.Value, []byte("[")) {
		to = &privateVersion{&s}
	}
	if err := json.Unmarshal(e.Value, to); err != nil {
		return err
	}
	v := &version{at: at, configVersion: s.Since, available: s.Available, rejected: s.Rejected, created: s.Created}
	if s.HeldSince != nil {
		v.heldSince = spec.Time(*s.HeldSince)
	} else if !s.Available {
		v.heldSince = s.Since // it may have waited, so its dependencies decide
	}
	switch {
	case s.App != nil:
		v.def, err = spec.LoadApp(id, s.App)
	case s.Pod != nil:
		v.def, err = spec.LoadPod(s.Pod)
	}
	if err != nil {
		return err
	}
	if v.def != nil {
		v.def.HostRoots, v.def.Unpublished = s.HostRoots, s.Unpublished
		v.def = v.def.Versioned(v.at, s.Info)
	}
	a := c.appOf(id)
	a.versions = append(a.versions, v)
	if s.Gone != 0 {
		a.versions = append(a.versions, &version{at: s.Gone, configVersion: s.Gone, rejected: s.Rejected})
		c.addRootVersion(s.Gone)
	}
	slices.SortFunc(a.versions, func(x, y *version) int { return int(x.at - y.at) })
	c.addRootVersion(v.at)
	return nil
}

// versionOf parses ID@MILLISECONDS, the part of a key after its prefix.
func versionOf(key string) (id string, at spec.Time, err error) {
	cut := strings.LastIndexByte(key, '@') // earlier releases have stored IDs with one
	n, err := strconv.ParseInt(key[cut+1:], 10, 64)
	return key[:max(cut, 0)], spec.Time(n), err
}

func (c *Core) loadInstance(e Entry) error {
	var s storedInstance
	if err := json.Unmarshal(e.Value, &s); err != nil {
		return err
	}
	a, ok := c.apps.Get(s.App)
	if !ok || a.at(s.Version) == nil || a.at(s.Version).def == nil { // no version is forgotten before its instances have ended
		c.mustCommit([]Change{{Key: e.Key}}, false)
		return nil
	}
	i := c.addInstance(e.Key[len(instancePrefix):], a, a.at(s.Version))
	a.idleVolumes = slices.DeleteFunc(a.idleVolumes, func(h *idleVolume) bool { return h.ID == i.volumeTaskID() }) // they are in use
	c.setPlace(i, s.At)
	i.started, i.terminating, i.wiped = s.Started, s.Doomed, s.Wiped
	i.since = c.now
	i.ready, i.surplus = i.ready || s.Ready, s.Doomed
	i.volumes = s.standing
	if s.Moved {
		i.reused = &idleVolume{}
	}
	a.stopWaiting(i)
	i.ports, i.state = i.def().Ports(s.At.Ports), offer.Staging
	if !i.started.IsZero() {
		i.state = offer.Running
	}
	if i.parts == nil {
		t := i.def().Task(i.id, nil)
		t.Set = i.version.set()
		c.adopt(t, i.at, i.state)
	} else if len(s.Parts) != len(i.parts) {
		return fmt.Errorf("has %d parts, must have %d", len(s.Parts), len(i.parts))
	}
	i.adopted, i.separate = true, true
	for n, p := range i.parts {
		p.at, p.ports, p.state = s.Parts[n], p.def.Ports(s.Parts[n].Ports), i.state
		p.ran = p.at.Task != ""
		if p.at.Task == "" { // the last leader died mid-launch: kill the rest
			i.terminating = true
			p.ended = &offer.Status{State: offer.Dropped}
			continue
		}
		if slices.Contains(s.Done, n) {
			p.state, p.ended = offer.Finished, &offer.Status{State: offer.Finished}
			i.app.finishedParts++
			continue
		}
		t := c.partTask(p)
		t.Constraints, t.Retry = nil, &core.Retry{Losses: core.Never}
		c.adopt(t, p.at, i.state)
	}
	return nil
}

// adopt hands a running task to the launcher. It omits the volumes if the default role has become
// "*", which cannot reserve.
func (c *Core) adopt(t core.Task, at core.Placed, state offer.State) {
	if t.Role == "" && c.cfg.Roles[0] == "*" {
		t.Volumes = nil
	}
	c.effect(Adopt{t, at, state})
}

// resume continues apps and deployments where the previous leader stopped.
func (c *Core) resume() {
	reached := map[string]mode{}
	from := map[string]spec.Time{}
	for _, d := range c.deployments {
		for id, at := range d.From { // each app is in one deployment at most
			a := c.appOf(id)
			a.deployment = d
			from[id] = at
			if at == d.Version { // see planRemainders; until its step, the app runs the version before
				from[id] = a.asOf(at - 1).at
			}
		}
		for n, step := range d.Steps {
			for _, k := range step {
				switch {
				case k.Do == actStart || n >= d.Step:
				case n < d.Step-1 || k.Do != actRestart:
					reached[k.App] = scaling
				default:
					reached[k.App] = restarting
				}
			}
		}
	}
	c.apps.Scan(func(id string, a *app) bool {
		c.index(a)
		m, is := reached[id]
		switch {
		case a.deployment == nil || is:
			c.setTarget(a, a.latest(), m)
		case from[id] != 0 && a.at(from[id]) != nil:
			c.setTarget(a, a.at(from[id]), steady)
		}
		for _, i := range a.instancesWhere(func(i *instance) bool { return i.terminating }) { // now that its budget is known
			c.kill(i)
		}
		c.watchProgress(a)
		c.markDirty(a) // the current step may be done
		return true
	})
}
