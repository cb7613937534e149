package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// StoredSecrets returns the sorted names of the stored secrets that an app, a pod or a job names.
func StoredSecrets(def json.RawMessage) (names []string) {
	var app struct{ Secrets map[string]spec.Secret }
	var job struct{ Secrets []struct{ Name string } }
	if json.Unmarshal(def, &app) != nil {
		_ = json.Unmarshal(def, &job) // anything else names none
	}
	for _, s := range app.Secrets {
		if name, ok := s.Stored(); ok {
			names = append(names, name)
		}
	}
	for _, s := range job.Secrets {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// MissingSecrets describes each stored secret that a change newly names and the masters do not list.
func (a *Applier) MissingSecrets(ctx context.Context, master *client.Client) (missing []string, err error) {
	var stored []offer.SecretInfo
	for _, c := range a.Changes() {
		if c.Kind != kindApp && c.Kind != kindPod && c.Kind != kindJob {
			continue
		}
		before := StoredSecrets(c.Before)
		for _, name := range StoredSecrets(c.After) {
			if slices.Contains(before, name) {
				continue
			}
			if stored == nil {
				if stored, err = master.Secrets(ctx); err != nil {
					return nil, fmt.Errorf("list the secrets: %w", err)
				}
			}
			if !slices.ContainsFunc(stored, func(s offer.SecretInfo) bool { return s.Name == name }) {
				missing = append(missing, fmt.Sprintf("%s %s cannot start: the secret %q is not among those that you may use; see meros secret set", c.Kind, c.ID, name))
			}
		}
	}
	return missing, nil
}
