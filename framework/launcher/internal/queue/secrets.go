package queue

import (
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/job"
)

// StoredSecrets returns the names of the stored secrets that the spec's tasks use.
func (s Spec) StoredSecrets() (names []string) {
	for i := range s.size() {
		for _, secret := range s.member(i).Task.Secrets {
			if secret.Name != "" && !slices.Contains(names, secret.Name) {
				names = append(names, secret.Name)
			}
		}
	}
	return names
}

// addSecrets gives each count the stored secrets that its open jobs name, in the roles that s selects.
// The counts are sorted by name.
func (q *Queue) addSecrets(counts []job.Count, s *selector) {
	for _, t := range q.templates.withSecrets.Values() {
		i, found := slices.BinarySearchFunc(counts, t.name, func(c job.Count, name string) int { return strings.Compare(c.Name, name) })
		if !found || t.open == 0 {
			continue
		}
		t.loadSummary()
		if len(s.roles) > 0 && !InRoles(s.roles, t.role) {
			continue
		}
		for _, name := range t.secrets {
			if !slices.Contains(counts[i].Secrets, name) {
				counts[i].Secrets = append(counts[i].Secrets, name)
			}
		}
	}
}
