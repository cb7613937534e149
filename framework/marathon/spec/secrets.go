package spec

import (
	"strings"

	"github.com/meros-project/meros/framework/internal/lenient"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// Stored returns the secret's name in the cluster's store, if its source is "store:NAME". Marathon never
// sees the value of such a secret.
func (s Secret) Stored() (name string, ok bool) { return strings.CutPrefix(s.Source, "store:") }

// Restarts reports whether a change of the secret restarts its app.
func (s Secret) Restarts() bool { return strings.EqualFold(s.OnChange, "restart") }

// NeedsSecretSource reports whether Marathon itself must resolve one of the app's secrets.
func (a *App) NeedsSecretSource() bool { return len(a.inlineSources()) > 0 }

// inlineSources returns the sources of the secrets that Marathon itself resolves.
func (a *App) inlineSources() (sources []string) {
	for _, name := range sortedKeys(a.Secrets) {
		if !a.isStored(name) {
			sources = append(sources, a.Secrets[name].Source)
		}
	}
	return sources
}

func (a *App) isStored(secret string) bool {
	_, ok := a.Secrets[secret].Stored()
	return ok
}

// storedSecrets returns the secrets that the slave fetches for an instance.
func (a *App) storedSecrets() (refs []offer.SecretRef) {
	if len(a.Secrets) == 0 {
		return nil
	}
	for _, variable := range sortedKeys(a.Env) {
		if name, ok := a.Secrets[a.Env[variable].Secret].Stored(); ok && a.Env[variable].Secret != "" {
			refs = append(refs, offer.SecretRef{Name: name, Variable: variable})
		}
	}
	if a.Container == nil {
		return refs
	}
	for _, v := range a.Container.Volumes {
		s := a.Secrets[v.Secret]
		if name, ok := s.Stored(); ok && v.Secret != "" {
			mode, _ := lenient.SecretMode(s.Mode) // checked when the app was accepted
			refs = append(refs, offer.SecretRef{Name: name, Path: v.ContainerPath, Owner: s.Owner, Mode: mode})
		}
	}
	return refs
}

// markSecrets removes the variables that stored secrets set, and names those with inline secrets,
// and the sources of these.
func (a *App) markSecrets(c *offer.Command) {
	if len(a.Secrets) == 0 {
		return
	}
	var kept []offer.Variable
	c.SecretVariables = nil
	for _, v := range c.Environment {
		if secret := a.Env[v.Name].Secret; secret != "" && a.isStored(secret) {
			continue
		} else if secret != "" {
			c.SecretVariables = append(c.SecretVariables, v.Name)
		}
		kept = append(kept, v)
	}
	if sources := a.inlineSources(); len(sources) > 0 {
		kept = append(kept, offer.Variable{Name: frameworknames.SecretSourcesVariable, Value: strings.Join(sources, "\n")})
	}
	c.Environment = kept
}

func (c *checker) secrets(path string, secrets map[string]Secret) {
	for _, key := range sortedKeys(secrets) {
		s := secrets[key]
		_, err := lenient.SecretMode(s.Mode)
		if name, ok := s.Stored(); ok && err == nil {
			err = offer.ValidateSecretName(name)
		}
		if s.Owner != "" && err == nil {
			_, _, err = offercheck.ParseOwner(s.Owner)
		}
		c.need(err == nil, path+"/"+key, "%v", err)
		_, stored := s.Stored()
		c.need(s.OnChange == "" || strings.EqualFold(s.OnChange, "ignore") || stored && s.Restarts(), path+"/"+key+"/onChange",
			"is %s, must be ignore, or restart with a source store:NAME", fielderr.Clip(s.OnChange))
	}
}
