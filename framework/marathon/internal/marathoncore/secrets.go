package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// SecretsListed is the event that brings the masters' list of stored secrets.
type SecretsListed struct{ Secrets []offer.SecretInfo }

func (SecretsListed) event() {}

const (
	// secretRestartsPerList is how many restarts one list of secrets starts. The others follow later lists.
	secretRestartsPerList = 4
	// maxSecretRestarts is how many run at once.
	maxSecretRestarts = 50
)

// UsesStoredSecrets reports whether the core needs SecretsListed.
func (c *Core) UsesStoredSecrets() (uses bool) {
	c.apps.Scan(func(_ string, a *app) bool {
		if def := a.latest().def; def != nil {
			for _, s := range def.Secrets { // map order does not affect the result
				_, stored := s.Stored()
				uses = uses || stored
			}
		}
		return !uses
	})
	return uses
}

// handleSecrets restarts the apps that ask for it. Half of the deployments are left to clients.
func (c *Core) handleSecrets(list []offer.SecretInfo) {
	c.secrets = map[string]spec.Time{}
	for _, s := range list {
		if !s.Unreadable {
			c.secrets[s.Name] = TimeOf(s.Updated)
		}
	}
	if !c.loaded || c.change != nil || c.disconnected {
		return
	}

	running := 0
	for _, d := range c.deployments {
		if d.affectsAny(c.restartsForSecrets) {
			running++
		}
	}
	room := min(secretRestartsPerList, maxSecretRestarts-running, (c.cfg.MaxDeployments+1)/2-len(c.deployments))
	var due []string
	c.apps.Scan(func(id string, a *app) bool {
		if len(due) < room && c.needsNewSecrets(a) {
			due = append(due, id)
		}
		return len(due) < room
	})
	for _, id := range due {
		c.handleRequest(Asked{Request: marathontypes.Request{Do: marathontypes.Restart, ID: id}, reason: "a secret has changed"})
	}
}

// restartsForSecrets reports whether an app's deployment is a restart that follows the change of a
// secret. It goes by the stored versions, so that a new leader counts the same restarts.
func (c *Core) restartsForSecrets(id string) bool {
	v := c.latest(id)
	isRestart := v.def != nil && v.configVersion == v.at && v.def.VersionInfo.LastConfigChangeAt < v.at
	if !isRestart {
		return false
	}
	changed, _ := c.lastSecretChange(v.def)
	return changed > c.appOf(id).asOf(v.at-1).configVersion
}

// lastSecretChange returns when a secret that restarts the app was last set, and whether all of the
// app's stored secrets can be read.
func (c *Core) lastSecretChange(def *spec.App) (changed spec.Time, readable bool) {
	readable = true
	for _, s := range def.Secrets { // map order does not affect the result
		name, stored := s.Stored()
		updated, listed := c.secrets[name]
		if stored && !listed {
			readable = false
		}
		if s.Restarts() {
			changed = max(changed, updated)
		}
	}
	return changed, readable
}

// needsNewSecrets reports whether an app is to be restarted now. A configuration that is newer than
// the change is the record that this was tried, so a restart that was cancelled or rolled back is not
// repeated, even by another leader.
func (c *Core) needsNewSecrets(a *app) bool {
	def := a.latest().def
	if def == nil || a.deployment != nil || def.Resident() && len(c.holds) > 0 {
		return false
	}
	changed, readable := c.lastSecretChange(def)
	if !readable { // new instances could not start
		return false
	}
	// If the masters' clock is ahead, wait for it: the restart must be newer than the change.
	return changed != 0 && changed <= TimeOf(c.now) &&
		!slices.ContainsFunc(a.versions, func(v *version) bool { return v.configVersion >= changed }) &&
		len(a.instancesWhere(func(i *instance) bool { return !i.terminating && i.launchedBefore(changed) })) > 0
}

func (i *instance) launchedBefore(t spec.Time) bool {
	return !i.at.Launched.IsZero() && TimeOf(i.at.Launched) < t
}

// outdatedSecrets names the stored secrets that were set after an instance was launched.
func (c *Core) outdatedSecrets(i *instance) (names []string) {
	for _, s := range i.def().Secrets {
		if name, stored := s.Stored(); stored && i.launchedBefore(c.secrets[name]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
